package ldap

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// accountBatch is the number of users per search. It is below the default size limits of OpenLDAP and Active Directory.
const accountBatch = 100

// statusAttributes are the attributes that statusOf reads.
var statusAttributes = []string{"objectGUID", "entryUUID", "userAccountControl", "accountExpires", "pwdLastSet",
	"pwdChangedTime", "pwdAccountLockedTime", "nsAccountLock"}

const (
	accountDisable = 0x2             // flag of userAccountControl
	permanentLock  = "000001010000Z" // pwdAccountLockedTime set by an administrator (slapo-ppolicy)
)

// statusOf returns the account state of an entry. A lockout after wrong passwords does not count as disabled:
// otherwise anyone could end a user's sessions.
func statusOf(e *ldap.Entry, now time.Time) user.Directory {
	id := sha256.Sum256([]byte(idOf(e)))
	value := e.GetEqualFoldAttributeValue
	d := user.Directory{ID: hex.EncodeToString(id[:16]), PasswordSet: fileTime(value("pwdLastSet"))}
	if at, err := ber.ParseGeneralizedTime([]byte(value("pwdChangedTime"))); err == nil {
		d.PasswordSet = at.Unix()
	}
	if value("pwdLastSet") == "0" {
		d.PasswordSet = user.MustChangePassword
	}
	flags, _ := strconv.ParseInt(value("userAccountControl"), 10, 64) // absent: no flags
	expires := fileTime(value("accountExpires"))
	if flags&accountDisable != 0 || expires != 0 && expires <= now.Unix() ||
		value("pwdAccountLockedTime") == permanentLock || strings.EqualFold(value("nsAccountLock"), "true") {
		d.Status = user.DirectoryDisabled
	}
	return d
}

// fileTime converts a Windows FILETIME to Unix seconds. It returns 0 if the value is not set.
func fileTime(text string) int64 {
	const ticksPerSecond, unixEpoch = 10_000_000, 11_644_473_600
	ticks, err := strconv.ParseInt(text, 10, 64)
	if err != nil || ticks <= 0 {
		return 0
	}
	return ticks/ticksPerSecond - unixEpoch
}

// Polls reports whether the settings allow reading the account state of a domain's users.
func (d *Directory) Polls(domain string) bool { return d.Serves(domain) && d.plan().searchable() }

func (p *plan) searchable() bool { return len(p.bases) > 0 && (p.pattern == "" || p.account != "") }

// Accounts returns the state of the users' LDAP entries. Users who match several entries are omitted.
// Any failure is an error with code Unavailable, never a missing entry.
func (d *Directory) Accounts(ctx context.Context, users []jid.JID) (map[jid.JID]user.Directory, error) {
	p, states := d.plan(), make(map[jid.JID]user.Directory, len(users))
	if p.untrusting != nil {
		return nil, p.untrusting
	}
	for batch := range slices.Chunk(users, accountBatch) {
		if err := d.search(ctx, p, func(l *link) error { return p.readAccounts(l, batch, states) }); err != nil {
			return nil, &fault.Error{Code: fault.Unavailable, Op: "directory.accounts", Text: plainly(err).Error(), Err: err}
		}
	}
	return states, nil
}

func (p *plan) readAccounts(l *link, batch []jid.JID, states map[jid.JID]user.Directory) error {
	return p.readEntries(l, batch, nil, func(who jid.JID, e *ldap.Entry) {
		if states[who] = (user.Directory{Status: user.DirectoryMissing}); e != nil {
			states[who] = statusOf(e, time.Now())
		}
	})
}

// readEntries searches for a batch of users at once, with further attributes. Those it cannot attribute to exactly one entry are
// searched for individually, with the search that a login uses. fn gets nil for a missing entry, and no call for an ambiguous name.
func (p *plan) readEntries(l *link, batch []jid.JID, further []string, fn func(jid.JID, *ldap.Entry)) error {
	filters, domains := make([]string, len(batch)), map[string]bool{}
	for i, who := range batch {
		filters[i], domains[who.Domain] = fill(p.filter, who, ldap.EscapeFilter), true
	}
	entries := map[jid.JID][]*ldap.Entry{}
	if p.whose.attribute != "" && len(domains) == 1 {
		found, err := p.searchUsers(l, ldap.NewSearchRequest("", ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, 2*accountBatch, 0, false,
			"(|"+strings.Join(filters, "")+")", slices.Concat([]string{p.whose.attribute}, statusAttributes, further), nil))
		if err != nil && !isLimit(err) {
			return err
		}
		for i := 0; err == nil && i < len(found.Entries); i++ {
			who, _ := p.whose.address(found.Entries[i], batch[0].Domain)
			entries[who] = append(entries[who], found.Entries[i])
		}
	}
	for _, who := range batch {
		if len(entries[who]) == 1 {
			fn(who, entries[who][0])
			continue
		}
		search := p.search(who)
		search.Attributes = append(search.Attributes, further...)
		switch found, err := p.searchUsers(l, search); {
		case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded), err == nil && len(found.Entries) > 1:
		case err != nil:
			return err
		case len(found.Entries) == 1 && p.same(found.Entries[0], who):
			fn(who, found.Entries[0])
		default:
			fn(who, nil)
		}
	}
	return nil
}

// ObserveCreated reports the account state from a successful Check again, for a user whose account did not exist then.
func (d *Directory) ObserveCreated(ctx context.Context, who jid.JID, person Person) {
	d.observe(ctx, d.plan(), who, person.account, nil)
}

// observe reports what a login revealed about the account. seen is from the login's search, bind is the bind's result.
func (d *Directory) observe(ctx context.Context, p *plan, who jid.JID, seen user.Directory, bind error) {
	switch {
	case d.o.Observe == nil:
		return
	case bind != nil:
		if text := fault.Public(bind); text != reasons["533"].text && text != reasons["701"].text {
			return
		}
		seen.Status = user.DirectoryDisabled
	case p.pattern != "" && p.searchable(): // the login did not search
		states, _ := d.Accounts(ctx, []jid.JID{who}) // a failure is left to the next poll
		if seen = states[who]; seen.ID == "" {
			return
		}
	}
	d.o.Observe(ctx, who, seen)
}
