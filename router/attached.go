package router

import (
	"sync/atomic"
	"time"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/hot"
	"muster/router/order"
	"muster/router/session"
	"muster/router/stanza"
)

// Attached is a session as its user's actor sees it. Only code in the actor may use it.
type Attached struct {
	JID       jid.JID        // full
	Node      uint32         // that holds the connection
	ID        uint64         // the session's number
	Presence  *stanza.Packet // last published; nil: not available
	Priority  int8           // of Presence
	Transport string         // "c2s"
	Remote    string         // the client's network address

	actor       *Actor
	number      uint64   // in order of becoming able to get messages to all
	session     *Session // on this node, else nil
	incarnation uint64   // of Node
	ctx         Ctx
	generation  uint32 // of the attach request
	legacy      bool   // its node knows no frame.Update
	out         outbox
	reattached  bool
	tracksView  bool
	syncing     bool   // the features are sending the presence snapshot
	claims      uint64 // how often it was resumed at another node; its input is numbered as of the last time
	began       time.Time
	gone        bool // ended, replaced or moved
	marks       session.Marks
	data        map[any]any

	held       int              // proposals and other work that the input waits for
	pending    []event          // input that waits
	current    uint64           // number of the input that is being handled; 0: none
	input      *stanza.Packet   // that input
	behind     int              // messages before it that go into the log with it
	alone      bool             // nothing may follow it in the same record
	early      bool             // it was taken up too early: it is no message that goes into the log
	done       uint64           // number of the last input that is finished
	credited   uint64           // told to the session
	lasting    uint64           // number of the last input that is a kept message
	sent       uint64           // number of the last input that another home may have begun to handle
	ordinal    int              // proposals made during the present input
	missed     []*stanza.Packet // what the client did not get, until the session has ended
	aside      []*stanza.Packet // stanzas held back from the session's node: the session ends, or the link is congested
	replaced   bool             // its client has another connection now, and sends there again what was not finished here
	detached   bool             // it moves to another home, which handles the input that is not finished
	handedOn   atomic.Bool      // replaced or detached, for work outside the actor
	over       bool             // its node's incarnation is over
	ending     bool             // its end has arrived; input before it may still wait
	published  uint64           // presence changes so far
	publishing bool             // the session's node has not confirmed the last one: the input is held
	row        hot.Position     // of the last one that it confirmed
	stored     uint64           // number of the last message of this session that was kept
	live       map[uint32]bool  // nodes that were sent stanzas over links since the last kept message
	offered    uint64           // up to which kept messages were offered to it
	resendFrom uint64           // first persisted message that the link refused; 0: none
	given      map[uint64]bool  // kept messages that it got although it was not ready
	single     singles          // kept messages to one resource that it got
	refusals   session.Refusals // of its messages, that its client is not known to have

	copies         *Copies // from the attach request; nil: unknown
	copiesReplayed bool
}

// Available reports whether the session has published presence.
func (at *Attached) Available() bool { return at.Presence != nil }

// Reattached reports whether the session came here because its home moved: its client knows nothing of it.
func (at *Attached) Reattached() bool { return at.reattached }

// Repeated reports whether an earlier home may have begun to handle the present input.
func (at *Attached) Repeated() bool { return at.current != 0 && at.current <= at.sent }

// Claims returns how often the session was resumed at another node.
func (at *Attached) Claims() uint64 { return at.claims }

// Began returns when the session was bound, or earlier.
func (at *Attached) Began() time.Time { return at.began }

// passingMark is set on a session whose resource was made for it alone.
const passingMark = "passing"

// Passing reports whether the session's resource was made for it alone: its client has another one at its next login.
func (at *Attached) Passing() bool { return at.Mark(passingMark) != "" }

// wantedMark is set on a session whose resource was in use; it holds the one that its client asked for.
const wantedMark = "wanted"

// Wanted returns the resource that the session's client asked for and did not get, since it was in use; "" if it got it.
func (at *Attached) Wanted() string { return at.Mark(wantedMark) }

// Gone reports whether the session is no longer attached here.
func (at *Attached) Gone() bool { return at.gone }

// Data returns what SetData keeps with the session on this home; nil if there is nothing.
func (at *Attached) Data(key any) any { return at.data[key] }

// SetData keeps a feature's value with the session; it does not move to a new home (see SetMark).
func (at *Attached) SetData(key, value any) {
	if at.data == nil {
		at.data = map[any]any{}
	}
	at.data[key] = value
}

// Publish makes p the session's presence: the row at the session's node. nil,
// or presence of type unavailable, removes the row; the latter's children reach
// the watchers (hot.Change.Farewell).
func (a *Actor) Publish(at *Attached, p *stanza.Packet) {
	if at.gone {
		return
	}
	available := p != nil && p.Type == ""
	if !available && at.Presence == nil {
		return
	}
	at.published++
	was := at.able()
	if !was {
		a.bound++
		at.number = a.bound
	}
	at.Presence, at.Priority = nil, 0
	if available {
		at.Presence, at.Priority = p, session.Priority(p)
	}
	defer func() {
		if !was && at.able() {
			a.ready(at)
		}
	}()
	if at.session == nil && !at.publishing {
		at.publishing = true
		at.held++
	}
	a.update(at, frame.Item{Op: frame.OpPublish, N: at.published, Packet: p})
}

// Prefer gives an available session another priority at once, where the presence that says so waits to be published.
func (a *Actor) Prefer(at *Attached, priority int8) {
	if at.gone || at.Presence == nil {
		return
	}
	was := at.able()
	if at.Priority = priority; !was && at.able() {
		a.bound++
		at.number = a.bound
		a.ready(at)
	}
}

// confirm notes that the session's node has written the row of the nth presence
// change. What the session sends after it must not overtake it on its way to
// the third node, so its input was held, and its stanzas name the row.
func (a *Actor) confirm(at *Attached, n uint64, row hot.Position) {
	if a.moved || !at.publishing || n < at.published {
		return
	}
	at.row = row
	a.unpublished(at)
}

// unpublished lets the input go on that waits for a presence change.
func (a *Actor) unpublished(at *Attached) {
	if at.publishing {
		at.publishing = false
		a.release(at)
	}
}

// Deliver sends a stanza to one attached session. One that cannot take it is ended.
func (a *Actor) Deliver(at *Attached, p *stanza.Packet) {
	if at.Mark(TagMark) != "" && a.r.reg.screenSession != nil && !a.r.reg.screenSession(&a.self, at, p) {
		a.r.count.screened.Add(1)
		return
	}
	if at.ending && len(at.aside) < MaxMailbox {
		at.aside = append(at.aside, p) // to give it to the session would bring it back here, again and again
		return
	}
	if p.Number != 0 && at.resendFrom != 0 {
		a.redeliverLater(at, p)
		return
	}
	a.r.count.delivered[p.Kind&3].Add(1)
	if p.IsRefusal() {
		at.refusals.Add(p)
	}
	if p.Number != 0 && p.To.Resource != "" {
		at.single.add(p.Number)
	}
	switch {
	case at.session != nil:
		at.session.Deliver(p, a.batch())
	case at == a.sender && at.bouncedBy(p):
		a.update(at, frame.Item{Op: frame.OpBounce, N: at.current, Packet: p})
	default:
		a.update(at, frame.Item{Op: frame.OpDeliver, Packet: p})
	}
}

// bouncedBy reports whether p is the error for the whole message that is being handled, and not for one of its copies.
func (at *Attached) bouncedBy(p *stanza.Packet) bool {
	return p.IsRefusal() && at.input != nil && at.input.Kind == stanza.KindMessage && p.From == at.input.To
}

// ShowPresence sends a session the presence of a resource of a contact or of its own user. version identifies the
// content of available presence, and is not 0. Presence that OnBind shows to a reattached session is a snapshot: the
// client receives what has changed, and unavailable presence for each resource that the snapshot omits.
func (a *Actor) ShowPresence(at *Attached, p *stanza.Packet, version uint32) {
	if at.ending {
		return
	}
	a.r.count.delivered[stanza.KindPresence].Add(1)
	op := frame.OpPresence
	if at.syncing {
		op = frame.OpSnapshot
	}
	a.update(at, frame.Item{Op: op, N: uint64(version), Packet: p})
}

// TracksView reports whether the session's node knows which resources its client sees. If not, as after a resumption,
// a snapshot must name the resources that ended recently.
func (at *Attached) TracksView() bool { return at.tracksView }

// Refusals returns the errors for the session's messages that its client is not known to have.
func (at *Attached) Refusals() []*stanza.Packet { return at.refusals.List() }

// ForgetRefusals is for a session that is not on record: its client's confirmations are not told.
func (at *Attached) ForgetRefusals() { at.refusals.Set(nil) }

// Route sends a stanza anywhere by p.To; p.From must be set. An error comes back as a stanza to p.From.
func (a *Actor) Route(p *stanza.Packet) { a.RouteChange(p, 0) }

// RouteChange is Route for a stanza that tells of a change of the control log at
// index: the recipient's home hands it on when it knows that change itself.
func (a *Actor) RouteChange(p *stanza.Packet, index uint64) {
	after := order.Dependency{Change: index}
	if at := a.sender; at != nil {
		if after.Stored = at.stored; at.session == nil && at.row.Sequence != 0 {
			after.Node, after.Row = at.Node, at.row
		}
	}
	a.r.routeAfter(p, 0, after, a)
}

// Reply sends a result or an error; it is Route, and a nil p (an ErrorReply that may not be sent) does nothing.
// An answer to an own session that is attached here is delivered at once.
func (a *Actor) Reply(p *stanza.Packet) {
	if p == nil {
		return
	}
	if at := a.sender; at != nil && p.IsRefusal() && p.To == at.JID {
		at.refusals.Add(p) // it may have no place here any more
	}
	if p.To.Local == a.user.Local && p.To.Domain == a.user.Domain && p.To.Resource != "" && !a.moved {
		if at := a.SessionByResource(p.To.Resource); at != nil {
			a.Deliver(at, p)
			return
		}
	}
	a.Route(p)
}

// ReplyFault answers a stanza with an error, if one may be sent.
func (a *Actor) ReplyFault(p *stanza.Packet, err error) {
	a.Reply(p.ErrorReply(stanza.FromFault(err)))
}

// remove takes a session off the list.
func (a *Actor) remove(at *Attached) {
	for i, have := range a.sessions {
		if have == at {
			a.sessions = append(a.sessions[:i:i], a.sessions[i+1:]...)
			a.busy.Add(-1)
			return
		}
	}
}
