// Package dialplan maps phone numbers to users' lines, and lines to the numbers that reach them over a SIP trunk. It
// combines the lines from CUCM, those assigned with muster phone line, and the dial rules.
//
// Callers: every feature that matches or dials a number. Invariants: a number that could mean the lines of different
// users matches none and is never dialed; an extension (;ext=) is dropped only from its own direct number.
package dialplan

import (
	"slices"
	"strings"

	cucm "muster/feature/identity/cucm/state"
	phones "muster/feature/identity/phones/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/sip/csta"
)

// Plan is the cluster's dial plan. Get a new one for each request.
type Plan struct {
	state fsm.Reader
	rules []rule
}

// Of returns the dial plan in force.
func Of(r fsm.Reader) Plan {
	rules, _ := parseRules(setRules.Get(r, 0)) // validated when it was set
	return Plan{r, rules}
}

// Users returns the users whose line state a number, URI or CUCM device name stands for: several for a shared line, none
// if it is unknown or ambiguous.
func (p Plan) Users(id string) []jid.JID {
	number, ok := p.parse(id)
	if !ok {
		return jids(cucm.Reached(p.state, id))
	}
	return p.find(number).users()
}

// Candidates is Users for the name resolver, which reports conflicts itself: it includes the users between whom a number
// is ambiguous, and ignores device names.
func (p Plan) Candidates(id string) []jid.JID {
	number, ok := p.parse(id)
	if !ok {
		return nil
	}
	m := p.find(number)
	if m.ambiguous && len(m.holders) > 1 {
		return jids(m.holders)
	}
	return m.users()
}

// Holders returns all users whom a call to a number may reach: everyone who shares the line, at any site.
func (p Plan) Holders(id string) []jid.JID {
	number, ok := p.parse(id)
	if !ok {
		return nil
	}
	return jids(p.find(number).holders)
}

// Route returns the only user of the line that a number or URI names, and the line's trunk number.
func (p Plan) Route(id string) (u jid.JID, trunk string, ok bool) {
	number, ok := p.parse(id)
	if !ok {
		return u, "", false
	}
	m := p.find(number)
	users := m.users()
	if len(users) != 1 {
		return u, "", false
	}
	trunk = p.trunkOf(m)
	return users[0], trunk, trunk != ""
}

// minDirectExtension is the length from which a number that ends with its extension is a direct number, not a coincidence.
const minDirectExtension = 3

// parse returns the number in an identifier, as NUMBER or NUMBER;ext=EXTENSION.
func (p Plan) parse(id string) (string, bool) {
	if !strings.Contains(id, ":") {
		id = "tel:" + id
	}
	number, extension, ok := csta.SplitNumber(id)
	if extension == "" {
		return number, ok
	}
	both := number + extParameter + extension
	if _, _, ok := p.shorten(both); ok {
		return both, true
	}
	if short, _, _ := p.shorten(number); short == extension || len(extension) >= minDirectExtension && strings.HasSuffix(number, extension) {
		return number, true
	}
	return both, true
}

// shorten returns the extension of a full number. At most one rule has it.
func (p Plan) shorten(number string) (string, rule, bool) {
	for _, r := range p.rules {
		if extension, ok := r.shorten(number); ok {
			return extension, r, true
		}
	}
	return "", rule{}, false
}

// reused reports whether the rules declare an extension at several sites. The other site's line need not be a user's.
func (p Plan) reused(extension string) bool {
	var first *site
	for i, r := range p.rules {
		if _, ok := r.expand(extension); ok && r.scoped {
			if first != nil && *first != r.site {
				return true
			}
			first = &p.rules[i].site
		}
	}
	return false
}

// match is the result of looking up a number.
type match struct {
	number    string // the directory number
	site      site
	holders   []string // all users who have it
	preferred []string // the user to whom an administrator assigned it, or else those whom CUCM associates with it for presence
	ambiguous bool
}

func (m match) found() bool { return m.ambiguous || len(m.holders) > 0 }

func (m match) users() []jid.JID {
	switch {
	case m.ambiguous:
		return nil
	case len(m.preferred) > 0:
		return jids(m.preferred)
	}
	return jids(m.holders)
}

// find looks a number up as a directory number, then as the full number of one, then as the extension of one.
func (p Plan) find(number string) match {
	m := p.exact(number, rule{})
	if m.found() {
		return m
	}
	if extension, r, ok := p.shorten(number); ok {
		if m = p.exact(extension, r); m.found() {
			return m
		}
		return p.expanded(extension, r)
	}
	return p.expanded(number, rule{})
}

// expanded finds the line whose directory number is the full number of an extension, within a rule's scope.
func (p Plan) expanded(extension string, within rule) (m match) {
	for _, r := range p.rules {
		full, ok := r.expand(extension)
		if !ok || within.scoped && (!r.scoped || r.site != within.site) {
			continue
		}
		if next := p.exact(full, rule{}); !m.found() {
			m = next
		} else if next.found() && !slices.Equal(m.holders, next.holders) {
			return match{ambiguous: true}
		}
	}
	return m
}

// exact finds the lines with a directory number, within a rule's scope. Lines of the same users do not conflict.
func (p Plan) exact(number string, within rule) match {
	m, bySite := match{number: number}, map[site][]string{}
	for holder, l := range cucm.WithNumber(p.state, number) {
		at := siteOf(l.Partition, l.Source)
		if within.scoped && at != within.site {
			continue
		}
		m.site, m.holders, bySite[at] = at, appendNew(m.holders, holder), appendNew(bySite[at], holder)
		if l.Presence {
			m.preferred = appendNew(m.preferred, holder)
		}
	}
	m.ambiguous = !within.scoped && p.reused(number)
	for _, holders := range bySite {
		m.ambiguous = m.ambiguous || len(holders) != len(m.holders)
	}
	if owner, ok := phones.Owner(p.state, number); ok {
		if slices.Contains(m.holders, owner) {
			m.preferred = []string{owner}
		} else if !within.scoped { // an assigned line has no partition
			m.holders, m.preferred = append(m.holders, owner), []string{owner}
		}
	}
	return m
}

// appendNew appends a name unless it is the last one already.
func appendNew(all []string, name string) []string {
	if len(all) > 0 && all[len(all)-1] == name {
		return all
	}
	return append(all, name)
}

func jids(names []string) (all []jid.JID) {
	for _, name := range names {
		if u, err := jid.Parse(name); err == nil {
			all = append(all, u)
		}
	}
	return all
}
