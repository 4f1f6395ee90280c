package dialplan

import (
	"slices"
	"strings"

	cucm "muster/feature/identity/cucm/state"
	phones "muster/feature/identity/phones/state"
	"muster/internal/jid"
	"muster/internal/sip/csta"
)

// Line is one of a user's lines.
type Line struct {
	Number   string // the directory number
	Trunk    string // the number that reaches this line, and no other user's, over a SIP trunk; "" if there is none
	Assigned bool   // by an administrator
	Primary  bool   // the primary extension in CUCM
	Presence bool   // CUCM associates it with the user's presence
	NoCTI    bool   // CUCM denies CTI control

	site  site
	local bool // CUCM does not list it for the user, so its site is unknown
}

// Lines returns a user's lines, each once, the assigned one first.
func (p Plan) Lines(u jid.JID) (all []Line) {
	name := u.Bare().String()
	for _, l := range cucm.Lines(p.state, name) {
		number, ok := csta.ParseNumber(strings.ReplaceAll(l.Number, `\`, ""))
		if !ok {
			continue
		}
		at := siteOf(l.Partition, l.Source)
		i := slices.IndexFunc(all, func(l Line) bool { return l.Number == number && l.site == at })
		if i < 0 {
			i, all = len(all), append(all, Line{Number: number, site: at})
		}
		own := &all[i]
		own.Primary, own.Presence, own.NoCTI = own.Primary || l.Primary, own.Presence || l.Presence, own.NoCTI || l.NoCTI
	}
	if number := phones.Line(p.state, u); number != "" {
		assigned := Line{Number: number, local: true}
		if i := slices.IndexFunc(all, func(l Line) bool { return l.Number == number }); i >= 0 {
			assigned = all[i]
			all = slices.Delete(all, i, i+1)
		}
		assigned.Assigned = true
		all = slices.Insert(all, 0, assigned)
	}
	for i, l := range all {
		all[i].Trunk = p.trunk(name, l, all)
	}
	return all
}

// trunk returns the trunk number of one of a user's own lines.
func (p Plan) trunk(user string, l Line, own []Line) string {
	if l.local {
		if p.exact(l.Number, rule{}).ambiguous {
			return ""
		}
		return l.Number
	}
	if full, ok := p.fullAt(l.site, l.Number); ok {
		if m := p.exact(full, rule{}); m.ambiguous || m.found() && !slices.Contains(m.holders, user) {
			return ""
		}
		return full
	}
	if p.reused(l.Number) {
		return ""
	}
	for _, other := range cucm.WithNumber(p.state, l.Number) {
		at := siteOf(other.Partition, other.Source)
		if !slices.ContainsFunc(own, func(o Line) bool { return o.Number == l.Number && o.site == at }) {
			return ""
		}
	}
	return l.Number
}

// fullAt returns the dialable full number that a site's own rules give an extension.
func (p Plan) fullAt(at site, extension string) (string, bool) {
	for _, r := range p.rules {
		if r.scoped && r.site == at && r.dialable() {
			if full, ok := r.expand(extension); ok {
				return full, true
			}
		}
	}
	return "", false
}

// trunkOf returns the trunk number of a matched line; "" if there is none.
func (p Plan) trunkOf(m match) string {
	for _, u := range m.users() {
		for _, l := range p.Lines(u) {
			if l.is(m) {
				return l.Trunk
			}
		}
	}
	return ""
}

func (l Line) is(m match) bool { return l.Number == m.number && (l.local || l.site == m.site) }

// Select returns the one of a user's own lines that a number or URI names. The choice is among these lines only, so an
// extension needs neither to be unique nor to have a rule for its main number.
func (p Plan) Select(own []Line, id string) (Line, bool) {
	number, ok := p.parse(id)
	if !ok {
		return Line{}, false
	}
	spellings := []string{number}
	if _, _, ruled := p.shorten(number); !ruled {
		main, extension, _ := csta.SplitNumber(id)
		spellings = append(spellings, extension, main)
	}
	for _, s := range spellings {
		for _, l := range own {
			if full, _ := p.fullAt(l.site, s); s != "" && (s == l.Number || s == l.Trunk || full == l.Number) {
				return l, true
			}
		}
	}
	m := p.find(number)
	for _, l := range own {
		if !m.ambiguous && l.is(m) {
			return l, true
		}
	}
	return Line{}, false
}

// Unreachable returns how many users have a line from CUCM without a trunk number, and the first as "NUMBER (JID)".
func (p Plan) Unreachable() (users int, example string) {
	var names []string
	cucm.EachHolder(p.state, func(h cucm.Holder) { names = append(names, h.Address) })
	for _, u := range jids(names) {
		lines := p.Lines(u)
		if i := slices.IndexFunc(lines, func(l Line) bool { return l.Trunk == "" }); i >= 0 {
			if users++; users == 1 {
				example = lines[i].Number + " (" + u.String() + ")"
			}
		}
	}
	return users, example
}
