package rooms

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// lostSessions finds the resumable sessions of a room that no node reports. It scans the session records once after a
// node has failed or started, and then reads only those that change.
type lostSessions struct {
	changed changedSessions

	mu     sync.Mutex
	up     map[uint32]uint64 // incarnations of the nodes that were up at the scan
	byID   map[uint64][]lostSeat
	byRoom map[string]map[uint64]*lostSeat
}

// lostSeat is a lost session's membership of one room.
type lostSeat struct {
	guest
	room    string
	claimed bool // it was resumed, or is being resumed, at a node that is up; otherwise its node is down
}

// changedSessions has its own lock, so that a scan does not delay the message log's watchers.
type changedSessions struct {
	mu  sync.Mutex
	ids map[uint64]bool // nil: unknown
}

// maxChangedSessions is where a scan becomes cheaper than reading each record.
const maxChangedSessions = 20_000

func (c *changedSessions) add(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ids) >= maxChangedSessions {
		c.ids = nil
	}
	if c.ids != nil {
		c.ids[id] = true
	}
}

func (c *changedSessions) swap(next map[uint64]bool) map[uint64]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids := c.ids
	c.ids = next
	return ids
}

func (l *lostSessions) watch(reg *router.Registry) {
	reg.Watch(message.Sessions, func(c fsm.Change) { l.changed.add(message.Sessions.KeyOf(c)) })
}

// in returns a room's sessions whose node is down, and those of the unreported JIDs that are being resumed:
// between its claim and its attachment, a session belongs to a live node that does not list it yet.
func (l *lostSessions) in(r *router.Router, room jid.JID, unreported map[string]bool) []guest {
	l.mu.Lock()
	defer l.mu.Unlock()
	up := map[uint32]uint64{}
	for _, n := range cluster.Nodes(r.State()) {
		if n.Up {
			up[n.ID] = n.Incarnation
		}
	}
	l.update(r.Messages(), up)

	var all []guest
	for _, seat := range l.byRoom[room.String()] {
		if !seat.claimed || unreported[seat.JID] {
			all = append(all, seat.guest)
		}
	}
	slices.SortFunc(all, func(a, b guest) int { return cmp.Compare(a.Session, b.Session) })
	return all
}

func (l *lostSessions) update(messages fsm.Reader, up map[uint32]uint64) {
	changed := l.changed.swap(map[uint64]bool{}) // first, so that a change during the reads is seen next time
	if changed == nil || !maps.Equal(up, l.up) {
		l.scan(messages, up)
		return
	}

	for id := range changed {
		l.remove(id)
		if s, recorded := message.SessionRecord(messages, id); recorded {
			l.add(s)
		}
	}
}

func (l *lostSessions) scan(messages fsm.Reader, up map[uint32]uint64) {
	l.up = up
	l.byID = map[uint64][]lostSeat{}
	l.byRoom = map[string]map[uint64]*lostSeat{}

	for row := range message.Sessions.Values(messages) {
		l.add(message.SessionOf(row))
	}
}

func (l *lostSessions) add(s message.Session) {
	seats := lostSeats(s, l.up)
	if len(seats) == 0 {
		return
	}

	l.byID[s.ID] = seats
	for i, seat := range seats {
		if l.byRoom[seat.room] == nil {
			l.byRoom[seat.room] = map[uint64]*lostSeat{}
		}
		l.byRoom[seat.room][s.ID] = &seats[i]
	}
}

func (l *lostSessions) remove(id uint64) {
	for _, seat := range l.byID[id] {
		delete(l.byRoom[seat.room], id)
		if len(l.byRoom[seat.room]) == 0 {
			delete(l.byRoom, seat.room)
		}
	}
	delete(l.byID, id)
}

// lostSeats returns a session's rooms, unless it is still on the node where it began.
func lostSeats(s message.Session, up map[uint32]uint64) (seats []lostSeat) {
	claims, nodeUp := s.Claims, up[s.Node] != 0 && up[s.Node] == s.Incarnation
	if nodeUp {
		if claims == 0 {
			return nil
		}
		claims-- // the seat is as of before the claim
	}

	status := sync.OnceValue(func() []byte { // as for a connected session; it counts if no copy of the room has survived
		if p, err := stanza.ParsePacket(s.Presence); err == nil {
			return p.Inner
		}
		return nil
	})
	for key, value := range s.Marks {
		if room, ok := strings.CutPrefix(key, router.ServiceAttr); ok {
			g := guest{Session: s.ID, Node: s.Node, JID: s.User + "/" + s.Resource, Mark: value, Away: true,
				Claims: claims, Presence: status(), recorded: s.Time}
			seats = append(seats, lostSeat{g, room, nodeUp})
		}
	}
	return seats
}
