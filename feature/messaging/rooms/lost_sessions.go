package rooms

import (
	"maps"
	"strings"
	"sync"
	"time"

	message "muster/feature/messaging/message/state"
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
	up      map[uint32]uint64  // incarnations of the nodes that were up at the scan
	down    map[string][]guest // by room: sessions whose node is down
	claimed map[string][]guest // by room: sessions that were resumed, or are being resumed, at a node that is up
}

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
		l.scan(r, up)
	}
	all := append([]guest(nil), l.down[room.String()]...)
	for _, g := range l.claimed[room.String()] {
		if unreported[g.JID] {
			all = append(all, g)
		}
	}
	return all
}

func (l *lostSessions) scan(r *router.Router, up map[uint32]uint64) {
	l.up, l.down, l.claimed = up, map[string][]guest{}, map[string][]guest{}
	message.EachRecorded(r.Messages(), func(s message.Session) {
		into, claims := l.down, s.Claims
		if up[s.Node] != 0 && up[s.Node] == s.Incarnation {
			if s.Claims == 0 {
				return
			}
			into, claims = l.claimed, s.Claims-1 // the seat is as of before the claim
		}
		status := sync.OnceValue(func() []byte { // as for a connected session; it counts if no copy of the room has survived
			if p, err := stanza.ParsePacket(s.Presence); err == nil {
				return p.Inner
			}
			return nil
		})
		for key, value := range s.Marks {
			if name, ok := strings.CutPrefix(key, router.ServiceAttr); ok {
				into[name] = append(into[name], guest{Session: s.ID, Node: s.Node, JID: s.User + "/" + s.Resource, Mark: value, Away: true,
					Claims: claims, Presence: status(), recorded: s.Time})
			}
		}
	})
	l.scanned = time.Now()
}
