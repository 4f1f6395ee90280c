package calls

import (
	"time"

	"muster/feature/messaging/jingle"
	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/feature/telephony/calls/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/signaling"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/router"
	"muster/router/stanza"
)

const (
	maxRetries = 10_000 // events that a node retries at once: a hangup for each call of a full node
	retryPause = 2 * time.Second
)

// refuseSignal checks a client's signaling.
func (f *Feature) refuseSignal(_ *router.Ctx, p *stanza.Packet) *stanza.Error {
	if s, ok := jingle.Read(p); ok {
		return f.refusal(p, s)
	}
	return nil
}

// observeSignal follows a client's signaling. Messages are observed later, when they have passed the admission filters.
func (f *Feature) observeSignal(c *router.Ctx, p *stanza.Packet) {
	noteGroupCall(c, p)

	s, ok := jingle.Read(p)
	if !ok {
		return
	}
	if s.Action == signaling.Proceed {
		noteProceeded(c, p.To, s.ID)
	}
	if p.Kind == stanza.KindIQ && (!c.ReadOnly() || s.Action == signaling.End) {
		f.observe(c, p, s)
	}
}

func (f *Feature) messageSent(c *router.Ctx, p *stanza.Packet) {
	if s, ok := jingle.Read(p); ok {
		f.observe(c, p, s)
	}
}

// keepForAccount gives the type chat to an XEP-0353 message for a device that has gone offline. As a normal message
// it would bounce (RFC 6121 section 8.5.3.2.1), and the sender's other devices would keep ringing.
func (f *Feature) keepForAccount(_ *router.Ctx, p *stanza.Packet) *stanza.Packet {
	if p.To.Resource != "" && p.MessageType() == stanza.TypeNormal && p.Has(stanza.NSJingleMessage, "") && f.r.IsLocal(p.To) && f.sessionOf(p.To) == 0 {
		p = p.Clone()
		p.Type = stanza.TypeChat
	}
	return p
}

// FromRemote checks and observes the signaling of peer clusters, federated servers and components. It is a remote.Keep
// that takes only the stanzas that it rejects.
func (f *Feature) FromRemote(c *router.Ctx, p *stanza.Packet, done func(*router.Ctx, uint64, error)) bool {
	s, ok := f.readRemote(p)
	if !ok || f.r.IsRemote(p.To) {
		return false
	}
	if err := f.refusal(p, s); err != nil {
		c.Reply(p.ErrorReply(err))
		done(c, 0, nil)
		return true
	}
	f.observe(c, p, s)
	return false
}

// ThroughRoom implements groupcalls.Calls.
func (f *Feature) ThroughRoom(c *router.Ctx, p *stanza.Packet, sender, recipient jid.JID, anonymous bool) (device jid.JID) {
	s, ok := jingle.Read(p)
	if !ok || !f.tracking() {
		return device
	}
	e := f.event(p, s, recipient)
	e.From.Occupant, e.To.Occupant, e.Anonymous = sender.String(), p.To.String(), anonymous
	if call := state.Get(c.Messages(), e); call != nil {
		if to, _ := state.Sides(call, state.Bare(e.To)); to.Joined {
			device, e.To.Jid = realJID(to), to.Jid
		}
	}
	f.submit(c, p, e)
	return device
}

func (f *Feature) observe(c *router.Ctx, p *stanza.Packet, s jingle.Signal) {
	switch {
	case p.To.IsZero() || !f.tracking():
	case f.r.Resolve(p.To).Class != router.ServiceJID:
		f.submit(c, p, f.event(p, s, p.To))
	case s.Action == signaling.End: // the room rejects it if either party has left
		sender := p.From.Bare().String()
		for _, call := range state.OpenOf(c.Messages(), sender) {
			if _, other := state.Sides(call, sender); call.Id == s.ID && shownJID(other).Bare() == p.To.Bare() {
				f.submit(c, p, f.event(p, s, realJID(other)))
			}
		}
	}
}

func (f *Feature) event(p *stanza.Packet, s jingle.Signal, to jid.JID) *state.Event {
	e := &state.Event{Action: uint32(s.Action), Id: s.ID, Media: uint32(s.Media), Time: time.Now().UnixMilli(),
		From: &state.Party{Jid: p.From.String(), Session: f.sessionOf(p.From)}, To: &state.Party{Jid: to.String()},
		Quota: f.quota(p.From, to), Recorded: f.recorder.Covers(p.From, p.To, to)}
	if s.Action.Offers() {
		e.Request = fsm.Text(p.ID[:min(len(p.ID), state.MaxID)])
	} else {
		e.Reason = s.Reason
	}
	return e
}

// sessionOf returns the ID of the available session with a full JID; 0 if there is none.
func (f *Feature) sessionOf(device jid.JID) uint64 {
	for _, row := range f.r.PresenceStore().Heads(device.Bare()) {
		if row.Resource == device.Resource {
			return row.Session
		}
	}
	return 0
}

// submit writes an event, unless it concerns no local user or adds nothing, like an ICE candidate.
func (f *Feature) submit(c *router.Ctx, p *stanza.Packet, e *state.Event) {
	from, to, action := realJID(e.From), realJID(e.To), signaling.Action(e.Action)
	if len(e.Id) > state.MaxID || from.Bare() == to.Bare() || !f.r.IsUser(from.Bare()) && !f.r.IsUser(to.Bare()) {
		return
	}
	if c.Session != nil {
		e.From.Session = c.Session.ID
	}
	switch call := state.Get(c.Messages(), e); {
	case action.Offers():
		if f.blocks(e.To, e.From, action == signaling.Initiate, e.Anonymous) {
			e.Reason = reasonRefused
		}
	case call.GetEnded() != 0, action == signaling.Update && !changes(call, e):
		return
	case call.GetInitiated() && (action == signaling.End || action == signaling.Reject):
		sender, other := state.Sides(call, state.Bare(e.From))
		if sender.Joined && sender.Jid != e.From.Jid {
			return // a Jingle session is between two full JIDs, so it goes on
		}
		if state.Answered(call) && p.Kind == stanza.KindMessage && !jingle.Finishes(p) {
			if to.Resource != "" && e.To.Jid != other.Jid {
				return // for a device that did not get the call
			}
			e = abort(call, reasonRetracted, time.Now()) // only some clients hang up on it, so the server does
		}
	}
	f.write(c, e)
}

func changes(call *state.Call, e *state.Event) bool {
	if call == nil {
		return e.Media != 0
	}
	sender, _ := state.Sides(call, state.Bare(e.From))
	return e.Media&^call.Media != 0 || sender.Joined && (sender.Jid != e.From.Jid || sender.Session != e.From.Session)
}

// write does not delay the stanza. It retries until there is a quorum, because a lost hangup would leave users on the phone.
func (f *Feature) write(c *router.Ctx, e *state.Event) {
	c.ProposeMessage(func(_ *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			go f.retry(e, res.Err)
		}
	}, state.Entry(e))
}

func (f *Feature) retry(e *state.Event, err error) {
	defer panics.Recover(f.r.Logger(), "calls_panicked", nil)
	defer f.retries.Add(-1)
	allowed := f.retries.Add(1) <= maxRetries
	for allowed && !fault.Is(err, fault.TooLarge) && !fault.Is(err, fault.BadRequest) && pause.For(f.running, retryPause) == nil {
		if err = capture.Write(f.running, f.r, state.Entry(e)); err == nil {
			return
		}
	}
	if f.lost.Add(1); e.Recorded {
		f.recorder.Lose(&compliance.Record{Type: compliance.Call, From: e.From.Jid, To: e.To.Jid}, err)
	}
}

// sessionEnded ends the calls of a client that logs out. One that lost its connection may be back; see supervisor.verdict.
func (f *Feature) sessionEnded(c *router.Ctx, clean bool) {
	if !clean {
		return
	}
	name := c.User().String()
	for _, call := range state.OpenOf(c.Messages(), name) {
		if own, _ := state.Sides(call, name); own.Session == c.Session.ID {
			f.write(&router.Ctx{Actor: c.Actor}, abort(call, reasonSession, time.Now()))
		}
	}
}
