// Package membership keeps users' bookmarks (XEP-0402) in step with their memberships in persistent MUC rooms: a new
// member gets a bookmark once, and a former member whom the room no longer admits loses it.
//
// One job compares the memberships of this cluster's rooms with the records of package state, and writes the
// differences. Table changes tell it where to look, and it compares everything when it starts. No code that changes a
// membership has to know about bookmarks, and a crash, a restore or an upgrade needs no special case.
//
// Invariants: a bookmark that the user has deleted returns only with a new membership; a membership that a federated
// or blocked user has granted yields no bookmark; a peer cluster that is down delays only its own users.
//
// Scenario tests are in cmd/internal/scenarios/membership_test.go.
package membership

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/identity/peers"
	"muster/feature/messaging/membership/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
	"muster/router/stanza"
)

var bookmarkMembers = config.Bool("rooms.member_bookmarks", true, config.Cluster,
	"Give each member of a persistent MUC room a bookmark, so that all clients join the room. Enabling it includes existing members. Group chats always get one.")

// bulkPause separates the steps of a large comparison, so that it leaves the CPU and the control log to other work.
const bulkPause = 10 * time.Millisecond

// Rooms is what the feature needs of the MUC service.
type Rooms interface {
	// Serves reports whether a JID is in a MUC domain of this cluster.
	Serves(room jid.JID) bool
	// IsFederated reports whether a JID belongs neither to this cluster, nor to a peer or a component.
	IsFederated(who jid.JID) bool
}

// Legacy converts bookmarks that are still in private XML storage.
type Legacy interface {
	// Convert returns the entries to write in turn before the user's first PEP bookmark; nil if there are none.
	Convert(r fsm.Reader, owner jid.JID) []*log.Entry
}

// Routes maps JIDs to peer clusters.
type Routes interface {
	// PeerID returns the ID of the peer that a JID is routed to, or "".
	PeerID(j jid.JID) string
	// MapJID with outward returns the JID by which peers know a room of this cluster.
	MapJID(text string, outward bool) string
}

// Feature gives members their bookmarks.
type Feature struct {
	rooms  Rooms
	legacy Legacy
	mesh   peers.Mesh
	routes Routes

	r       *router.Router
	backlog atomic.Pointer[backlog] // nil unless the job runs on this node

	wake, wakePeers jobs.Signal
}

// New returns the feature.
func New(rooms Rooms, legacy Legacy, mesh peers.Mesh, routes Routes) *Feature {
	return &Feature{rooms: rooms, legacy: legacy, mesh: mesh, routes: routes, wake: jobs.NewSignal(), wakePeers: jobs.NewSignal()}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.watch(reg)
	reg.OnCallNode(methodApplied, f.serveApplied)
	methodUpdate.Handle(f.mesh, f.serveUpdate)
	reg.Schedule(router.Job{Name: "room-bookmarks", Wake: f.wake, Tables: []fsm.AnyTable{cluster.InfoTable}, Begin: f.begin, Step: f.step})
	reg.Schedule(f.mesh.PerPeer(router.Job{Name: "room-bookmarks/peers", Wake: f.wakePeers}, f.peerJob))
	return nil
}

func (f *Feature) begin() (end func()) {
	b := newBacklog()
	f.backlog.Store(b)
	return func() { f.backlog.CompareAndSwap(b, nil) }
}

// step compares one batch. It applies the differences of local users, and queues those of peers' users.
func (f *Feature) step(ctx context.Context) (more bool, err error) {
	b := f.backlog.Load()
	b.expect(nil)
	batch, bulk := b.next(f.r.State())
	var local []update
	for _, u := range f.dueUpdates(ctx, b, batch) {
		if u.peer == "" {
			local = append(local, u)
			continue
		}
		b.peer(u.peer).add(bulk, u.pair)
		f.wakePeers.Send()
	}
	b.expect(local)
	if err := f.apply(ctx, local, false); err != nil {
		b.pairs.add(true, batch...)
		return false, err
	}
	if more = !b.empty(); more && bulk {
		err = pause.For(ctx, bulkPause)
	}
	return more, err
}

// apply writes updates for users of this cluster. remote: the rooms are a peer's.
func (f *Feature) apply(ctx context.Context, updates []update, remote bool) error {
	changes := make([]state.Change, len(updates))
	for i, u := range updates {
		changes[i] = state.Change{Room: u.Room, User: u.User, Record: u.Record}
		if changes[i].Remote = remote; u.Status != state.Member || u.Federated || f.blocks(u) {
			continue
		}
		converted, err := f.convertLegacy(ctx, u.User)
		if err != nil {
			return err
		}
		if converted {
			changes[i].Bookmark = u.bookmark()
		}
	}
	return f.write(ctx, changes)
}

// convertLegacy returns false if the user has bookmarks in private XML storage that do not fit into PEP.
func (f *Feature) convertLegacy(ctx context.Context, name string) (bool, error) {
	for _, e := range f.legacy.Convert(f.r.State(), jid.MustParse(name)) {
		results, err := f.r.Proposer().Propose(ctx, e)
		if err != nil {
			return false, err
		}
		if results[0].Err != nil {
			f.refused(name)
			return false, nil
		}
	}
	return true, nil
}

func (f *Feature) write(ctx context.Context, changes []state.Change) error {
	if len(changes) == 0 {
		return nil
	}
	results, err := f.r.Proposer().Propose(ctx, state.UpdateEntry(changes...))
	if err != nil {
		return err
	}
	for _, name := range state.Refused(results[0].Value) {
		f.refused(name)
	}
	return results[0].Err
}

func (f *Feature) refused(name string) {
	f.r.Logger().Warn("room_bookmark_not_added", "user", name, "reason", "the user's PEP data is at its limit (pubsub.max_items, pubsub.max_account_bytes)")
}

// blocks reports whether a blocklist, a privacy list or an ethical wall stops messages from the room or the inviter to the user.
func (f *Feature) blocks(u update) bool {
	rules := reach.Load(f.r.State(), jid.MustParse(u.User))
	stops := func(name string) bool {
		from, err := jid.Parse(name)
		return err == nil && rules.Check(f.r, 0, from, blocking.Message) != router.NoBarrier
	}
	return stops(u.Room) || stops(u.Inviter)
}

// bookmark returns the item for a new member. Its extension tells the conversation list that messages from before the bookmark may be unread.
func (u update) bookmark() []byte {
	b := stanza.NewBuilder("").Open("conference", pubsub.BookmarksNode, "name", u.Name, "autojoin", strconv.FormatBool(u.Autojoin))
	return b.Raw([]byte(pubsub.AddedExtensions)).Bytes()
}

// settled reports whether a user has an account here that is not being moved, so that a bookmark cannot get lost.
func (f *Feature) settled(name string) bool {
	return user.Exists(f.r.State(), name) && !user.Moving(f.r.State(), name)
}
