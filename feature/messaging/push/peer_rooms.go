package push

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"muster/feature/messaging/mention"
	"muster/feature/messaging/push/web"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// Only a room's cluster knows the members, and only a user's cluster knows the push registrations. The room's node
// therefore reports each message to the peers that have members, and they apply their own settings. Reports
// are not persisted: the next message makes up for a lost one.

const (
	reportTimeout = 10 * time.Second
	maxReport     = 256 << 10 // bytes after which a call takes no further message
	maxBacklog    = 8 << 20   // bytes queued for one peer; further messages are not reported
)

// Reports go to a peer, and from there to each of its nodes. They are passed on as encoded, so that the fields of a later
// release reach the nodes that know them.
const (
	methodRooms rpc.Peer[[]byte, rpc.None] = "push.rooms"
	callRooms   rpc.Node[[]byte, rpc.None] = "push.rooms"
)

// Peers is the link to peer clusters.
type Peers interface {
	rpc.PeerLink
	// PeerID returns the peer that a JID is routed to; "" if there is none.
	PeerID(j jid.JID) string
	// MapStanza replaces this cluster's service domains by their aliases if outward is set.
	MapStanza(p *stanza.Packet, outward bool) *stanza.Packet
	// Go runs fn on a goroutine that the router's stop cancels and waits for.
	Go(fn func(ctx context.Context))
}

// UsePeers connects the feature to peer clusters. Call it before Setup.
func (f *Feature) UsePeers(p Peers) *Feature {
	f.peers = p
	return f
}

// report is a room message, for the members on one peer.
type report struct {
	roomMessage
	XML     []byte
	Members map[string]string // bare JID → reserved nickname
}

// size estimates the bytes of memory that a report takes.
func (r report) size() int { return 2*len(r.XML) + 100*len(r.Members) }

// backlogs has the encoded reports that await a call, by peer ID. Each entry has a goroutine.
type backlogs struct {
	mu  sync.Mutex
	all map[string]*backlog
}

type backlog struct {
	reports []json.RawMessage
	bytes   int
}

func (f *Feature) setupPeers(reg *router.Registry) {
	f.backlogs.all = map[string]*backlog{}
	methodRooms.Handle(f.peers, f.takeReports)
	reg.OnCallNode(callRooms, f.notifyReported)
}

// reportToPeers queues a message of a room on this node for the clusters of its members.
func (f *Feature) reportToPeers(m roomMessage, members web.Members) {
	if node, ok := f.r.ServiceHome(m.p.From.Bare()); !ok || node != f.r.Node() {
		return
	}
	byPeer := map[string]map[string]string{}
	for who, nick := range members {
		if id := f.peers.PeerID(who); id != "" && f.mayNotify(m, who) {
			if byPeer[id] == nil {
				byPeer[id] = map[string]string{}
			}
			byPeer[id][who.String()] = nick
		}
	}
	for id, theirs := range byPeer {
		body, _ := json.Marshal(report{m, f.peers.MapStanza(m.p, true).AppendTo(nil), theirs}) // these types always encode
		if first, queued := f.backlogs.add(id, body); first {
			f.peers.Go(func(ctx context.Context) { f.sendReports(ctx, id) })
		} else if !queued {
			f.refused.Add(1)
		}
	}
}

func (b *backlogs) add(peerID string, body []byte) (first, queued bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if first = b.all[peerID] == nil; first {
		b.all[peerID] = &backlog{}
	}
	q := b.all[peerID]
	if queued = q.bytes < maxBacklog; queued {
		q.reports, q.bytes = append(q.reports, body), q.bytes+len(body)
	}
	return first, queued
}

// take returns the reports for the next call. Without any, it deletes the backlog.
func (b *backlogs) take(peerID string) (batch []json.RawMessage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.all[peerID]
	for before := q.bytes; len(q.reports) > 0 && before-q.bytes < maxReport; q.reports = q.reports[1:] {
		batch, q.bytes = append(batch, q.reports[0]), q.bytes-len(q.reports[0])
	}
	if batch == nil {
		delete(b.all, peerID)
	}
	return batch
}

func (f *Feature) sendReports(ctx context.Context, peerID string) {
	for batch := f.backlogs.take(peerID); batch != nil; batch = f.backlogs.take(peerID) {
		body, _ := json.Marshal(batch) // valid JSON already
		call, cancel := context.WithTimeout(ctx, reportTimeout)
		_, err := methodRooms.Call(call, f.peers, peerID, body)
		cancel()
		if err != nil {
			f.refused.Add(uint64(len(batch)))
		}
	}
}

func decodeReports(body []byte) (all []report, err error) {
	err = json.Unmarshal(body, &all)
	for i := 0; i < len(all) && err == nil; i++ {
		all[i].p, err = stanza.ParsePacket(all[i].XML)
	}
	if err != nil {
		return nil, &fault.Error{Code: fault.BadRequest, Op: string(methodRooms), Text: "malformed room messages", Err: err}
	}
	return all, nil
}

// takeReports passes a peer's reports about its own rooms to all nodes.
func (f *Feature) takeReports(ctx context.Context, peerID string, body []byte) (none rpc.None, _ error) {
	all, err := decodeReports(body)
	if err != nil {
		return none, err
	}
	for _, r := range all {
		if !f.r.IsPeerService(r.p.From) || f.peers.PeerID(r.p.From) != peerID {
			return none, fault.New(fault.Forbidden, string(methodRooms), r.p.From.String(), "a peer cluster's push notification request was refused: the room does not belong to the sending cluster")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	f.r.CallNodes(ctx, callRooms, body)
	return none, nil
}

func (f *Feature) notifyReported(body []byte) rpc.None {
	all, _ := decodeReports(body) // takeReports has validated it
	for _, r := range all {
		r.time, r.mentions = time.Now(), mention.Parse(r.p, nil)
		f.reports.add(r)
		f.notifyOf(r)
	}
	return rpc.None{}
}

func (f *Feature) notifyOf(r report) {
	members := web.Members{}
	for name, nick := range r.Members {
		if who, err := jid.Parse(name); err == nil {
			members[who] = nick
			f.notifyMember(r.roomMessage, member{who, nick})
		}
	}
	f.browsers.RoomMessage(r.forBrowsers(r.forAbsent(), members))
}

// missedOnDelivery reports whether a session is in a peer's room and heard skips a message that concerns its user,
// because this cluster knows neither the room's configuration nor its reserved nicknames, or because it is a replay.
func (f *Feature) missedOnDelivery(c *router.Ctx, at *router.Attached, m roomMessage) bool {
	m.MembersOnly = false
	nick := remoteNick(at, m.p.From)
	return nick != "" && f.r.IsPeerService(m.p.From) && (m.replayed || !f.concerns(m, member{jid: c.User()}, nick))
}
