package ldap

import (
	"context"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/outside"
)

// What is only nice to have is asked for beside the log-ins: with places of its own, and a server
// that is too slow for it still counts as one that can check passwords.

// Limits of reading people.
const (
	maxReads  = 8                // at once, from one node
	readTime  = 4 * time.Second  // somebody waits for it: the first server may be dead, and the second one answers
	readPause = 10 * time.Second // in which nobody is made to wait again for a directory that was too slow
)

// Find returns people of an IM domain in whom each of the terms is found. A term's key says where: "email", or
// any other word for names. It returns at most most.
func (d *Directory) Find(ctx context.Context, domain string, terms map[string]string, most int) (found []person.Card, err error) {
	p := d.plan()
	if !p.serves(domain) || len(p.bases) == 0 {
		return nil, nil
	}
	search := ldap.NewSearchRequest("", ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, 0, int(readTime/time.Second), false, p.matching(domain, terms), p.attributes(), nil)
	err = d.read(ctx, p, func(l *link) error {
		found = nil
		return pagesUnder(l, p.bases, search, func(e *ldap.Entry) bool {
			if who, ok := p.whose.address(e, domain); ok {
				found = append(found, p.card(e, who))
			}
			return len(found) < most
		})
	})
	if isLimit(err) {
		return found, nil // what came is good
	}
	return found, err
}

// Card returns what the directory tells of somebody, with the picture. Faults: NotFound, or that it cannot say now.
func (d *Directory) Card(ctx context.Context, who jid.JID) (person.Card, error) {
	p := d.plan()
	if !p.serves(who.Domain) || len(p.bases) == 0 {
		return person.Card{}, unknown(who)
	}
	if card, fresh := d.cards.get(who); fresh {
		return card.of(who)
	}
	search := p.search(who)
	search.Attributes = append(p.attributes(), search.Attributes...)
	var card person.Card
	err := d.read(ctx, p, func(l *link) error {
		found, err := p.searchUsers(l, search)
		if err != nil || len(found.Entries) != 1 || !p.same(found.Entries[0], who) {
			return err
		}
		card = p.card(found.Entries[0], who)
		card.Photo = p.photo(l, found.Entries[0].DN)
		return nil
	})
	if err != nil && !ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) {
		old, _ := d.cards.get(who)
		if old.known {
			return old.card, nil // of a while ago
		}
		return person.Card{}, err
	}
	return d.cards.put(who, card).of(who)
}

// read calls fn with a connection that is logged in as the account that searches.
func (d *Directory) read(ctx context.Context, p *plan, fn func(*link) error) error {
	if p.untrusting != nil {
		return p.untrusting
	}
	if d.reading.rests() {
		return errSlow()
	}
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	select {
	case d.reading.places <- struct{}{}:
		defer func() { <-d.reading.places }()
	case <-ctx.Done():
		return errSlow()
	}
	err := d.search(ctx, p, fn)
	switch {
	case outside.ClassOf(err) == outside.Temporary:
		d.reading.rest(err, d.o.Logger)
	case err != nil && !isLimit(err):
		d.reading.refused(err, d.o.Logger)
	}
	return err
}

func errSlow() error {
	return fault.New(fault.Unavailable, "directory.read", "", "the LDAP directory timed out")
}

// attributes returns those that a card is made of, and the one with the user name; the picture comes by itself.
func (p *plan) attributes() []string {
	all := []string{p.whose.attribute}
	for _, field := range person.Fields() {
		if field != person.Photo {
			all = append(all, p.fields[field]...)
		}
	}
	return all
}

// card reads an entry.
func (p *plan) card(e *ldap.Entry, who jid.JID) person.Card {
	c := person.Card{Who: who, Text: map[person.Field]string{}}
	for _, field := range person.Fields() {
		for _, attribute := range p.fields[field] {
			if text := plainText(e.GetEqualFoldAttributeValue(attribute)); text != "" && field != person.Photo {
				c.Text[field] = text
				break
			}
		}
	}
	return c
}

// plainText returns an attribute's text as far as it is one, and not too long to be shown.
func plainText(value string) string {
	return strings.TrimSpace(strings.ToValidUTF8(value[:min(len(value), maxText)], ""))
}

// photo returns an entry's picture. One that is larger than an answer may be costs the connection, and nothing else.
func (p *plan) photo(l *link, dn string) []byte {
	if len(p.fields[person.Photo]) == 0 {
		return nil
	}
	found, err := l.Search(ldap.NewSearchRequest(dn, ldap.ScopeBaseObject, ldap.NeverDerefAliases, 1, int(readTime/time.Second), false, "(objectClass=*)", p.fields[person.Photo], nil))
	if err != nil || len(found.Entries) == 0 {
		return nil
	}
	for _, attribute := range p.fields[person.Photo] {
		if image := found.Entries[0].GetEqualFoldRawAttributeValue(attribute); len(image) > 0 && len(image) <= maxPhoto {
			return image
		}
	}
	return nil
}

// matching returns the filter that finds people by terms.
func (p *plan) matching(domain string, terms map[string]string) string {
	var b strings.Builder
	b.WriteString("(&" + p.everybody(domain) + p.active)
	first := "*"
	if p.prefix {
		first = ""
	}
	for _, field := range sortedKeys(terms) {
		attributes := p.fields[person.Email]
		if field != "email" {
			attributes = append([]string{p.whose.attribute}, p.fields[person.Name]...)
			attributes = append(append(attributes, p.fields[person.First]...), p.fields[person.Last]...)
		}
		anyAttribute := func(text string) (filters string) {
			for _, a := range attributes {
				filters += "(" + a + "=" + first + ldap.EscapeFilter(text) + "*)"
			}
			return filters
		}

		phrase := jid.Unescape(terms[field])
		b.WriteString("(|" + anyAttribute(phrase))
		if words := namematch.Terms(phrase); field != "email" && len(words) > 1 {
			b.WriteString("(&")
			for _, word := range words {
				b.WriteString("(|" + anyAttribute(word) + ")")
			}
			b.WriteString(")")
		}
		b.WriteString(")")
	}
	b.WriteString(")")
	return b.String()
}

// everybody returns the filter that finds all people who can log in.
func (p *plan) everybody(domain string) string {
	return strings.NewReplacer("{user}", "*", "{address}", "*", "{domain}", ldap.EscapeFilter(domain)).Replace(p.filter)
}

// identity says where an entry has the name that its person logs in with.
type identity struct {
	attribute     string
	before, after string // what stands around the name there; {domain} is the IM domain
	whole         bool   // it is an address
}

// identityOf finds that in a filter: "(mail={address})", "(uid={user})".
func identityOf(filter string) identity {
	for _, mark := range []string{"{user}", "{address}"} {
		at := strings.Index(filter, mark)
		if at < 0 {
			continue
		}
		begin, end := strings.LastIndexByte(filter[:at], '('), strings.IndexByte(filter[at:], ')')
		attribute, before, ok := strings.Cut(filter[begin+1:at], "=")
		if begin < 0 || end < 0 || !ok || !isAttribute(attribute) {
			continue
		}
		return identity{attribute: attribute, before: before, after: filter[at+len(mark) : at+end], whole: mark == "{address}"}
	}
	return identity{}
}

// address returns the address that an entry's person has in a domain; false for none.
func (i identity) address(e *ldap.Entry, domain string) (jid.JID, bool) {
	for _, name := range e.GetEqualFoldAttributeValues(i.attribute) {
		if who, ok := i.addressIn(name, domain); ok {
			return who, true
		}
	}
	return jid.JID{}, false
}

// addressIn is address for one value of the attribute.
func (i identity) addressIn(value, domain string) (jid.JID, bool) {
	name, ok := cutFold(value, strings.ReplaceAll(i.before, "{domain}", domain), strings.ReplaceAll(i.after, "{domain}", domain))
	if i.whole && ok {
		name, ok = cutFold(name, "", "@"+domain)
	}
	if !ok {
		return jid.JID{}, false
	}

	who, err := jid.New(jid.Escape(name), domain, "")
	return who, err == nil && who.Local != ""
}

// cutFold takes what stands around a name away; capital letters do not matter.
func cutFold(s, before, after string) (string, bool) {
	if len(s) < len(before)+len(after) || !strings.EqualFold(s[:len(before)], before) || !strings.EqualFold(s[len(s)-len(after):], after) {
		return "", false
	}
	return s[len(before) : len(s)-len(after)], true
}
