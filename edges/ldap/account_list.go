package ldap

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/outside"
)

// A search for changed entries (modifyTimestamp, uSNChanged) would miss a deleted or moved entry, a change of memberOf
// and an expiry, and its cursor holds for one server only. So each poll lists the state of all entries, and decodes only
// those whose bytes differ from the last listing. That memory saves work, and decides nothing.

// listRetry is the time without listings after the server refused one, was too slow, or had too many entries.
const listRetry = time.Hour

// accountList is the last listing.
type accountList struct {
	plan    *plan
	domains []string
	schema  schema
	refused time.Time // zero after a listing
	failure error     // why there is no listing, if an administrator should know

	seed    maphash.Seed
	round   int
	entries map[listKey]*listedEntry
	states  map[string]*person.Account // by JID, never modified; nil: the entries have changed
}

// listKey stands for all that the server has revealed of an entry.
type listKey struct {
	hash   uint64
	absent absences
}

type listedEntry struct {
	account person.Account
	names   []string // JIDs
	expires int64    // in Unix seconds; 0: never
	expired bool     // when it was decoded
	round   int      // of the last listing that had it
}

// ListAccounts returns the states of the entries of the domains' users by JID, which the caller must not modify. Only
// Accounts can tell about a user who is omitted or nil. All are omitted if the server cannot list them, or has more
// entries than most. It returns an error while the server refuses listings or is too slow for them.
func (d *Directory) ListAccounts(ctx context.Context, domains []string, most int) (map[string]*person.Account, error) {
	p, c := d.plan(), &d.accounts
	if !p.listable() {
		return nil, nil
	}
	select {
	case d.listing <- struct{}{}:
		defer func() { <-d.listing }()
	case <-ctx.Done():
		return nil, nil
	}

	if c.plan != p || !slices.Equal(c.domains, domains) {
		*c = accountList{plan: p, domains: slices.Clone(domains), seed: maphash.MakeSeed()}
	}
	if time.Since(c.refused) < listRetry {
		return nil, c.failure
	}

	var refusal error
	begun := time.Now()
	err := d.search(ctx, p, func(l *link) error {
		err := classify(c.read(l, most))
		if outside.ClassOf(err) == outside.Refused { // no fault of the server, since Accounts may work
			refusal = err
			return nil
		}
		return err
	})
	slow := err != nil && time.Since(begun) >= p.timeout // it would delay each poll
	if slow {
		refusal = err
	}
	if refusal != nil {
		c.failure = refusal
		outage := slow && c.refused.IsZero() // or so it may be, and that has its own alarm
		if outage || errors.Is(refusal, errFewAccounts) {
			c.failure = nil
		}

		d.o.Logger.Info("directory_not_listed", "error", refusal)
		c.refused, c.entries, c.states = time.Now(), nil, nil
	}
	if refusal != nil || err != nil {
		return nil, c.failure
	}

	c.refused, c.failure = time.Time{}, nil
	if c.states == nil {
		c.states = statesByJID(c.entries)
	}
	return c.states, nil
}

// listable reports whether an entry that a listing has under a name is also found by that name. With a second
// placeholder in the filter, it need not be.
func (p *plan) listable() bool {
	placeholders := strings.Count(p.filter, "{user}") + strings.Count(p.filter, "{address}")
	return p.untrusting == nil && p.searchable() && p.whose.attribute != "" && placeholders == 1
}

var errFewAccounts = outside.Refused.Mark(errors.New("most LDAP entries that match ldap.filter have no account"))

// read brings the entries up to date.
func (c *accountList) read(l *link, most int) error {
	c.round++
	count := 0
	attributes := slices.Concat([]string{c.plan.whose.attribute}, statusAttributes)
	for filter, domains := range c.plan.userFilters(c.domains) { // order: any
		v, err := c.plan.readVisibility(l, c.plan.bases, filter)
		if err != nil {
			return err
		}
		if c.entries == nil || !v.schema.equal(c.schema) {
			c.schema, c.entries, c.states = v.schema, map[listKey]*listedEntry{}, nil
		}

		var stop error
		salt, now := maphash.String(c.seed, filter), time.Now().Unix()
		err = encodedPagesUnder(l, c.plan.bases, subtreeSearch(filter, attributes), func(b encodedEntry) bool {
			stop = c.note(listKey{maphash.Bytes(c.seed, b) ^ salt, v.absent[string(b.dn())]}, b, v, domains, now)
			count++
			if count > most {
				stop = errFewAccounts
			}
			return stop == nil
		})
		if err := cmp.Or(stop, err); err != nil {
			return err
		}
	}

	for key, e := range c.entries { // order: any
		if e.round != c.round {
			delete(c.entries, key)
			c.states = nil
		}
	}
	return nil
}

// note adds an entry to the current listing.
func (c *accountList) note(key listKey, b encodedEntry, v visibility, domains []string, now int64) error {
	if known := c.entries[key]; known != nil && known.expired == hasExpired(known.expires, now) {
		known.round = c.round
		return nil
	}

	e, err := b.decode()
	if err != nil {
		return err
	}
	listed := &listedEntry{account: c.plan.accountOf(e, v), expires: expiryOf(e), round: c.round}
	listed.expired = listed.account.Expired == fact.Yes
	for _, who := range c.plan.jidsOf(e, domains) {
		listed.names = append(listed.names, who.String())
	}
	c.entries[key], c.states = listed, nil
	return nil
}

// statesByJID maps a JID that several entries have to nil.
func statesByJID(entries map[listKey]*listedEntry) map[string]*person.Account {
	states := make(map[string]*person.Account, len(entries))
	for _, e := range entries { // order: any
		for _, name := range e.names {
			if other, taken := states[name]; taken && other != &e.account {
				states[name] = nil
			} else {
				states[name] = &e.account
			}
		}
	}
	return states
}
