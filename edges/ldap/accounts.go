package ldap

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
)

// accountBatch is the number of users per search. It is below the default size limits of OpenLDAP and Active Directory.
const accountBatch = 100

// Polls reports whether the settings allow reading the account state of a domain's users.
func (d *Directory) Polls(domain string) bool { return d.Serves(domain) && d.plan().searchable() }

func (p *plan) searchable() bool { return len(p.bases) > 0 && (p.pattern == "" || p.account != "") }

// Accounts returns the state of each user's LDAP entry.
// Any failure is an error with code Unavailable, never a missing entry.
func (d *Directory) Accounts(ctx context.Context, users []jid.JID) (map[jid.JID]person.Account, error) {
	p, states := d.plan(), make(map[jid.JID]person.Account, len(users))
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

func (p *plan) readAccounts(l *link, batch []jid.JID, states map[jid.JID]person.Account) error {
	for _, who := range batch {
		states[who] = person.Account{}
	}

	v, err := p.readVisibility(l, p.bases, p.anyOf(batch))
	if half := len(batch) / 2; isLimit(err) && half > 0 {
		if err := p.readAccounts(l, batch[:half], states); err != nil {
			return err
		}
		return p.readAccounts(l, batch[half:], states)
	} else if err != nil {
		return err
	}

	return p.readEntries(l, batch, nil, func(who jid.JID, e *ldap.Entry) {
		switch {
		case e == nil:
			states[who] = person.Account{Exists: fact.No}
		case p.nameless(e):
			states[who] = person.Account{Unread: []string{p.name}, UnreadID: p.name}
		default:
			states[who] = p.accountOf(e, v)
		}
	})
}

// nameless reports whether the server has found an entry by its user name, but withholds that name.
func (p *plan) nameless(e *ldap.Entry) bool { return p.name != "" && !has(e, p.name) }

// readEntries searches for a batch of users at once, with further attributes. Those it cannot attribute to exactly one entry are
// searched for individually, with the search that a login uses. fn gets nil for a missing entry, and no call for an ambiguous name.
// It may get a nameless entry.
func (p *plan) readEntries(l *link, batch []jid.JID, further []string, fn func(jid.JID, *ldap.Entry)) error {
	oneDomain := !slices.ContainsFunc(batch, func(who jid.JID) bool { return who.Domain != batch[0].Domain })
	entries := map[jid.JID][]*ldap.Entry{}
	if p.whose.attribute != "" && oneDomain {
		found, err := p.searchUsers(l, ldap.NewSearchRequest("", ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, 2*accountBatch, 0, false,
			p.anyOf(batch), slices.Concat([]string{p.whose.attribute}, statusAttributes, further), nil))
		if err != nil && !isLimit(err) {
			return err
		}
		for i := 0; err == nil && i < len(found.Entries); i++ {
			who, _ := p.whose.address(found.Entries[i], batch[0].Domain)
			entries[who] = append(entries[who], found.Entries[i])
		}
	}

	var rest []jid.JID
	for _, who := range batch {
		if len(entries[who]) == 1 {
			fn(who, entries[who][0])
		} else {
			rest = append(rest, who)
		}
	}

	allMissing, err := p.allMissing(l, rest)
	if err != nil {
		return err
	}
	for _, who := range rest {
		if allMissing {
			fn(who, nil)
			continue
		}
		search := p.search(who)
		search.Attributes = append(search.Attributes, further...)
		switch found, err := p.searchUsers(l, search); {
		case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded), err == nil && len(found.Entries) > 1:
		case err != nil:
			return err
		case len(found.Entries) == 1 && (p.same(found.Entries[0], who) || p.nameless(found.Entries[0])):
			fn(who, found.Entries[0])
		default:
			fn(who, nil)
		}
	}
	return nil
}

// allMissing reports whether there are several users and none has an entry, which saves a search for each.
func (p *plan) allMissing(l *link, users []jid.JID) (bool, error) {
	if len(users) < 2 {
		return false, nil
	}

	search := subtreeSearch(p.anyOf(users), []string{noAttributes})
	search.SizeLimit = 1
	found, err := p.searchUsers(l, search)
	if isLimit(err) {
		return false, nil
	}
	return err == nil && len(found.Entries) == 0, err
}

// anyOf returns the filter that matches the entries of all these users.
func (p *plan) anyOf(users []jid.JID) string {
	filters := make([]string, len(users))
	for i, who := range users {
		filters[i] = fill(p.filter, who, ldap.EscapeFilter)
	}
	return "(|" + strings.Join(filters, "") + ")"
}

// ObserveCreated reports the account state from a successful Check again, for a user whose account did not exist then.
func (d *Directory) ObserveCreated(ctx context.Context, who jid.JID, found Person) {
	d.observe(ctx, d.plan(), who, found.account, nil)
}

// observe reports and returns what a login revealed about the account. seen is from the login's search, bind is the bind's result.
func (d *Directory) observe(ctx context.Context, p *plan, who jid.JID, seen person.Account, bind error) person.Account {
	switch {
	case d.o.Observe == nil:
		return seen
	case bind != nil:
		if text := fault.Public(bind); text != reasons["533"].text && text != reasons["701"].text {
			return seen
		}
		seen.Disabled = fact.Yes
	case p.pattern != "" && p.searchable(): // the login did not search
		states, _ := d.Accounts(ctx, []jid.JID{who}) // a failure is left to the next poll
		if seen = states[who]; seen.ID == "" {
			return seen
		}
	}

	seen.Exists = fact.Yes
	if bind == nil { // the server accepts no bind of a disabled or expired account
		seen.Disabled = cmp.Or(seen.Disabled, fact.No)
		seen.Expired = cmp.Or(seen.Expired, fact.No)
	}
	d.o.Observe(ctx, who, seen)
	return seen
}
