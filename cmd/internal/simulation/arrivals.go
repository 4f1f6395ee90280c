package simulation

import (
	"slices"
	"strings"
	"time"
)

// arrivals is what a session remembers of the sequence in which it received stanzas.
type arrivals struct {
	chats   []*token
	bounces []*token
	gone    []string // full JIDs whose last presence was unavailable
	stays   []*stay
}

// stay lists the new messages that a session received between joining a room and leaving it.
type stay struct {
	occupancy *occupancy
	tokens    []*token
}

// checkArrival compares a stanza with the session's earlier ones, before the device handles it.
func (d *device) checkArrival(e *element) {
	t := d.w.tokenOf(e)
	_, repeated := d.session.received[t]
	switch {
	case e.Name == "presence":
		d.checkUnavailable(e.Attr("from"), e.Attr("type"))
	case t == nil:
	case e.Attr("type") == "error":
		d.checkBounce(t)
	case repeated: // see checkDelivery
	case t.room == "":
		d.checkChatOrder(t)
	case d.in(t.room):
		d.session.extendStay(t)
	}
}

// checkUnavailable checks that a contact's resource goes offline once. It does not cover resumed sessions: their new node
// cannot know which presence the client has, and sends it again.
func (d *device) checkUnavailable(from, kind string) {
	s := d.session
	switch {
	case s.resumed || from == bare(from) || strings.HasSuffix(bare(from), roomDomain):
	case kind == "":
		s.gone = filter(s.gone, func(jid string) bool { return jid != from })
	case kind != "unavailable":
	case d.w.peer != nil && slices.Contains(d.w.released, bare(from)): // peering.md: both clusters may withdraw it
	case slices.Contains(s.gone, from) && d.mayCrossClusters(from) && !d.w.calmFor(time.Minute):
		// peering.md: a cluster that returns, or the successor of a failed node, may withdraw the presence again.
	case slices.Contains(s.gone, from):
		d.w.violate("cache.unavailable", "%v received unavailable presence from %s twice in a row", d, from)
	default:
		s.gone = append(s.gone, from)
	}
}

// mayCrossClusters reports whether the session is at the peer, or a holder of the sender's JID has been there.
func (d *device) mayCrossClusters(from string) bool {
	return d.w.peer != nil && slices.Contains(d.w.peer.machines, d.session.nodes[0]) || slices.ContainsFunc(d.w.accounts, func(a *account) bool {
		return a.moved && slices.ContainsFunc(a.names, func(name string) bool { return userJID(name) == bare(from) })
	})
}

// checkBounce checks that a message bounces once. The error is transient, so a failover or fallback may repeat it (availability.md).
func (d *device) checkBounce(t *token) {
	if w := d.w; slices.Contains(d.session.bounces, t) {
		if w.observe(); !w.interrupted(t, d.session) && w.changed.Before(t.sent) && w.rehomed.Before(t.sent) {
			w.violate("loss.repeat", "%v received two errors for %v", d, t)
		}
	}
	d.session.bounces = append(d.session.bounces, t)
}

// checkChatOrder checks that the messages of one session arrive in the order in which it sent them (RFC 6120 section 10.1).
// That does not cover messages to different JIDs of a renamed account.
func (d *device) checkChatOrder(t *token) {
	for _, earlier := range d.session.chats {
		if earlier.session == t.session && earlier.number > t.number && (earlier.to == t.to || d.account == t.from) {
			d.w.violate("loss.live-order", "%v received %v before %v", d, earlier, t)
		}
	}
	d.session.chats = append(d.session.chats, t)
}

func (s *session) extendStay(t *token) {
	i := slices.IndexFunc(s.stays, func(st *stay) bool { return st.occupancy == s.rooms[t.room] })
	if i < 0 {
		i, s.stays = len(s.stays), append(s.stays, &stay{occupancy: s.rooms[t.room]})
	}
	s.stays[i].tokens = append(s.stays[i].tokens, t)
}

// checkRoomArrivals compares the room messages in an archive with what the sessions of its reader have received.
func (w *world) checkRoomArrivals(report reporter, reader *account, archive []*token) {
	for _, t := range filter(archive, func(t *token) bool { return t.room != "" && t.bounced }) {
		w.checkBounced(report, t, "archived")
	}
	for _, d := range filter(w.devices, func(d *device) bool { return d.account == reader && d.session != nil }) {
		for _, st := range d.session.stays {
			d.checkStay(report, st, archive)
		}
	}
}

// checkStay checks that an occupant received a room's messages in the order of its archive, and without gaps.
func (d *device) checkStay(report reporter, st *stay, archive []*token) {
	tokens := filter(st.tokens, func(t *token) bool { return slices.Contains(archive, t) })
	for i := 1; i < len(tokens); i++ {
		from, to := slices.Index(archive, tokens[i-1]), slices.Index(archive, tokens[i])
		if from > to {
			report("loss.room-order", "%v received %v before %v, unlike the archive", d, tokens[i-1], tokens[i])
			continue
		}
		for _, t := range archive[from:to] {
			if _, received := d.session.received[t]; !received && d.w.readable(d.account, t, t.room) {
				report("loss.room", "%v received the messages before and after %v, but not that one", d, t)
			}
		}
	}
}
