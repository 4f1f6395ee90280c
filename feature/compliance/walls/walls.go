// Package walls manages ethical walls, which keep groups of users from communicating.
//
// Each node compiles the walls into a snapshot that the router holds, so a check reads no state. The stanza filters of
// feature/contacts/blocking enforce the snapshot together with blocklists, and feature/contacts/blocking/state stores the walls.
//
// The snapshot includes the walls of peer clusters (peer_sync.go).
//
// Scenarios: testdata/walls.txtar and cmd/internal/scenarios/privacy_test.go.
package walls

import (
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	peers "muster/feature/identity/peers/state"
	duties "muster/feature/messaging/duties/state"
	"muster/feature/peering"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
)

// Feature compiles and administers the walls.
type Feature struct {
	r        *router.Router
	mesh     *peering.Feature
	compiled compiler
}

// New returns the feature.
func New(mesh *peering.Feature) *Feature { return &Feature{mesh: mesh} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.watchWalls(reg)
	f.setupPeers(reg)
	return nil
}

var (
	alarmWall = health.DeclareAlarm(health.Condition{Name: "wall-incomplete", Scope: health.Cluster, Severity: health.Warning,
		Title: "An ethical wall may not cover all of its members", Page: "features/wall", Action: "wall.status",
		Effect: "A side of an ethical wall is empty, or has a group that was deleted or cannot be synchronized completely. The last known members stay behind the wall, but users who have joined since may be missing. New accounts are presumed to be members of a group that cannot be listed.",
		Remedy: "Find the cause in the walls' status, and repair the group or change the wall with `muster wall set`."})
	textWall      = phrase.New("alarm.wall-incomplete", "ethical walls may miss members: %s. See muster wall status for all affected groups")
	textNoGroup   = phrase.New("wall.no-group", "the group does not exist")
	textEmptySide = phrase.New("wall.empty-side", "a side has no members")
)

// side is a position at a wall.
type side struct {
	wall  int   // index in walls.all
	which uint8 // bit set: 1 is side A, 2 side B

	presumed bool // only presumed memberships give the position, so that of the domain counts too
}

// bothSides is side.which for A and B together.
const bothSides = 3

// wall is a wall of this cluster or of a peer.
type wall struct {
	state.Wall
	peerID, peerName string // empty: this cluster defines it
	created          time.Time
}

// label names a wall for administrators.
func (w *wall) label() string {
	if w.peerID == "" {
		return w.Name
	}
	return w.Name + " (" + w.peerName + ")"
}

// meshWalls returns this cluster's walls, followed by those of its peers.
func meshWalls(r fsm.Reader) (all []wall) {
	for _, c := range append([]state.PeerCopy{{Walls: state.AllWalls(r)}}, state.PeerCopies(r)...) {
		for _, w := range c.Walls {
			all = append(all, wall{w, c.ID, c.Name, state.WallCreated(r, c.ID, w.Name)})
		}
	}
	return all
}

// walls implements router.Walls.
type walls struct {
	state       fsm.Reader
	all         []wall
	users       map[jid.JID][]side // sorted by wall
	domains     map[string][]side
	parties     map[string][]side    // by groups.Period.Group
	memberships map[jid.JID][]string // keys of parties
	groups      map[string]bool      // IDs of the parties
	imDomain    func(string) bool
	peerDomain  func(string) bool // an IM domain of a peer cluster
	problems    []Problem         // of this cluster's walls, and of the groups that it contributes to its peers' walls
}

func join(sides []side, s side) []side {
	if n := len(sides) - 1; n >= 0 && sides[n].wall == s.wall {
		sides[n].which |= s.which
		sides[n].presumed = sides[n].presumed && s.presumed
		return sides
	}
	return append(sides, s)
}

// compile reads all walls; nil if there are none.
func compile(r fsm.Reader, imDomain, peerDomain func(string) bool) *walls {
	w := &walls{state: r, all: meshWalls(r), users: map[jid.JID][]side{}, domains: map[string][]side{}, groups: map[string]bool{},
		parties: map[string][]side{}, memberships: map[jid.JID][]string{}, imDomain: imDomain, peerDomain: peerDomain}
	if len(w.all) == 0 {
		return nil
	}
	reported, known := reportedMembers(r), map[string][]member{}
	for n, wall := range w.all {
		for i, parties := range wall.Sides {
			s, empty := side{wall: n, which: 1 << i}, true
			for _, p := range parties {
				if p.Kind == state.Domain {
					w.domains[p.Name], empty = join(w.domains[p.Name], s), false
					continue
				}
				key := wall.peerID + "\x00" + p.Key()
				id := state.PeriodID(wall.peerID, p.Key())
				if isLocalParty(&wall, p) {
					id = p.GroupID()
				}
				w.parties[id] = join(w.parties[id], s)
				if _, ok := known[key]; !ok {
					known[key] = meshMembers(r, reported, &wall, p)
					for _, m := range known[key] {
						w.memberships[m.who] = append(w.memberships[m.who], id)
					}
				}
				for _, m := range known[key] {
					w.users[m.who] = join(w.users[m.who], side{n, s.which, m.presumed})
					empty = false
				}
				w.groups[p.GroupID()] = true
				w.checkGroup(r, &wall, p)
			}
			if empty && wall.peerID == "" {
				w.problems = append(w.problems, Problem{wall.Name, strings.Join(names(r, parties), ", "), textEmptySide.Text()})
			}
		}
	}
	w.addDuties(r)
	return w
}

// isLocalParty reports whether this cluster's group of a party counts for a wall.
func isLocalParty(w *wall, p state.Party) bool {
	return p.Kind == state.LDAPGroup || p.Kind == state.LocalGroup && w.peerID == ""
}

// member is a user in a party.
type member struct {
	who      jid.JID
	presumed bool
}

// meshMembers returns the members of a party on this cluster and on its peers.
func meshMembers(r fsm.Reader, reported map[group][]string, w *wall, p state.Party) (all []member) {
	presumed := map[string]bool{}
	for _, text := range reported[groupOf(w.peerID, presumedKey(p))] {
		presumed[text] = true
		all = append(all, member{jid.MustParse(text), true})
	}

	for _, text := range reported[groupOf(w.peerID, p.Key())] {
		if !presumed[text] {
			all = append(all, member{jid.MustParse(text), false})
		}
	}
	if isLocalParty(w, p) {
		groups.EachMember(r, p.GroupID(), "", func(m groups.Member) bool {
			all = append(all, member{jid.MustParse(m.JID), m.Presumed()})
			return true
		})
	}
	return all
}

// checkGroup records why a party's members may be incomplete. A peer's wall may name a group that this cluster does not synchronize.
func (w *walls) checkGroup(r fsm.Reader, of *wall, p state.Party) {
	g, found := groups.Get(r, p.GroupID())
	problem := groups.Problem(r, g)
	if !found {
		problem = textNoGroup.Text()
	}
	if problem != "" && isLocalParty(of, p) && (found || of.peerID == "") {
		w.problems = append(w.problems, Problem{of.label(), names(r, []state.Party{p})[0], problem})
	}
}

// group identifies a party's members in the mesh.
type group struct{ peerID, party string }

// groupOf merges what the clusters report for an LDAP group, because each knows only its own users.
func groupOf(peerID, party string) group {
	if strings.HasPrefix(party, state.LDAPGroup+":") {
		peerID = ""
	}
	return group{peerID, party}
}

// reportedMembers returns the members that peers have reported. Those of a removed peer count while it has walls here.
func reportedMembers(r fsm.Reader) map[group][]string {
	current := map[string]bool{}
	for _, id := range slices.AppendSeq(slices.Collect(peers.PeerTable.Keys(r)), state.PeerWalls.Keys(r)) {
		current[id] = true
	}
	all := map[group][]string{}
	state.EachPeerMember(r, func(peerID string, m state.PeerMember, _ []string) {
		if g := groupOf(peerID, m.Party); current[peerID] && !user.IsAlias(m.JID) {
			all[g] = append(all[g], m.JID)
		}
	})
	return all
}

// sidesOf returns a JID's positions. At each wall the most specific party counts: a group, then the domain, then its
// parents. An IM domain stands for its users only, not for the server or the services below it.
func (w *walls) sidesOf(j jid.JID) []side { return w.withDomains(slices.Clip(w.users[j.Bare()]), j) }

// withDomains adds the positions of a JID's domain at the walls where no group gives it one.
func (w *walls) withDomains(sides []side, j jid.JID) []side {
	for domain := j.Domain; domain != "" && len(w.domains) > 0; _, domain, _ = strings.Cut(domain, ".") {
		own := w.imDomain(domain)
		if own && (domain != j.Domain || j.Local == "") {
			break
		}
		for _, s := range w.domains[domain] {
			if w.all[s.wall].peerID != "" && (domain != j.Domain || j.Local == "") && w.peerDomain(domain) {
				continue
			}
			if !slices.ContainsFunc(sides, func(have side) bool { return have.wall == s.wall && !have.presumed }) {
				sides = append(sides, s)
			}
		}
		if own {
			break
		}
	}
	return sides
}

// between returns the first wall that separates two JIDs; nil if none does.
func (w *walls) between(a, b jid.JID) *wall {
	first := w.sidesOf(a)
	if len(first) == 0 || a.Bare() == b.Bare() {
		return nil
	}
	return w.dividing(first, w.sidesOf(b))
}

// dividing returns the first wall at which two sets of positions are on opposite sides; nil if there is none.
func (w *walls) dividing(first, second []side) *wall {
	for _, y := range second {
		for _, x := range first {
			if x.wall == y.wall && x.which|y.which == bothSides {
				return &w.all[x.wall]
			}
		}
	}
	return nil
}

// Separates implements router.Walls.
func (w *walls) Separates(a, b jid.JID) bool { return w.between(a, b) != nil }

// Covers implements router.Walls.
func (w *walls) Covers(j jid.JID) bool { return len(w.sidesOf(j)) > 0 }

// Sides implements router.Walls.
func (w *walls) Sides(j jid.JID) string {
	var key []byte
	for _, s := range w.sidesOf(j) {
		key = append(binary.AppendUvarint(key, uint64(s.wall)), s.which)
	}
	return string(key)
}

// compiler serializes the updates of the snapshot.
type compiler struct {
	mu      sync.Mutex
	index   uint64        // of the control log, which the snapshot has at least
	changed chan struct{} // closed by the next update; nil if no caller waits
}

// next returns a channel that the next update closes.
func (c *compiler) next() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed
}

// refreshWalls brings the snapshot up to a log index. One compilation covers all changes of a record.
func (f *Feature) refreshWalls(index uint64) {
	f.compiled.mu.Lock()
	defer f.compiled.mu.Unlock()
	if index <= f.compiled.index {
		return
	}
	f.compiled.index = f.r.State().Index()
	var next router.Walls
	w := compile(f.r.State(), f.r.IsLocalDomain, f.mesh.HasDomain)
	if w != nil {
		next = w
	}
	f.r.SetWalls(next, changeBetween(f.walls(), w))
	if f.compiled.changed != nil {
		close(f.compiled.changed)
		f.compiled.changed = nil
	}
}

func (f *Feature) walls() *walls {
	w, _ := f.r.Walls().(*walls)
	return w
}

func (f *Feature) watchWalls(reg *router.Registry) {
	const always = ^uint64(0)
	f.refreshWalls(always)
	reg.OnReload(func() { f.refreshWalls(always) })
	for _, t := range []fsm.AnyTable{state.Walls, groups.WallMembers, groups.Sources, state.PeerWalls, state.PeerWallMembers, peers.PeerTable} {
		reg.Watch(t, func(ch fsm.Change) { f.refreshWalls(ch.Index) })
	}
	groupChanged := func(id string, index uint64) {
		if w := f.walls(); w != nil && w.groups[id] {
			f.refreshWalls(index)
		}
	}
	reg.Watch(groups.Groups, func(ch fsm.Change) { groupChanged(groups.Groups.KeyOf(ch), ch.Index) })
	reg.Watch(groups.Rosters, func(ch fsm.Change) { groupChanged(groups.Rosters.KeyOf(ch), ch.Index) }) // below groups.Since
	reg.Watch(duties.Duties, f.dutyChanged)
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	w := f.walls()
	if w == nil || len(w.problems) == 0 {
		return nil
	}
	const listed = 5
	var texts []string
	for i, p := range w.problems {
		if len(texts) < listed && !slices.ContainsFunc(w.problems[:i], func(earlier Problem) bool { return earlier.Problem == p.Problem }) {
			if p.Problem != textEmptySide.Text() { // that side may have wall groups, which not every reader of alarms may know
				p.Wall += ": " + p.Party
			}
			texts = append(texts, p.Wall+": "+p.Problem)
		}
	}
	return []health.Alarm{alarmWall.Alarm(textWall.Text(strings.Join(texts, "; ")))}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	count := 0
	if w := f.walls(); w != nil {
		count = len(w.all)
	}
	return []metric.Sample{
		metric.Gauge("muster_walls", "Ethical walls in force.", float64(count)),
	}
}
