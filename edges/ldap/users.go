package ldap

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/outside"
)

var errUserLimit = outside.Refused.Mark(errors.New(`the LDAP server returned only part of the users: raise the size and time limits of ldap.bind_dn (OpenLDAP: limits dn.exact="…" size=unlimited)`))

// ReadUsers returns every entry that matches the user filter, with its JIDs in the given IM domains. It uses a paged
// search (RFC 2696) and never returns a partial result. Faults: NotAcceptable, Unavailable.
func (d *Directory) ReadUsers(ctx context.Context, domains []string) ([]person.Entry, error) {
	p := d.plan()
	if p.whose.attribute == "" {
		return nil, fault.New(fault.NotAcceptable, "directory.users", "", "users cannot be listed: ldap.filter must compare an attribute with {user} or {address}")
	}
	d.Reconnect()

	attributes := slices.Concat([]string{p.whose.attribute}, statusAttributes)
	for _, field := range []person.Field{person.Name, person.Email, person.Title, person.Department, person.Phone, person.Mobile} {
		attributes = append(attributes, p.fields[field]...)
	}

	var all []person.Entry
	err := d.search(ctx, p, func(l *link) error {
		all = nil // a paged search cannot continue on another connection
		index := map[string]int{}
		for filter, of := range p.userFilters(domains) { // order: entries are merged by ID
			v, err := p.readVisibility(l, p.bases, filter)
			if isLimit(err) {
				return errUserLimit
			} else if err != nil {
				return err
			}

			err = pagesUnder(l, p.bases, subtreeSearch(filter, attributes), func(e *ldap.Entry) bool {
				entry := p.userEntry(e, v, of)
				if i, seen := index[entry.ID]; seen {
					all[i].JIDs = append(all[i].JIDs, entry.JIDs...)
				} else {
					index[entry.ID], all = len(all), append(all, entry)
				}
				return len(all) <= maxPeople
			})
			switch {
			case isLimit(err):
				return errUserLimit
			case err != nil:
				return err
			case len(all) > maxPeople:
				return errCrowd
			}
		}
		return nil
	})
	if err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "directory.users", Text: plainly(err).Error(), Err: err}
	}
	return all, nil
}

// userFilters returns the filters that match all users, each with its domains. There are several if the filter uses {domain}.
func (p *plan) userFilters(domains []string) map[string][]string {
	filters := map[string][]string{}
	for _, domain := range domains {
		filter := strings.NewReplacer("{user}", "*", "{address}", "*", "{domain}", ldap.EscapeFilter(domain)).Replace(p.filter)
		filters[filter] = append(filters[filter], domain)
	}
	return filters
}

func (p *plan) userEntry(e *ldap.Entry, v visibility, domains []string) person.Entry {
	text := p.card(e, jid.JID{}).Text
	out := person.Entry{Account: p.accountOf(e, v), DN: e.DN, JIDs: p.jidsOf(e, domains),
		Name: text[person.Name], Email: text[person.Email], Text: text}
	if !has(e, p.whose.attribute) {
		out.UnreadName = p.whose.attribute
	}
	return out
}

// jidsOf returns the JIDs that an entry's user has in the domains.
func (p *plan) jidsOf(e *ldap.Entry, domains []string) (all []jid.JID) {
	for _, value := range e.GetEqualFoldAttributeValues(p.whose.attribute) {
		for _, domain := range domains {
			if who, ok := p.whose.addressIn(value, domain); ok {
				all = append(all, who)
			}
		}
	}
	return all
}
