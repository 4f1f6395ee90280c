package migration

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"muster/fsm/user"
	"muster/internal/migrate"
	"muster/router/stanza"
)

// accountFields and accountCredentials declare what exports, imports and moves carry of an account.
// The administrator flag and what tokens derive from stay behind. A move ignores the LDAP entry, since the peer cluster
// may use another directory.
func accountFields(u *user.User) []field {
	return []field{
		textField("name", &u.DisplayName, user.MaxDisplayName),
		textField("email", &u.Email, user.MaxEmail),
		enumField("email-origin", &u.EmailOrigin, "", "ldap", "unverified"),
		textField("ldap-id", &u.Directory.ID, user.MaxDirectoryID),
		enumField("ldap-status", &u.Directory.Status, "", "disabled", "missing", "replaced"),
		flagField("ldap-attached", &u.Directory.Attached),
		boolField("disabled", !u.IM, func(v bool) { u.IM = !v }),
		boolField("presence", u.Presence, func(v bool) { u.Presence = v }),
	}
}

func accountCredentials(u *user.User) []credential {
	return []credential{{"SCRAM-SHA-256", 32, &u.SHA256}, {"SCRAM-SHA-1", 20, &u.SHA1}}
}

// field is an attribute of the account element.
type field struct {
	name, value string
	allowed     string // describes the valid values
	set         func(value string) (valid bool)
}

type credential struct {
	mechanism string
	keySize   int // bytes
	verifier  *user.Verifier
}

// textField ignores a value that an account cannot store.
func textField(name string, text *string, maxBytes int) field {
	return field{name, *text, "", func(v string) bool {
		if len(v) <= maxBytes {
			*text = v
		}
		return true
	}}
}

// enumField writes the name at a value's index, and reads it in any letter case.
func enumField[T ~uint32](name string, value *T, names ...string) field {
	return field{name, names[*value], "one of " + strings.Join(names[1:], ", ") + ", or absent", func(v string) bool {
		i := slices.Index(names, strings.ToLower(v))
		*value = T(max(i, 0))
		return i >= 0
	}}
}

// boolField reads an xsd:boolean in any letter case. An empty value leaves the default.
func boolField(name string, value bool, set func(bool)) field {
	return field{name, strconv.FormatBool(value), "true, false, 1 or 0", func(v string) bool {
		switch strings.ToLower(v) {
		case "true", "1":
			set(true)
		case "false", "0":
			set(false)
		default:
			return v == ""
		}
		return true
	}}
}

// flagField is a boolField that is written only if it is true.
func flagField(name string, value *bool) field {
	f := boolField(name, *value, func(v bool) { *value = v })
	if !*value {
		f.value = ""
	}
	return f
}

// Portable encodes the declared fields of an account for user.AdmitEntry.
func (*Feature) Portable(u user.User) []byte {
	var moved user.User
	for i, f := range accountFields(&u) {
		accountFields(&moved)[i].set(f.value)
	}
	for i, c := range accountCredentials(&u) {
		*accountCredentials(&moved)[i].verifier = *c.verifier
	}
	return user.Portable(moved, u.ID())
}

func writeAccount(b *stanza.Builder, u *user.User, asOf string) {
	var attrs []string
	for _, f := range accountFields(u) {
		attrs = append(attrs, f.name, f.value)
	}
	attrs = append(attrs, "as-of", asOf)

	if u.Directory.Attached { // a server that ignores ldap-attached must ignore the password too
		b.Open("account", migrate.NSAccount, attrs...)
		writeCredentials(b, u)
		b.Close()
		return
	}

	b.Leaf("account", migrate.NSAccount, attrs...)
	writeCredentials(b, u)
}

func writeCredentials(b *stanza.Builder, u *user.User) {
	for _, c := range accountCredentials(u) {
		if v, encode := c.verifier, base64.StdEncoding.EncodeToString; !v.IsZero() {
			b.Open("scram-credentials", nsScram, "mechanism", c.mechanism).TextElement("iter-count", "", strconv.Itoa(v.Iterations))
			b.TextElement("salt", "", encode(v.Salt)).TextElement("server-key", "", encode(v.ServerKey)).TextElement("stored-key", "", encode(v.StoredKey)).Close()
		}
	}
}
