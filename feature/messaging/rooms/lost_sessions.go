package rooms

import (
	"hash/maphash"
	"maps"
	"strings"
	"sync"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// lostSessions finds the resumable sessions of a room that no node reports. Many rooms ask at the same
// time after a failover, so one scan of the message log serves them all.
type lostSessions struct {
	mu      sync.Mutex
	scanned time.Time
	up      map[uint32]uint64     // incarnations of the nodes that were up at the scan
	down    map[string][]*guest   // by room: sessions whose node is down
	claimed map[string][]*guest   // by room: sessions that were resumed, or are being resumed, at a node that is up
	records map[uint64][]lostSeat // by the hash of a session's record, so that a scan decodes only what has changed
}

// lostSeat is a lost session's membership of one room.
type lostSeat struct {
	guest
	room    string
	claimed bool
}

var recordSeed = maphash.MakeSeed()

// lostFor is how long a scan is valid while no node fails or starts.
const lostFor = 2 * time.Second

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
	if time.Since(l.scanned) > lostFor || !maps.Equal(up, l.up) {
		l.scan(r.Messages(), up)
	}

	var all []guest
	for _, g := range l.down[room.String()] {
		all = append(all, *g)
	}
	for _, g := range l.claimed[room.String()] {
		if unreported[g.JID] {
			all = append(all, *g)
		}
	}
	return all
}

func (l *lostSessions) scan(messages fsm.Reader, up map[uint32]uint64) {
	known := l.records
	if !maps.Equal(up, l.up) {
		known = nil
	}
	l.up, l.down, l.claimed = up, map[string][]*guest{}, map[string][]*guest{}
	l.records = make(map[uint64][]lostSeat, len(l.records))

	messages.Scan(message.Sessions, nil, nil, func(_, record []byte) bool {
		sum := maphash.Bytes(recordSeed, record)
		seats, unchanged := known[sum]
		if !unchanged {
			seats = lostSeats(message.DecodeSession(record), up)
		}
		l.records[sum] = seats

		for i := range seats {
			seat, into := &seats[i], l.down
			if seat.claimed {
				into = l.claimed
			}
			into[seat.room] = append(into[seat.room], &seat.guest)
		}
		return true
	})
	l.scanned = time.Now()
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
