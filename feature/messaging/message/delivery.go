package message

import (
	"iter"
	"strconv"

	"muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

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
	f.replayCopies(c)
	f.offer(c, mode)
}

// Pending implements router.MessageStore.
func (f *Feature) Pending(user jid.JID, after uint64) bool {
	queued := state.Queue(f.r.Messages(), user.String())
	return len(queued) > 0 && queued[len(queued)-1] > after
}

// A portion of a backlog: the next one follows when the client has confirmed some of it.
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
	for n := range due(c, mode) {
		if n > last {
			break
		}
		if n <= at.Offered() || at.DeliveredEarly(n) {
			continue
		}
		if n <= read && state.Archived(r, owner, n) { // XEP-0386 section 3.2
			reads = append(reads, n)
			continue
		}
		if more = given >= portion || size >= portionBytes; more {
			break
		}
		at.SetOffered(n)
		if m, ok := state.ByNumber(r, n); ok && !m.ForOtherAccount(c.State()) {
			if mode == backlogQueue {
				if revised == nil {
					revised = queueRevisions(c).Queue(r, owner)
				}
				revised.Apply(&m)
			}
			if p := packet(&m, c.User()); p != nil && forSession(c, p) && !hasCopy(c, p) && c.Accepts(p) {
				if mode == backlogQueue {
					p = delayed(p, &m, c.User().Domain)
				}
				c.Deliver(at, p)
				f.Delivered(p, []*router.Attached{at})
				given, size = given+1, size+p.Size()
			}
		}
	}
	if !more {
		at.SetOffered(last)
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

type queueRevisionsKey struct{}

// queueRevisions returns the index that the portions of a backlog share.
func queueRevisions(c *router.Ctx) *revision.Index {
	return router.Value(c.Actor, queueRevisionsKey{}, func() *revision.Index { return &revision.Index{} })
}

// due yields the messages that a session may not have been offered yet, in order. It reads the archive page by page,
// because the caller may skip any number of them.
func due(c *router.Ctx, mode string) iter.Seq[uint64] {
	at, r, owner := c.Session, c.Messages(), c.User().String()
	return func(yield func(uint64) bool) {
		after := max(numberMark(at, router.BaselineAttr), at.Offered())
		for _, n := range state.OwnQueue(c.State(), r, owner) {
			if (mode == backlogQueue || n <= after) && !yield(n) {
				return
			}
		}
		for more := mode != backlogQueue; more; {
			page := state.ReceivedSince(r, owner, after, portion)
			for _, after = range page {
				if !yield(after) {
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

// forSession reports whether a message is for the account, for this session, or for one that is not there.
func forSession(c *router.Ctx, p *stanza.Packet) bool {
	return p.To.Resource == "" || p.To.Resource == c.Session.JID.Resource || c.Addressee(p.To) == nil
}
