package message

import (
	"iter"
	"math"
	"slices"
	"strconv"
	"time"

	"muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// This file gives a session the stored messages that it lacks: after a login, after a resumption or a change of its home
// node, and when another session has ended without them. One function, give, decides on each.

const (
	backlog        = router.BacklogAttr // its values:
	backlogQueue   = "inbox"            // the offline queue
	backlogAll     = "all"              // all that came
	handledOffline = "offline-handled"  // mark of a session whose client looks at what waits by itself (XEP-0013)
)

// Ready implements router.MessageStore: it offers what waits (XEP-0160 section 2), also where another client was offered it and has not
// confirmed it: that one may have lost its connection and nobody knows yet.
func (f *Feature) Ready(c *router.Ctx) {
	if handled(c) {
		c.Session.SetOffered(state.Last(c.Messages()))
		return
	}
	f.offer(c, backlogQueue)
}

// handled reports whether one of the user's clients looks at what waits by itself.
func handled(c *router.Ctx) bool {
	for _, at := range c.Sessions() {
		if at.Attr(handledOffline) != "" {
			return true
		}
	}
	return false
}

// Missed implements router.MessageStore: it offers what came while the session had no home, or goes on with a backlog.
func (f *Feature) Missed(c *router.Ctx) {
	mode := c.Session.Attr(backlog)
	if mode == "" {
		mode = backlogAll
	}
	skipOldCopies(c)
	f.offer(c, mode)
}

// Addressed implements router.MessageStore.
func (f *Feature) Addressed(c *router.Ctx) {
	r, after := c.Messages(), uint64(math.MaxUint64)
	for _, at := range c.Sessions() {
		if !at.Eligible() {
			after = min(after, position(at))
		}
	}

	for _, n := range state.OwnQueue(c.State(), r, c.User().String()) {
		if n <= after {
			continue
		}
		m, ok := state.ByNumber(r, n)
		if !ok {
			continue
		}
		p := packet(&m, c.User())
		if p == nil {
			continue
		}

		at := c.Addressee(p.To)
		if at == nil || at.Eligible() || n <= position(at) || at.PassedEarly(n) || outOfTurn(c, &m, p.To) || !c.Accepts(p) {
			continue
		}
		if c.RecordEarly(at, n) {
			c.Deliver(at, p.IfLate(c.User().Domain, m.Time))
			f.Delivered(p, []*router.Attached{at})
		}
	}
}

// position returns the last message that precedes a session's login, or that the session has passed.
func position(at *router.Attached) uint64 {
	return max(numberMark(at, router.BaselineAttr), at.Offered())
}

// maxReplayed is among how many of the newest archived messages a session gets its missing copies.
const maxReplayed = 1000

func skipOldCopies(c *router.Ctx) {
	at, count := c.Session, 0
	if !c.WantsCopies(at) {
		return
	}

	state.EachNewest(c.Messages(), c.User().String(), at.Followed(), func(n uint64, _ state.Direction) bool {
		if count++; count > maxReplayed {
			at.SetFollowed(n)
			c.BeginCopies(at)
		}
		return count <= maxReplayed
	})
}

// Reroute implements router.MessageStore.
func (f *Feature) Reroute(c *router.Ctx, resource string, number uint64) {
	r := c.Messages()
	for _, n := range state.Queue(r, c.User().String()) {
		if number != 0 && n != number {
			continue
		}
		m, ok := state.ByNumber(r, n)
		if !ok || m.ForOtherAccount(c.State()) {
			continue
		}
		p := packet(&m, c.User())
		if p == nil || p.To.Resource != resource {
			continue
		}

		for _, at := range c.Sessions() {
			passed := at.Eligible() && n <= at.Offered() // otherwise it gets the message in its turn
			if passed && at.JID.Resource != resource {   // an earlier home node has sent it to its addressee
				f.give(c, at, p.IfLate(c.User().Domain, m.Time))
			}
		}
	}
}

// Archived implements router.MessageStore.
func (f *Feature) Archived(user jid.JID, number uint64) bool {
	return state.Archived(f.r.Messages(), user.String(), number)
}

// StoredAt implements router.MessageStore.
func (f *Feature) StoredAt(number uint64) (time.Time, bool) {
	m, ok := state.ByNumber(f.r.Messages(), number)
	return m.Time, ok
}

// Queue implements router.MessageStore.
func (f *Feature) Queue(user jid.JID) []uint64 { return state.Queue(f.r.Messages(), user.String()) }

// A portion of a backlog: the next one follows when the client has confirmed some of it. Copies do not count, because a
// client need not confirm them.
const (
	portion      = 200       // messages
	portionBytes = 512 << 10 // of their stanzas
)

// offer gives the session the next portion of what it was not offered yet.
func (f *Feature) offer(c *router.Ctx, mode string) {
	at, r, owner := c.Session, c.Messages(), c.User().String()
	last, read := state.Last(r), numberMark(at, router.ArchiveAttr)
	var reads []uint64
	var revised *revision.View
	given, size, more := 0, 0, false
	for n, sent := range due(c, mode, last) {
		original := !sent && n > at.Offered() && !at.DeliveredEarly(n)
		copied := n > at.Followed() && c.WantsCopies(at)
		if !original && !copied {
			continue
		}
		if original && n <= read && state.Archived(r, owner, n) { // XEP-0386 section 3.2
			reads = append(reads, n)
			continue
		}
		if more = given >= portion || size >= portionBytes; more {
			break
		}

		at.SetOffered(n)
		m, ok := state.ByNumber(r, n)
		if ok && !m.ForOtherAccount(c.State()) {
			if mode == backlogQueue && !sent {
				if revised == nil {
					revised = queueRevisions(c).Queue(r, owner)
				}
				revised.Apply(&m)
			}
			if bytes := f.offerOne(c, &m, original, copied, mode); bytes > 0 {
				given, size = given+1, size+bytes
			}
		}
		at.SetFollowed(n)
	}

	if !more {
		at.SetOffered(last)
		at.SetFollowed(last)
		mode = ""
		if revised != nil {
			*queueRevisions(c) = revision.Index{}
		}
	}
	if len(reads) > 0 {
		f.leaveToArchive(c.User(), reads)
	}
	_ = c.SetAttr(at, backlog, mode) // a few bytes: there is room
}

// offerOne gives c's session a message in one of the forms that it may lack. It returns the size of an original.
func (f *Feature) offerOne(c *router.Ctx, m *state.Message, original, copied bool, mode string) (size int) {
	at, domain := c.Session, c.User().Domain
	p := packet(m, c.User())
	switch {
	case p == nil:
	case m.To != c.User().String():
		if f.copiesSent(m, p) {
			c.Copy(at, p, true, m.Time)
		}
	case !forSession(c, p) && (copied || !inherits(c, p, mode)):
		if copied && f.r.Accepts(c.User(), p).Passes() {
			c.Copy(at, p, false, m.Time)
		}
	case !original, passedBy(c, p):
	case mode == backlogQueue:
		return f.give(c, at, p.Delayed(domain, m.Time))
	default:
		return f.give(c, at, p.IfLate(domain, m.Time))
	}
	return 0
}

// inherits reports whether a session with carbons gets a message that another has not confirmed, with its offline
// messages. Otherwise it would get that message when the other session ends, after later ones (RFC 6120 section 10.1).
// The message then leaves the queue, so the archive must have it for a resumption of its addressee.
func inherits(c *router.Ctx, p *stanza.Packet, mode string) bool {
	return mode == backlogQueue && c.WouldCopy(c.Session, p) && state.Archived(c.Messages(), c.User().String(), p.Number)
}

// passedBy reports whether a message to another resource precedes what c's session has, and a client has confirmed it.
func passedBy(c *router.Ctx, p *stanza.Packet) bool {
	at := c.Session
	toOther := p.To.Resource != "" && p.To.Resource != at.JID.Resource
	return toOther && p.Number <= at.Followed() && !slices.Contains(state.Queue(c.Messages(), c.User().String()), p.Number)
}

// give sends a session an original unless it has the message in any form. It returns the size, or else 0.
func (f *Feature) give(c *router.Ctx, at *router.Attached, p *stanza.Packet) (size int) {
	if c.Has(at, p) || !c.Accepts(p) {
		return 0
	}

	c.Deliver(at, p)
	f.Delivered(p, []*router.Attached{at})
	return p.Size()
}

type queueRevisionsKey struct{}

// queueRevisions returns the index that the portions of a backlog share.
func queueRevisions(c *router.Ctx) *revision.Index {
	return router.Value(c.Actor, queueRevisionsKey{}, func() *revision.Index { return &revision.Index{} })
}

// due yields the messages up to last that a session may lack, in order, and whether its user sent them: first the older
// ones that are still in the offline queue, and then all. It reads the archive page by page, because the caller may skip
// any number of them.
func due(c *router.Ctx, mode string, last uint64) iter.Seq2[uint64, bool] {
	at, r, owner := c.Session, c.Messages(), c.User().String()
	after := position(at)
	if mode == backlogQueue {
		after = max(after, at.Followed())
	}

	return func(yield func(uint64, bool) bool) {
		queue := state.OwnQueue(c.State(), r, owner)
		older, _ := slices.BinarySearch(queue, min(after, last)+1)
		for _, n := range queue[:older] {
			if !yield(n, false) {
				return
			}
		}

		for more := after < last; more; {
			page := state.Since(r, owner, after, portion, c.WantsCopies(at))
			for _, e := range page {
				if after = e.Number; after > last || !yield(after, e.Sent) {
					return
				}
			}
			more = len(page) == portion
		}
	}
}

// numberMark returns the number that a mark of the session holds; 0 for none.
func numberMark(at *router.Attached, key string) uint64 {
	n, _ := strconv.ParseUint(at.Attr(key), 16, 64)
	return n
}

// forSession reports whether a message is for the account, for c's session, or for one that is not there.
func forSession(c *router.Ctx, p *stanza.Packet) bool {
	return p.To.Resource == "" || p.To.Resource == c.Session.JID.Resource || c.Addressee(p.To) == nil
}
