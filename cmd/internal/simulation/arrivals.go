package simulation

import (
	"slices"
	"time"
)

// arrivals is what a session remembers of the sequence in which it received stanzas.
type arrivals struct {
	sequence  []*token  // all messages and copies, each at its first arrival
	transient []*token  // the copies of messages that were not stored when they were sent
	copies    bool      // the server has enabled carbons
	listening time.Time // since when it must get each message of its account; zero: not yet
	chats     []*token
	bounces   []bounce
	stays     []*stay
}

type bounce struct {
	token *token
	at    time.Time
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

// checkBounce checks that a message bounces once. The error is repeated like a message, and also if it is in flight
// while the user's home moves (availability.md).
func (d *device) checkBounce(t *token) {
	w, s := d.w, d.session
	earlier := filter(s.bounces, func(b bounce) bool { return b.token == t })
	s.bounces = append(s.bounces, bounce{t, time.Now()})
	if len(earlier) == 0 {
		return
	}

	w.observe()
	last := earlier[len(earlier)-1].at
	moved := time.Since(last) < commitWindow && (w.rehomed.After(t.sent) || w.troubles.since(last))
	if moved || s.outageSince(last) {
		w.count("excused: error repeated after a failover")
		return
	}
	if len(earlier) == 1 && t.sentAfterLogin && w.recipientRenamed(t) {
		w.count("excused: an error for each of two transmissions")
		return
	}
	w.violate("loss.repeat", "%v received two errors for %v", d, t)
}

// recipientRenamed reports whether an account has given up the name of a chat's recipient since the chat was sent.
func (w *world) recipientRenamed(t *token) bool {
	since, now := w.versions[t.first:], w.versions[len(w.versions)-1]
	return slices.ContainsFunc(w.accounts, func(a *account) bool {
		hadName := since.any(func(f facts) bool { return f.name(a) == t.to })
		return hadName && now.name(a) != "" && now.name(a) != t.to
	})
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
