package presencestore

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"muster/internal/jid"
)

// Store is the presence store of one node. It is safe for concurrent use.
type Store struct {
	db       database // nil: memory only
	self     uint32
	limit    int64
	resident atomic.Int64
	count    atomic.Int64
	seed     maphash.Seed
	shards   [shardCount]shard
	own      own
	origins  origins
	watchers []func(Change)
	schedule func(task func())
	absence  func() time.Duration // see ExtendRecent
	gate     sync.RWMutex         // read-locked during each database access, so that Close can wait for those in progress
	closed   bool                 // Close was called; guarded by the gate mutex

	waiting    func() bool                           // while it returns true, a failed node's resumable sessions stay online; see LingerWhile
	retiring   sync.Map                              // deletions scheduled by Retire, by session ID; removing or replacing an entry cancels its deletion
	graceEnded func(node uint32, after, upTo uint64) // see OnGraceEnd
	graceOver  sync.Map                              // for each failed node, the latest run (incarnation) whose sessions have run out of time to resume; see DropNode
}

// Options say how to open a store.
type Options struct {
	DB       *pebble.DB // the store owns the keys that begin with r, p or s; nil: memory only
	Self     uint32     // this node's ID
	Resident int64      // bytes of presence stanzas kept in memory, the rest is read from the database; 0: DefaultResident
}

// shard holds the rows of a subset of the users. The emit mutex is held across a change and its notification, so that
// OnChange callbacks see each user's changes in order. The mu mutex guards only the maps, so that the callbacks can
// read the store. Lock order: emit, own.mu, mu.
type shard struct {
	emit  sync.Mutex
	mu    sync.RWMutex
	users map[jid.JID][]*slot // each user's rows, in order of arrival
	gone  tombstones
}

// slot is the in-memory form of a presence row. Its Presence field is nil if the stanza is stored only in the database.
type slot struct {
	Row
	size int // size of the presence stanza, in bytes
}

// Open opens the store and removes this node's own presence rows, because their sessions ended with the previous
// process.
//
// Contacts may still see those sessions as online, because a node that restarts quickly is never declared down.
// Store.Recent therefore reports the sessions as recently gone offline.
func Open(o Options) (*Store, error) {
	if o.Resident == 0 {
		o.Resident = DefaultResident
	}
	s := &Store{self: o.Self, limit: o.Resident, seed: maphash.MakeSeed(), absence: func() time.Duration { return 0 }}
	if o.DB == nil {
		s.limit = math.MaxInt64
	} else {
		s.db = pebbleDatabase{o.DB}
	}

	for i := range s.shards {
		s.shards[i].users = map[jid.JID][]*slot{}
	}
	s.own.peers = map[uint32]*subscription{}
	s.origins.known = map[uint32]*origin{}
	if err := s.load(); err != nil {
		return nil, err
	}
	s.Clear()
	return s, nil
}

// Close stops using the database, which its owner may close afterwards. Later writes go to memory only.
func (s *Store) Close() {
	s.own.mu.Lock()
	clear(s.own.peers)
	s.own.mu.Unlock()
	s.gate.Lock()
	defer s.gate.Unlock()
	s.closed = true
}

// OnChange registers a callback for every presence change. Each user's changes are reported in order. The callback may
// read the store but must not write to it. Other changes are blocked while it runs. Call OnChange before the first
// write.
func (s *Store) OnChange(fn func(Change)) { s.watchers = append(s.watchers, fn) }

// Begin restarts the replication of this node's presence. The argument (incarnation) is the number that identifies the
// node's new run.
//
// A node can be declared down while it is still running. Its existing rows then carry the old number, and Begin gives
// them the new one. Afterwards, call Subscribe again for each peer.
// Rows that await deletion (Retire) are deleted instead, because their successors may have ended meanwhile.
func (s *Store) Begin(incarnation uint64) {
	for _, remove := range s.retiring.Range {
		(*remove.(*func()))()
	}
	s.own.mu.Lock()
	defer s.own.mu.Unlock()
	previous := s.own.inc
	s.own.restart(incarnation)
	s.eachShard(func(sh *shard) {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		for _, rows := range sh.users {
			for i, sl := range rows {
				if sl.Node == s.self && sl.Incarnation == previous {
					renewed := *sl
					s.own.seq++
					renewed.Incarnation, renewed.Version = incarnation, s.own.seq
					rows[i] = &renewed
				}
			}
		}
	})
}

// Clear removes all rows of this node.
func (s *Store) Clear() {
	s.eachShard(func(sh *shard) {
		s.removeIf(sh, s.self, func(*slot) bool { return true })
	})
}

// Rows returns the user's rows, best first: by priority, then the newest.
func (s *Store) Rows(user jid.JID) []Row {
	var out []Row
	for _, sl := range s.slots(user) {
		if r, ok := s.fill(sl); ok {
			out = append(out, r)
		}
	}
	slices.SortStableFunc(out, func(a, b Row) int {
		if a.Priority != b.Priority {
			return cmp.Compare(b.Priority, a.Priority)
		}
		return b.Since.Compare(a.Since)
	})
	return out
}

// RowsOf returns the user's rows whose resources begin with prefix, in no order.
func (s *Store) RowsOf(user jid.JID, prefix string) []Row {
	var out []Row
	for _, sl := range s.slots(user) {
		if strings.HasPrefix(sl.Resource, prefix) {
			if r, ok := s.fill(sl); ok {
				out = append(out, r)
			}
		}
	}
	return out
}

// Row returns the row of one resource.
func (s *Store) Row(user jid.JID, resource string) (Row, bool) {
	sh := s.shard(user)
	sh.mu.RLock()
	sl := visible(sh.users[user], resource)
	sh.mu.RUnlock()
	if sl == nil {
		return Row{}, false
	}
	return s.fill(sl)
}

// Heads returns the user's rows in no order, without their presence stanzas. It does not touch the database.
func (s *Store) Heads(user jid.JID) []Row {
	slots := s.slots(user)
	out := make([]Row, len(slots))
	for i, sl := range slots {
		out[i] = sl.Row
		out[i].Presence = nil
	}
	return out
}

// Online reports whether the store holds any presence for the user. It does not read the database.
func (s *Store) Online(user jid.JID) bool {
	sh := s.shard(user)
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	return len(sh.users[user]) > 0
}

// Each calls fn for every row that the given node wrote, until fn returns false. The rows omit the presence stanza.
func (s *Store) Each(node uint32, fn func(Row) bool) {
	for i := range s.shards {
		for _, sl := range s.shards[i].of(node) {
			r := sl.Row
			r.Presence = nil
			if !fn(r) {
				return
			}
		}
	}
}

// Count returns how many rows there are.
func (s *Store) Count() int { return int(s.count.Load()) }

// ResidentBytes returns how many bytes of presence stanzas are held in memory.
func (s *Store) ResidentBytes() int64 { return s.resident.Load() }

// ExtendRecent adds to RecentFor the time for which a client can be disconnected and still resume. At another node, such
// a client learns only from Recent what went offline meanwhile. Call ExtendRecent before the first write.
func (s *Store) ExtendRecent(absence func() time.Duration) { s.absence = absence }

// Recent returns the user's resources that went offline recently (see ExtendRecent) and are still offline.
func (s *Store) Recent(user jid.JID) []Gone {
	sh := s.shard(user)
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	var out []Gone
	for _, t := range sh.gone.byUser[user] {
		if time.Now().Before(t.until) && visible(sh.users[user], t.Resource) == nil {
			out = without(out, t.Resource)
			out = append(out, t)
		}
	}
	return out
}

func without(list []Gone, resource string) []Gone {
	for i := range list {
		if list[i].Resource == resource {
			return append(list[:i], list[i+1:]...)
		}
	}
	return list
}

func (s *Store) shard(user jid.JID) *shard {
	return &s.shards[maphash.String(s.seed, user.Local)%shardCount]
}

func (s *Store) eachShard(fn func(*shard)) {
	for i := range s.shards {
		fn(&s.shards[i])
	}
}

// slots returns a user's rows, one per resource. If two nodes have a row for the same resource, the later arrival wins.
func (s *Store) slots(user jid.JID) []*slot {
	sh := s.shard(user)
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	rows := sh.users[user]
	if len(rows) == 0 {
		return nil
	}
	if ofOneNode(rows) { // All rows come from one node, so no resource appears twice. Skip the duplicate check, which is slow for a thousand rows.
		return slices.Clone(rows)
	}
	out, seen := make([]*slot, 0, len(rows)), make(map[string]bool, len(rows))
	for _, sl := range slices.Backward(rows) {
		if !seen[sl.Resource] {
			seen[sl.Resource] = true
			out = append(out, sl)
		}
	}
	slices.Reverse(out)
	return out
}

func ofOneNode(rows []*slot) bool {
	for _, sl := range rows {
		if sl.Node != rows[0].Node {
			return false
		}
	}
	return true
}

// of returns the shard's rows that the given node wrote.
func (sh *shard) of(node uint32) []*slot {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	var out []*slot
	for _, rows := range sh.users {
		for _, sl := range rows {
			if sl.Node == node {
				out = append(out, sl)
			}
		}
	}
	return out
}

// visible returns the row that counts as a resource's current presence, or nil. Several nodes may have written a row
// for the same resource. The row that arrived last wins.
func visible(rows []*slot, resource string) *slot {
	for _, row := range slices.Backward(rows) {
		if row.Resource == resource {
			return row
		}
	}
	return nil
}

// fill returns the row with its presence stanza, reading the database if necessary; false if the row no longer exists.
func (s *Store) fill(sl *slot) (Row, bool) {
	if sl.Presence != nil || sl.size == 0 {
		return sl.Row, true
	}
	r, ok := s.read(sl)
	if !ok {
		return Row{}, false
	}
	return r, true
}
