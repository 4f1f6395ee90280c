package presence

import (
	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
)

// colleagues are the members of one combination of roster groups. All users with that combination share them, so a
// group of 1,000 is packed once, and not for each member.
type colleagues struct {
	jidSet
	key     string // company.RosterGroups.Key
	circles int    // cached circles that refer to them; guarded by audience.mu
}

// colleaguesOf returns the members of a subject's groups, including the subject; nil if it has no groups.
func (a *audience) colleaguesOf(r fsm.Reader, subject jid.JID) *colleagues {
	groups := company.GroupsInRoster(r, subject)
	if len(groups) == 0 {
		return nil
	}
	key := groups.Key()
	a.mu.Lock()
	known := a.shared[key]
	a.mu.Unlock()
	if known != nil {
		return known
	}
	var members []jid.JID
	groups.Each(func(member string, _ []string) { members = append(members, jid.MustParse(member)) })
	return &colleagues{jidSet: newJIDSet(subject.Domain, members), key: key}
}

// retain accounts for a circle that enters the cache. a.mu is held.
func (a *audience) retain(subject jid.JID, c *circle) {
	a.cached[subject] = c
	a.total += c.bytes()
	if g := c.watchers.colleagues; g != nil {
		if g.circles++; g.circles == 1 {
			a.shared[g.key] = g
			a.total += g.bytes()
		}
	}
}

// release removes a circle from the cache. a.mu is held.
func (a *audience) release(subject jid.JID, c *circle) {
	delete(a.cached, subject)
	a.total -= c.bytes()
	if g := c.watchers.colleagues; g != nil {
		if g.circles--; g.circles == 0 {
			delete(a.shared, g.key)
			a.total -= g.bytes()
		}
	}
}
