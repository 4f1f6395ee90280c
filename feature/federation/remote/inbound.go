package remote

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/roster/outbox"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/feature/messaging/authorship"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// What other servers send comes to the place of its sender, where one stanza is dealt with after the other. Messages that
// are kept go into the log together, in their order, as many as have come meanwhile.

// askReceiveAll brings stanzas to their sender's actor.
const askReceiveAll rpc.Actor[batch, handled] = "federation.receive-all"

// batch is sent as a byte of flags, then each stanza behind its length.
type batch struct {
	stanzas []*stanza.Packet
	ids     []router.Transfer // nil: the stanzas have no identity
	again   bool
}

func (b *batch) EncodeRPC() []byte {
	var flags byte
	if b.again {
		flags = flagAgain
	}
	if b.ids != nil {
		flags |= flagTransfers
	}
	if b.ids != nil && b.ids[0].Checked != 0 {
		flags |= flagChecked
	}

	body := []byte{flags}
	for i, p := range b.stanzas {
		if flags&flagTransfers != 0 {
			body = wire.AppendUint64(wire.AppendUint64(body, uint64(b.ids[i].Time)), b.ids[i].ID)
		}
		if flags&flagChecked != 0 {
			body = wire.AppendUint64(body, b.ids[i].Checked)
		}
		body = wire.AppendText(body, stanza.AppendBinary(nil, p))
	}
	return body
}

func (b *batch) DecodeRPC(body []byte) error {
	in := wire.Reader{B: body}
	flags := in.Byte()
	b.again = flags&flagAgain != 0
	for len(in.B) > 0 {
		if flags&flagTransfers != 0 {
			id := router.Transfer{Time: int64(in.Uint64()), ID: in.Uint64()}
			if flags&flagChecked != 0 {
				id.Checked = in.Uint64()
			}
			b.ids = append(b.ids, id)
		}

		p, err := stanza.DecodeBinary(in.Bytes())
		if err != nil {
			return err
		}
		b.stanzas = append(b.stanzas, p)
	}
	return nil
}

// handled counts the stanzas of a batch that were handled, from the first on. The others have to be sent again.
type handled uint64

func (h *handled) EncodeRPC() []byte { return binary.AppendUvarint(nil, uint64(*h)) }

func (h *handled) DecodeRPC(body []byte) error {
	n, _ := binary.Uvarint(body)
	*h = handled(n)
	return nil
}

// atOnce is how many stanzas go into the log together at the most.
const atOnce = 32

// Receive is the entry point for the inbound stanzas of all transports, which must have authenticated the sender.
// It deals with what one remote JID sent, in order; again: it was tried before, and may have succeeded. It
// returns how many stanzas are dealt with for good, from the first on, and why no more are.
func (f *Feature) Receive(ctx context.Context, ps []*stanza.Packet, again bool) (dealt int, err error) {
	return f.ReceiveOnce(ctx, ps, nil, again)
}

// The flags in the first byte of askReceiveAll.
const (
	flagAgain     = 1
	flagTransfers = 2 // each stanza follows its router.Transfer
	flagChecked   = 4 // each router.Transfer includes Checked
)

// ReceiveOnce is Receive with the identity of each stanza, by which the message log discards repeats.
func (f *Feature) ReceiveOnce(ctx context.Context, ps []*stanza.Packet, ids []router.Transfer, again bool) (dealt int, err error) {
	all := ps[:min(len(ps), atOnce)]
	n, err := f.r.CallWithRetryFlag(ctx, ps[0].From.Bare(), askReceiveAll, func(lost bool) batch {
		return batch{all, ids, again || lost}
	})
	return min(int(n), len(all)), err
}

// sender is the inbound state of a remote JID's actor.
type sender struct {
	arriving []arrival // not yet handled, in order
	busy     int       // stanzas being handled
	last     uint64    // number of the last persisted message, which nothing may overtake
}

type senderKey struct{}

func senderOf(c *router.Ctx) *sender {
	return router.Value(c.Actor, senderKey{}, func() *sender { return &sender{} })
}

// arrival is a stanza of another server.
type arrival struct {
	p     *stanza.Packet
	of    *delivery
	place int  // in it
	again bool // it may have come before
	id    router.Transfer

	admitted bool   // it has passed the message filters
	key      string // under which it did
}

// delivery is what came with one question.
type delivery struct {
	left  int // stanzas that are not dealt with
	dealt int // of them all, from the first on, if err is set
	err   error
	reply func(dealt int, err error)
}

// arrive answers askReceiveAll.
func (f *Feature) arrive(c *router.Ctx, in batch, reply func(handled, error)) {
	a := senderOf(c)
	d := &delivery{left: len(in.stanzas), dealt: len(in.stanzas), reply: func(dealt int, err error) {
		if dealt > 0 {
			err = nil // the answer to those behind comes with the next question
		}
		reply(handled(dealt), err)
	}}

	var arrived []arrival
	for i, p := range in.stanzas {
		if p.From.Bare() != c.User() {
			reply(0, fault.New(fault.BadRequest, "federation.receive", c.User().String(), "malformed stanza"))
			return
		}
		arrived = append(arrived, arrival{p: authorship.FromPeer(c, p), of: d, place: i, again: in.again})
		if in.ids != nil {
			arrived[i].id = in.ids[i]
		}
	}
	a.arriving = append(a.arriving, arrived...)
	f.next(c)
}

// next deals with what waits, as long as nothing is under way.
func (f *Feature) next(c *router.Ctx) {
	a := senderOf(c)
	for a.busy == 0 && len(a.arriving) > 0 {
		a.busy++ // so that what is done at once does not call this again
		c.WriteBatch(func() {
			for n := 0; n < atOnce && len(a.arriving) > 0 && f.handle(c, a, a.arriving[0]); n++ {
			}
		})
		a.busy--
	}
}

// handle deals with the first stanza that waits; false if it has to wait for those before it.
func (f *Feature) handle(c *router.Ctx, a *sender, at arrival) bool {
	p, alone := at.p, a.busy == 1
	if !alone && (p.Kind != stanza.KindMessage || !f.r.IsLocal(p.To) && !f.inTransit(p)) {
		return false
	}
	if at.outdated(c.State()) {
		if alone { // settled expects failures in order
			a.arriving, a.busy = a.arriving[1:], a.busy+1
			f.settled(c, a, at, user.ErrReleased("federation.receive", p.To.Bare().String()))
		}
		return false
	}
	if !at.admitted && f.refuseContent(c, a, at) {
		return true
	}
	if !at.admitted && (p.Kind == stanza.KindMessage && f.r.Filtering() || p.Kind == stanza.KindPresence && f.r.FilteringPresence()) {
		if alone {
			f.submit(c, a)
		}
		return false
	}
	next := a.arriving
	a.arriving = a.arriving[1:]
	a.busy++
	if number, ok := f.repeated(c, at); ok {
		a.last = max(a.last, number)
		f.settled(c, a, at, nil)
		return true
	}
	c.SetAdmissionKey(at.key)
	c.SetTransfer(at.id)
	for _, keep := range f.keeps {
		if keep(c, f.markRepeat(at), func(c *router.Ctx, number uint64, err error) {
			a.last = max(a.last, number)
			f.settled(c, a, at, err)
		}) {
			return true
		}
	}
	if !alone { // it is of the moment, and must not overtake them
		a.busy--
		a.arriving = next
		return false
	}
	if typ, ok := rosterstate.ParseType(p.Type); ok && p.Kind == stanza.KindPresence {
		done := func(c *router.Ctx, err error) { f.settled(c, a, at, err) }
		e := f.recorder.Subscription(c, p)
		if e == nil {
			f.subscription(c, at, typ, done)
			return true
		}
		c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
			if res.Err != nil {
				done(c, res.Err)
				return
			}
			f.subscription(c, at, typ, done)
		}, e)
		return false
	}
	e := f.transientRecord(c, at)
	if e == nil {
		f.pass(c, a, at)
		return true
	}
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			f.settled(c, a, at, res.Err)
			return
		}
		f.pass(c, a, at)
	}, e)
	return false // a stored message in the same record would overtake it
}

// pass routes a transient stanza.
func (f *Feature) pass(c *router.Ctx, a *sender, at arrival) {
	c.SetTransfer(at.id)
	f.refuseProbe(c, at.p)
	f.Inject(c, at.p)
	if e := f.noticeReturned(c, at.p); e != nil {
		c.ProposeMessage(func(c *router.Ctx, res fsm.Result) { f.settled(c, a, at, res.Err) }, e)
		return
	}
	f.settled(c, a, at, nil)
}

// Inject routes a transient stanza as if the JID of c's actor had sent it and the filters had admitted it.
func (f *Feature) Inject(c *router.Ctx, p *stanza.Packet) {
	switch {
	case !f.inTransit(p) && slices.ContainsFunc(f.observers, func(taken func(*router.Ctx, *stanza.Packet) bool) bool { return taken(c, p) }):
	case p.Kind == stanza.KindIQ && p.IsRequest() && p.To.IsDomain() && f.r.IsLocal(p.To):
		c.HandleDomainIQ(p)
	default:
		c.RouteBehind(p, senderOf(c).last)
	}
}

// settled notes what became of a stanza. One that may succeed in a moment has to come again, with all behind it.
func (f *Feature) settled(c *router.Ctx, a *sender, at arrival, err error) {
	if err != nil && !passing(err) || at.id.Checked == 0 && user.IsReleased(err) { // only a peer's retry is checked again, and deduplicated
		c.Reply(at.p.ErrorReply(stanza.FromFault(err)))
		err = nil
	}
	d := at.of
	if err != nil && d.err == nil {
		d.err, d.dealt = err, at.place
		before := len(a.arriving)
		a.arriving = slices.DeleteFunc(a.arriving, func(other arrival) bool { return other.of == d })
		d.left -= before - len(a.arriving)
	}
	if d.left--; d.left == 0 {
		d.reply(d.dealt, d.err)
	}
	if a.busy--; a.busy == 0 {
		f.next(c)
	}
}

// Bounds of the search for a message that comes again.
const (
	searched = 64          // messages between two people
	skew     = time.Minute // by which the clocks of two servers may differ
)

// repeated finds a message in the log that comes again: the node that dealt with it has died, or the other server is not sure
// that it arrived, and says when it was written.
func (f *Feature) repeated(c *router.Ctx, at arrival) (number uint64, ok bool) {
	p, since := at.p, time.Now().Add(-2*skew)
	delay, late := p.Child(stanza.NSDelay, "delay")
	identified := at.id.Time != 0 && (!late || f.r.IsPeer(p.From)) // a peer that forwards a retransmission gives it a new ID
	if identified || !late && !at.again || p.Kind != stanza.KindMessage || p.ID == "" || !f.r.IsLocal(p.To) {
		return 0, false
	}
	if late {
		written, err := time.Parse(time.RFC3339, p.Element(delay).Attr("stamp"))
		if err != nil {
			return 0, false
		}
		since = written.Add(-skew)
	}
	return message.Recent(c.Messages(), p.From.Bare().String(), p.To.Bare().String(), since, searched, func(m *message.Message) bool {
		earlier, err := stanza.ParsePacket(m.XML)
		return err == nil && earlier.ID == p.ID && earlier.From == p.From && earlier.To == p.To && earlier.Type == p.Type && slices.Equal(said(earlier), said(p))
	})
}

// said returns the parts of a message without when it was written.
func said(p *stanza.Packet) (all []string) {
	for _, child := range p.Children {
		if child.Space != stanza.NSDelay {
			all = append(all, string(p.ChildBytes(child)))
		}
	}
	return all
}

// passing reports whether a fault is over in a moment, so that the stanza is tried again.
func passing(err error) bool {
	return fault.Is(err, fault.NoQuorum) || fault.Is(err, fault.Timeout) || fault.Is(err, fault.Unavailable)
}

// subscription writes a subscription stanza from a remote JID to the log, and passes on what follows.
func (f *Feature) subscription(c *router.Ctx, at arrival, typ rosterstate.Type, done func(c *router.Ctx, err error)) {
	p, bare := at.p, at.p.Clone()
	bare.From, bare.To = c.User(), p.To.Bare()
	if f.inTransit(p) {
		f.forwardSubscription(c, bare, done)
		return
	}

	request := rosterstate.Request{From: bare.From, To: bare.To, Type: typ, Payload: bare.AppendTo(nil), Checked: at.id.Checked, Send: true}
	c.Propose(func(c *router.Ctx, res fsm.Result) {
		if res.Err == nil {
			outbox.Flush(c, res)
		}
		done(c, res.Err)
	}, rosterstate.SubscriptionEntry(reach.Subscription(f.r, request)))
}
