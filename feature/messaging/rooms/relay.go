package rooms

import (
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// relay names a stanza between occupants that may be answered: by whom, to which nickname.
type relay struct {
	by   jid.JID // full address of the client that has it
	nick string  // of who sent it
	id   string
}

// maxRelayed is how many such stanzas a room remembers; older ones are answered to nobody.
const maxRelayed = 4096

func (r *room) expectAnswer(k relay, from jid.JID) {
	if r.relayed == nil || len(r.relayed) >= maxRelayed {
		r.relayed = map[relay]jid.JID{}
	}
	r.relayed[k] = from
}

// asker returns who sent what is answered now, and forgets it.
func (r *room) asker(p *stanza.Packet) (jid.JID, bool) {
	k := relay{p.From, p.To.Resource, p.ID}
	who, ok := r.relayed[k]
	delete(r.relayed, k)
	return who, ok
}

// between passes requests and answers from one occupant to another (XEP-0045 section 17.4).
func (r *room) between(c *router.Ctx, iq *stanza.Packet) {
	if !iq.IsRequest() {
		r.answerTo(c, iq)
		return
	}
	s, o := r.seats[iq.From], r.nicks[iq.To.Resource]
	payload, _ := iq.Payload()
	switch {
	case s == nil && (payload.Space == stanza.NSDiscoInfo || payload.Space == stanza.NSDiscoItems): // XEP-0045 section 6.5
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "you are not in this room"))
	case s == nil:
		r.refuse(c, iq, stanza.NewError(stanza.NotAcceptable, "you are not in this room"))
	case payload.Space == stanza.NSPing && o == s.who: // XEP-0410
		c.Reply(iq.Result(nil))
	case o == nil:
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "nobody in the room has this nickname"))
	case !r.occupantAccess(s.who).may(ToWhisper) && !signalsActivity(iq, s, o):
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "you may not send IQ requests to other occupants of this room"))
	case r.open(o) && !c.Router().Accepts(o.user, iq).Passes(): // blocking applies as for private messages
		r.refuse(c, iq, stanza.NewError(stanza.ServiceUnavailable, ""))
	default:
		out := iq.Clone()
		out.From, out.To = r.jid.WithResource(s.who.nick), r.relayTo(c, iq, s, o)
		if payload.Space == stanza.NSVCard || payload.Space == stanza.NSPubSub { // what the server keeps for them
			out.To = o.user
		}
		r.expectAnswer(relay{out.To, s.who.nick, iq.ID}, iq.From)
		c.Route(out)
	}
}

// signalsActivity reports whether an IQ belongs to the Activity, and is between two of its participants.
func signalsActivity(iq *stanza.Packet, from *seat, to *occupant) bool {
	return from.who.activeSeat() == from && to.activeSeat() != nil && to.activity.Signals(iq)
}

// relayTo shows the extensions a relayed stanza, and returns the occupant's client that receives it if it is an IQ.
func (r *room) relayTo(c *router.Ctx, p *stanza.Packet, from *seat, to *occupant) jid.JID {
	client := to.address()
	for _, x := range r.f.extensions {
		if x.Relay != nil {
			chosen := x.Relay(c, p, r.jid.WithResource(from.who.nick), client, !r.open(to))
			if s := r.seats[chosen]; s != nil && s.who == to {
				client = chosen
			}
		}
	}
	return client
}

// answerTo brings an answer to who asked, as coming from the nickname.
func (r *room) answerTo(c *router.Ctx, p *stanza.Packet) {
	to, ok := r.asker(p)
	if !ok {
		return
	}
	out := p.Clone()
	out.From, out.To = r.jid, to
	for _, o := range r.occupants {
		if o.user == p.From.Bare() {
			out.From = r.jid.WithResource(o.nick)
		}
	}
	c.Route(out)
}

// bounced handles the error for something that the room sent. One for a private
// message goes to its sender. Else a client may be gone without a word.
func (r *room) bounced(c *router.Ctx, p *stanza.Packet) {
	if _, ok := r.relayed[relay{p.From, p.To.Resource, p.ID}]; ok && p.Kind == stanza.KindMessage {
		r.answerTo(c, p)
		return
	}
	failure, _ := p.Child(stanza.NSClient, "error")
	switch s := r.seats[p.From]; {
	case s == nil || p.Element(failure).Find(stanza.NSStanzas, string(stanza.ResourceConstraint)) != nil:
	case s.isRemote():
		r.leave(c, s, event{codes: []int{isLost}})
	default:
		r.verify(c, s)
	}
}
