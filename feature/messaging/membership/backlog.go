package membership

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/membership/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// queue is a set in order of insertion. Its urgent part goes first, so that adding a large group delays nobody else.
type queue[T comparable] struct {
	mu           sync.Mutex
	urgent, bulk []T
	isBulk       map[T]bool // of the queued elements
}

func (q *queue[T]) add(bulk bool, all ...T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isBulk == nil {
		q.isBulk = map[T]bool{}
	}
	for _, x := range all {
		switch wasBulk, queued := q.isBulk[x]; {
		case bulk && !queued:
			q.bulk, q.isBulk[x] = append(q.bulk, x), true
		case !bulk && (!queued || wasBulk):
			q.urgent, q.isBulk[x] = append(q.urgent, x), false
		}
	}
}

// take removes at most n elements: urgent ones, or else others.
func (q *queue[T]) take(n int) (taken []T, bulk bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := &q.urgent
	if bulk = len(q.urgent) == 0; bulk {
		list = &q.bulk
	}
	n = min(n, len(*list))
	taken, *list = (*list)[:n:n], (*list)[n:]
	for _, x := range taken {
		delete(q.isBulk, x)
	}
	if len(q.urgent)+len(q.bulk) == 0 {
		q.urgent, q.bulk, q.isBulk = nil, nil, nil
	}
	return taken, bulk
}

func (q *queue[T]) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.urgent) + len(q.bulk)
}

// backlog is what the job has yet to compare. It is not persisted: a new one stands for everything.
type backlog struct {
	all          atomic.Bool
	rooms, users queue[string]
	walled       queue[string] // users whose position at an ethical wall has changed
	pairs        queue[pair]
	peers        sync.Map // peer ID → *queue[pair]

	// hadWalls is set by any change of walls. A room may lose an owner after the last wall, and before walled leads to it.
	hadWalls atomic.Bool

	// expected has the records that the job's step writes, until the next step begins. They need no second comparison:
	// any change since the first is still queued.
	expected atomic.Pointer[map[pair]state.Record]

	stalled map[uint32]time.Time // when the wait for a node last failed; only the job's step uses it
}

func newBacklog() *backlog {
	b := &backlog{stalled: map[uint32]time.Time{}}
	b.all.Store(true)
	return b
}

func (b *backlog) peer(id string) *queue[pair] {
	q, _ := b.peers.LoadOrStore(id, &queue[pair]{})
	return q.(*queue[pair])
}

func (b *backlog) empty() bool {
	return !b.all.Load() && b.rooms.len()+b.users.len()+b.walled.len()+b.pairs.len() == 0
}

// expect notes the updates that the job's step is about to write.
func (b *backlog) expect(updates []update) {
	records := make(map[pair]state.Record, len(updates))
	for _, u := range updates {
		records[u.pair] = u.Record
	}
	b.expected.Store(&records)
}

func (b *backlog) expects(p pair, ch fsm.Change) bool {
	records := b.expected.Load()
	if records == nil {
		return false
	}
	record, ok := (*records)[p]
	return ok && record == state.After(ch)
}

// addWallChange queues the users who have moved. A wall takes a bookmark only from a member whom it separates from an
// owner, and either of the two leads to the room.
func (b *backlog) addWallChange(change router.WallChange) {
	b.hadWalls.Store(true)
	if change.BetweenDomains {
		b.all.Store(true)
		return
	}

	for who := range change.Moved { // order: each by itself
		b.walled.add(true, who.String())
	}
}

// next returns the next pairs. It lists the pairs of users and rooms only as they are needed, which bounds the memory.
func (b *backlog) next(r fsm.Reader) (batch []pair, bulk bool) {
	if b.all.Swap(false) {
		b.rooms.add(true, slices.Collect(rooms.Rooms.Keys(r))...)
		b.rooms.add(true, state.Rooms(r)...)
	}
	walled, _ := b.walled.take(state.MaxChanges)
	for _, name := range walled {
		b.rooms.add(true, rooms.Guarded(r, name)...)
	}
	names, _ := b.users.take(state.MaxChanges)
	for _, name := range slices.Concat(names, walled) {
		for _, room := range slices.Concat(rooms.Listing(r, name), state.RoomsOf(r, name)) {
			b.pairs.add(true, pair{room, name})
		}
	}
	for range state.MaxChanges {
		names, bulk := b.rooms.take(1)
		if len(names) == 0 {
			break
		}
		for _, name := range slices.Concat(rooms.Candidates(r, jid.MustParse(names[0])), state.Users(r, names[0])) {
			b.pairs.add(true, pair{names[0], name})
		}
		if bulk && b.pairs.len() >= state.MaxChanges {
			break
		}
	}
	return b.pairs.take(state.MaxChanges)
}

// watch adds to the backlog whatever a change may have affected.
func (f *Feature) watch(reg *router.Registry) {
	note := func(add func(b *backlog)) {
		if b := f.backlog.Load(); b != nil {
			add(b)
			f.wake.Send()
		}
	}
	on := func(t fsm.AnyTable, add func(b *backlog, ch fsm.Change)) {
		reg.Watch(t, func(ch fsm.Change) { note(func(b *backlog) { add(b, ch) }) })
	}
	on(rooms.Affiliations, func(b *backlog, ch fsm.Change) {
		key := rooms.Affiliations.KeyOf(ch)
		b.pairs.add(false, pair{key.Room, key.JID})
		now := rooms.ChangedPerson(ch)
		isDomain := !strings.Contains(key.JID, "@")
		wallsCount := f.r.Walls() != nil || b.hadWalls.Load()
		ownerCounts := wallsCount && max(now.Affiliation, rooms.FormerAffiliation(ch)) == rooms.Owner
		if isDomain || ownerCounts {
			b.rooms.add(false, key.Room)
		}
	})
	on(rooms.Rooms, func(b *backlog, ch fsm.Change) {
		if rooms.ChangesAccess(ch) {
			b.rooms.add(false, rooms.Rooms.KeyOf(ch))
		}
	})
	on(rooms.MemberGroups, func(b *backlog, ch fsm.Change) { b.rooms.add(false, rooms.MemberGroups.KeyOf(ch).Room) })
	on(groups.Members, func(b *backlog, ch fsm.Change) {
		if _, name, changesRights := groups.DecodeMember(ch); changesRights {
			b.users.add(true, name)
		}
	})
	on(user.Table, func(b *backlog, ch fsm.Change) {
		if ch.Before == nil {
			b.users.add(true, user.Table.KeyOf(ch))
		}
	})
	on(user.MoveTable, func(b *backlog, ch fsm.Change) { b.users.add(true, user.MoveTable.KeyOf(ch)) })
	// A record may have been written on the basis of an older state, or have moved to another JID.
	reg.Watch(state.Records, func(ch fsm.Change) {
		key := state.Records.KeyOf(ch)
		p := pair{key.Room, key.User}
		if b := f.backlog.Load(); b != nil && !b.expects(p, ch) {
			note(func(b *backlog) { b.pairs.add(true, p) })
		}
	})
	on(config.SettingTable, func(b *backlog, ch fsm.Change) {
		if config.SettingTable.KeyOf(ch).Name == bookmarkMembers.Name() {
			b.all.Store(true)
		}
	})
	f.mesh.OnMoved(func(who jid.JID) { note(func(b *backlog) { b.users.add(true, who.String()) }) })
	reg.OnWalls(func(change router.WallChange) { note(func(b *backlog) { b.addWallChange(change) }) })
	reg.OnReload(func() { note(func(b *backlog) { b.all.Store(true) }) })
}
