// Package visible decides which user groups users can find, follow and mention.
//
// Callers: user search, following and MUC rooms.
// Invariants: a group that an ethical wall or a role uses is visible only if an administrator has named it exactly. So is
// one under a legal hold, unless it is a shared roster group: its disappearance would tell its members of the hold.
package visible

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	blocking "muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// NS is the namespace of the requests about user groups.
const NS = "urn:muster:groups:0"

// contactGroups stands in search.groups for the LDAP groups of the rule for contact groups.
const contactGroups = "@contacts"

// The settings.
var (
	Who = config.Enum("search.who", "everyone", []string{"everyone", "administrators", "nobody"}, config.Cluster,
		"Who may search for users from a client (XEP-0055). User groups are visible only with everyone.")
	chosen = config.String(config.VisibleGroups, contactGroups, nil, config.Cluster,
		"User groups that users can find, add to their contacts and mention, separated by commas: @contacts, Ward *, Legal. @contacts stands for the groups of ldap.groups, and * for any text. A group that an ethical wall or role uses requires its exact name, as does one under a legal hold that is no shared roster group. Empty: none. An upgrade from cluster version 9 or lower sets @undecided, which also shows none.").Items(",").Long()
)

// Group is a visible group.
type Group struct {
	groups.Group
	PublicID string
	Folded   string // its name, with the other spellings
}

// Groups caches the visible groups of a node. Its owner passes on the changes of the control log.
type Groups struct {
	state   func() fsm.Reader
	changes atomic.Uint64

	mu     sync.Mutex
	cached *snapshot
}

type snapshot struct {
	changes    uint64
	all        []Group // by name
	byPublicID map[string]Group
}

// Use sets the state to read. Call it before the router starts.
func (v *Groups) Use(state func() fsm.Reader) { v.state = state }

// Tables returns the tables on which visibility depends.
func Tables() []fsm.AnyTable { return slices.Clone(tables) }

var tables = []fsm.AnyTable{groups.Groups, config.SettingTable, blocking.Walls, blocking.PeerWalls, compliance.HoldTable}

// Changes takes the changes of one log record.
func (v *Groups) Changes(changes []fsm.Change) {
	if slices.ContainsFunc(changes, func(c fsm.Change) bool { return slices.Contains(tables, c.Table) }) {
		v.Invalidate()
	}
}

// Invalidate drops the cache.
func (v *Groups) Invalidate() { v.changes.Add(1) }

func (v *Groups) current() *snapshot {
	v.mu.Lock()
	defer v.mu.Unlock()
	if now := v.changes.Load(); v.cached == nil || v.cached.changes != now {
		v.cached = &snapshot{changes: now, all: read(v.state()), byPublicID: map[string]Group{}}
		for _, g := range v.cached.all {
			v.cached.byPublicID[g.PublicID] = g
		}
	}
	return v.cached
}

// All returns the visible groups in order of name. Callers must not modify them.
func (v *Groups) All() []Group { return v.current().all }

// ByPublicID returns a visible group.
func (v *Groups) ByPublicID(id string) (Group, bool) {
	g, ok := v.current().byPublicID[id]
	return g, ok
}

func read(r fsm.Reader) []Group { return selected(r, config.SplitItems(chosen.Get(r, 0))) }

// HiddenByUpgrade returns the number of groups that are hidden only because no administrator has set search.groups
// since an upgrade.
func HiddenByUpgrade(r fsm.Reader) int {
	if chosen.Get(r, 0) != config.UndecidedGroups {
		return 0
	}
	return len(selected(r, []string{contactGroups}))
}

// selected returns the groups that a value of search.groups makes visible.
func selected(r fsm.Reader, names []string) (all []Group) {
	if len(names) == 0 || Who.Get(r, 0) != "everyone" {
		return nil
	}

	walled, held := walledGroups(r), heldGroups(r)
	for _, g := range groups.All(r) {
		confidential := g.Role != "" || walled[g.ID] || held[g.ID] && !g.Rostered
		if !g.Gone && isChosen(g, names, confidential) {
			all = append(all, Group{g, groups.PublicID(g.ID), namematch.Fold(g.Name) + namematch.Spellings(g.Name)})
		}
	}

	slices.SortStableFunc(all, func(a, b Group) int { return cmp.Compare(a.Folded, b.Folded) })
	return all
}

// isChosen requires the ID of a wall group, which may share its name with an ordinary group.
func isChosen(g groups.Group, names []string, confidential bool) bool {
	switch {
	case g.IsWallGroup():
		return slices.Contains(names, g.ID)
	case confidential:
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, g.Name) })
	}

	byRule := g.Rostered && g.Source() == groups.LDAP
	return byRule && slices.Contains(names, contactGroups) || groups.MatchesName(names, g.Name)
}

// walledGroups returns the IDs of the groups that ethical walls use.
func walledGroups(r fsm.Reader) map[string]bool {
	ids := map[string]bool{}
	blocking.EachWallGroup(r, func(id, _ string) { ids[id] = true })
	return ids
}

// heldGroups returns the IDs of the groups under a legal hold.
func heldGroups(r fsm.Reader) map[string]bool {
	ids := map[string]bool{}
	for _, hold := range compliance.Holds(r) {
		for _, id := range hold.Groups {
			ids[id] = true
		}
	}
	return ids
}

// EachMemberFor calls fn for the members of a group whom a user's search can find, in order, until it returns false.
func EachMemberFor(r *router.Router, id string, asker jid.JID, fn func(member jid.JID) bool) {
	groups.EachMember(r.State(), id, "", func(m groups.Member) bool {
		member := jid.MustParse(m.JID)
		return m.Restricted || m.Disabled || !r.IsUser(member) || !r.May(asker, router.Find, member) || fn(member)
	})
}

// HasMemberFor reports whether EachMemberFor finds anybody. To the user, any other group does not exist.
func HasMemberFor(r *router.Router, id string, asker jid.JID) (found bool) {
	EachMemberFor(r, id, asker, func(jid.JID) bool {
		found = true
		return false
	})
	return found
}

// NotFound is the error for a group that is unknown or not visible.
func NotFound() *stanza.Error { return stanza.NewError(stanza.ItemNotFound, "there is no such group") }

// Flag returns the value of a boolean attribute that is omitted when false.
func Flag(on bool) string {
	if on {
		return "true"
	}
	return ""
}
