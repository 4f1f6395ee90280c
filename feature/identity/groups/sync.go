package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/log"
	"muster/router"
)

const (
	fewLeavers    = 20   // memberships that one synchronization may always remove
	leaverShare   = 5    // beyond that, it may remove one in so many
	membersPerLog = 2000 // in one entry, and about as many in one record
	groupsPerLog  = 200  // entries in one record
)

// Plan has the entries that make the stored groups of a source equal to what the source reports.
type Plan struct {
	// Additions come first, so that a user who changes sides is never outside a wall.
	additions, removals []state.Update

	hiding, shrinking    []string // IDs of the groups that may hide new members, and of those that lose members
	memberships, leavers int
}

// Compare plans a synchronization. confirmed also removes the members whose removal is in doubt.
func (f *Feature) Compare(r fsm.Reader, source state.Source, reported []person.Group, confirmed bool) *Plan {
	stored := state.All(r)
	c := comparison{Plan: &Plan{}, r: r, uses: f.usesOf(r, stored), confirmed: confirmed,
		accounts: map[string]bool{}, byName: map[string]bool{}}
	c.loadAccounts(reported)
	unreported := map[string]state.Group{}
	for _, g := range stored {
		if g.Source() == source {
			unreported[g.ID] = g
			c.memberships += g.Members
		}
	}
	for _, g := range c.identify(unreported, reported) {
		c.group(unreported[g.ID], g)
		delete(unreported, g.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(unreported)) {
		c.vanished(unreported[id])
	}
	if confirmed {
		c.leavers = 0
	}
	return c.Plan
}

type comparison struct {
	*Plan
	r         fsm.Reader
	uses      uses
	confirmed bool
	accounts  map[string]bool // caches hasAccount
	byName    map[string]bool // IDs of the groups that are matched only by name, and so grant nothing new
}

// loadAccounts fills the cache of hasAccount with one scan, if that is cheaper than a read for each member.
func (c *comparison) loadAccounts(reported []person.Group) {
	const rowsPerRead = 10
	members := 0
	for _, g := range reported {
		members += len(g.Members)
	}
	if members*rowsPerRead < user.Count(c.r) {
		return
	}

	c.accounts = make(map[string]bool, user.Count(c.r))
	user.ScanAccess(c.r, func(u user.User) { c.accounts[u.Name] = true })
}

// hasAccount reports whether a JID is that of a local user or of a peer cluster's user.
func (c *comparison) hasAccount(name string) bool {
	has, known := c.accounts[name]
	if !known {
		has = user.Exists(c.r, name) || user.HeldByPeer(c.r, name) || user.Departing(c.r, name)
		c.accounts[name] = has
	}
	return has
}

// failsClosed reports whether a group keeps the members whose removal is in doubt.
func (c *comparison) failsClosed(id string) bool {
	return c.uses.has(id, byWall) || c.uses.has(id, byRule)
}

func (c *comparison) group(old state.Group, g person.Group) {
	add, found := state.Update{ID: g.ID, Name: g.Name}, reportedProblem(g)
	if g.Unread {
		found.doubt = max(found.doubt, old.Doubt)
	} else {
		var leavers []state.Member
		add.Put, leavers = c.members(old, g)
		found = c.leave(old, g, leavers)
	}
	if found.doubt.HidesNewcomers() {
		c.hiding = append(c.hiding, g.ID)
	}

	if len(add.Put) > 0 || old.Name != g.Name || old.Rostered != g.Rostered || !c.isStored(found, old) || old.Gone {
		add.Rostered, add.Gone = &g.Rostered, new(false)
		add.Problem, add.Doubt = &found.text, found.doubt
		c.additions = append(c.additions, add)
	}
}

// members returns the members that are new or have changed, and the stored ones that the source no longer lists.
func (c *comparison) members(old state.Group, g person.Group) (put, leavers []state.Member) {
	wanted, walled := make(map[string]state.Member, len(g.Members)), c.uses.has(g.ID, byWall)
	unowned := map[uint64][]string{} // by entry: its JIDs without an account
	owned := map[uint64]bool{}
	for _, m := range g.Members {
		name := m.JID.String()
		has := c.hasAccount(name)
		if has {
			owned[m.Entry] = true
		} else {
			unowned[m.Entry] = append(unowned[m.Entry], name)
		}
		want := state.Member{JID: name, Restricted: !has, Disabled: m.Disabled == fact.Yes, Path: m.Path, Primary: m.Primary, Entry: m.Entry}
		if m.Disabled == fact.Unknown {
			stored, _ := state.MemberOf(c.r, g.ID, name)
			want.Disabled = stored.Disabled
		}
		if old.Role != "" && old.Source() == state.LDAP {
			u, _ := user.Get(c.r, name)
			want.LocalPassword = u.HasPassword()
		}
		if c.byName[g.ID] {
			stored, was := state.MemberOf(c.r, g.ID, name)
			want.Restricted = want.Restricted || !was || stored.Restricted
		}
		if has || walled { // the wall applies from the moment the account is created
			wanted[name] = want
		}
	}
	var renamed []string
	state.EachMember(c.r, g.ID, "", func(have state.Member) bool {
		switch want, listed := wanted[have.JID]; {
		case listed && same(have, want):
			delete(wanted, have.JID)
		case listed:
		case user.IsPlaceholder(have.JID) && owned[have.Entry]: // a peer's user whose JID a local account has too
		case have.Entry != 0 && len(unowned[have.Entry]) > 0 && !owned[have.Entry] && c.hasAccount(have.JID):
			renamed = append(renamed, unowned[have.Entry]...) // only the entry or only the account has its new name so far
		default:
			leavers = append(leavers, have)
		}
		return true
	})
	for _, name := range renamed {
		delete(wanted, name)
	}
	return slices.SortedFunc(maps.Values(wanted), func(a, b state.Member) int { return cmp.Compare(a.JID, b.JID) }), leavers
}

func same(a, b state.Member) bool {
	return a.Restricted == b.Restricted && a.Disabled == b.Disabled && a.Primary == b.Primary && a.Entry == b.Entry && a.LocalPassword == b.LocalPassword &&
		slices.Equal(a.Path, b.Path)
}

func (c *comparison) remove(u state.Update, leavers int) {
	if c.leavers += leavers; len(u.Put)+len(u.Remove) > 0 || u.Delete || u.Gone != nil {
		c.removals = append(c.removals, u)
	}
}

// vanished deletes a group that the source no longer has. One that is in use stays and grants nothing; a wall or
// a retention rule keeps its members.
func (c *comparison) vanished(g state.Group) {
	u := state.Update{ID: g.ID}
	switch {
	case len(c.uses[g.ID]) == 0:
		u.Delete = true
	default:
		state.EachMember(c.r, g.ID, "", func(m state.Member) bool {
			if !c.failsClosed(g.ID) {
				u.Remove = append(u.Remove, m.JID)
			} else if !m.Restricted {
				m.Restricted = true
				u.Put = append(u.Put, m)
			}
			return true
		})
		if !g.Gone {
			u.Gone = new(true)
		}
		c.hiding = append(c.hiding, g.ID)
		if found := emptied(g.Name); !g.Gone && c.failsClosed(g.ID) && !c.isStored(found, g) { // also if removals are held
			c.additions = append(c.additions, state.Update{ID: g.ID, Problem: &found.text, Doubt: found.doubt})
		}
	}
	if g.Gone {
		g.Members = 0
	}
	c.remove(u, g.Members)
}

// losesTooMany reports whether so many members leave that the source may be in error.
func (p *Plan) losesTooMany() bool {
	return p.leavers > fewLeavers && p.leavers*leaverShare > p.memberships
}

// Changes returns the number of updates in the plan.
func (p *Plan) Changes() int { return len(p.additions) + len(p.removals) }

// Write proposes the plan, and reports the number of updates written so far. If unusually many members would leave,
// it applies only the additions and fails with Conflict, naming the command that confirms the rest; without a command, there is no such limit.
func (p *Plan) Write(ctx context.Context, r *router.Router, confirmCommand string, progress func(written int)) error {
	updates, refusal := slices.Concat(p.additions, p.removals), error(nil)
	if confirmCommand != "" && p.losesTooMany() {
		updates = p.additions
		refusal = fault.New(fault.Conflict, opLosses, "", textLosses.Text(p.leavers, p.memberships, confirmCommand))
	}
	var batch []*log.Entry
	members := 0
	for i, u := range updates {
		for n, e := range split(u) {
			if len(batch) == groupsPerLog || members >= membersPerLog || n > 0 {
				if err := r.Propose(ctx, batch...); err != nil {
					return err
				}
				batch, members = nil, 0
				progress(i)
			}
			batch, members = append(batch, e), members+min(len(u.Put)+len(u.Remove), membersPerLog)
		}
	}
	if len(batch) > 0 {
		if err := r.Propose(ctx, batch...); err != nil {
			return err
		}
	}
	progress(len(updates))
	return refusal
}

const opLosses = "usergroup.sync"

// AwaitsConfirmation reports whether an error is that of a Write that has withheld the removals.
func AwaitsConfirmation(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Op == opLosses
}

// split returns the entries of an update of any size. Rosters show a new group only with its last members, so that a large one never appears.
func split(u state.Update) (entries []*log.Entry) {
	for len(u.Put)+len(u.Remove) > membersPerLog {
		part := state.Update{ID: u.ID, Name: u.Name}
		n := min(len(u.Put), membersPerLog)
		part.Put, u.Put = u.Put[:n], u.Put[n:]
		n = min(len(u.Remove), membersPerLog-n)
		part.Remove, u.Remove = u.Remove[:n], u.Remove[n:]
		entries = append(entries, part.Entry())
	}
	return append(entries, u.Entry())
}

// ReportSource records why a source's groups cannot be synchronized, or with nil that they can, so that every node can report it.
func ReportSource(ctx context.Context, r *router.Router, source state.Source, failure error) error {
	problem := ""
	if failure != nil {
		problem = strings.TrimSuffix(fault.Public(failure), ".")
	}
	// A failure's text may vary, as with port numbers, so only the first is stored.
	if (problem == "") == (state.SourceProblem(r.State(), source) == "") {
		return nil
	}
	return r.Propose(ctx, state.SourceEntry(source, problem))
}
