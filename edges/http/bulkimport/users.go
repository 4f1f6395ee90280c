package bulkimport

import (
	"context"
	"strings"
	"unicode"

	"muster/edges/http/adminapi"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/jid"
)

var createUsers = endpoint[adminapi.NewUser]{adminapi.OpUserCreate, adminapi.OpUserCreateCheck}

// Users creates accounts with local passwords. Its batches are small because hashing is slow.
var Users = &Kind{batch: 100, parser: userParser(false), send: sendUsers,
	columns: []sheet.Column{userOrEmail(), sheet.Password, sheet.DisplayName, sheet.Email, sheet.GivenName, sheet.FamilyName}}

// LDAPUsers creates accounts that authenticate against LDAP.
var LDAPUsers = &Kind{batch: adminapi.MaxBatch, parser: userParser(true), send: createUsers.send,
	columns: []sheet.Column{userOrEmail(), nameUnderHeader(), sheet.Email, sheet.GivenName, sheet.FamilyName}}

// Names updates the display names and email addresses of existing users. Empty cells change nothing.
var Names = &Kind{batch: adminapi.MaxBatch, parser: nameParser, send: endpoint[adminapi.Names]{adminapi.OpUserName, adminapi.OpUserNameCheck}.send,
	columns: []sheet.Column{sheet.User, sheet.DisplayName, sheet.Email, sheet.GivenName, sheet.FamilyName}}

func userOrEmail() sheet.Column {
	c := sheet.User
	c.Instead = sheet.Email.Name
	return c
}

// nameUnderHeader keeps the second column of a file without a header, which may hold passwords, from being published as names.
func nameUnderHeader() sheet.Column {
	c := sheet.DisplayName
	c.Listed = false
	return c
}

func invalid(subject, text string) error { return fault.New(fault.BadRequest, "import", subject, text) }

func userParser(ldap bool) func(*Options) parser {
	return func(o *Options) parser {
		seen := map[string]bool{}
		return func(v map[string]string) (any, bool, error) {
			name, err := o.complete(v[sheet.User.Name])
			if err != nil {
				return nil, false, err
			}
			u := &adminapi.NewUser{JID: name, Password: v[sheet.Password.Name], Directory: ldap, DisplayName: fullName(v), Email: v[sheet.Email.Name]}
			if !ldap {
				if err := o.Policy.Check(u.Password); err != nil {
					return nil, false, err
				}
			}
			return u, false, once(seen, name)
		}
	}
}

// sendUsers sends SCRAM verifiers instead of passwords. A check needs neither.
func sendUsers(ctx context.Context, o *Options, items []any, check bool) ([]adminapi.Outcome, error) {
	hashed := make([]any, len(items))
	for i, item := range items {
		u := *item.(*adminapi.NewUser)
		if !check {
			v256, v1, err := o.Policy.Verifiers(u.Password, o.Iterations)
			if err != nil {
				return nil, invalid(u.JID, u.JID+": "+fault.Public(err))
			}
			u.SHA256, u.SHA1 = verifier(v256), verifier(v1)
		}
		u.Password, hashed[i] = "", &u
	}
	return createUsers.send(ctx, o, hashed, check)
}

func nameParser(o *Options) parser {
	seen := map[string]bool{}
	return func(v map[string]string) (any, bool, error) {
		name, err := o.complete(v[sheet.User.Name])
		if err != nil {
			return nil, false, err
		}
		n := &adminapi.Names{JID: name, DisplayName: fullName(v), Email: v[sheet.Email.Name]}
		if n.DisplayName+n.Email == "" {
			return nil, false, invalid(name, textNoNames.Text(name))
		}
		return n, false, once(seen, name)
	}
}

// once rejects a JID that an earlier row has, in any spelling.
func once(seen map[string]bool, name string) error {
	key := name
	if j, err := jid.Parse(name); err == nil {
		key = j.String()
	}
	if seen[key] {
		return invalid(name, textRepeated.Text(name))
	}
	seen[key] = true
	return nil
}

func verifier(v user.Verifier) *adminapi.Verifier {
	return &adminapi.Verifier{Iterations: v.Iterations, Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
		PreparedStoredKey: v.PreparedStoredKey, PreparedServerKey: v.PreparedServerKey}
}

// fullName joins a name that is split over two columns. A column "Name"
// beside one for given names holds family names, and the other way round.
func fullName(values map[string]string) string {
	name, given, family := values[sheet.DisplayName.Name], values[sheet.GivenName.Name], values[sheet.FamilyName.Name]
	switch {
	case given != "" && family != "":
	case given != "" && !strings.Contains(name, given):
		family = name
	case family != "" && !strings.Contains(name, family):
		given = name
	default:
		return name
	}
	if strings.ContainsFunc(family, func(r rune) bool { return unicode.In(r, unicode.Han, unicode.Hangul) }) {
		return family + given
	}
	return strings.TrimSpace(given + " " + family)
}
