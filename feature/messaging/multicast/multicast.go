// Package multicast implements extended stanza addressing (XEP-0033): a client sends one message with a recipient list
// to the server's domain, and the server distributes it.
//
// Invariants: each copy is routed and filtered as if the client had sent it directly, so multicast bypasses no
// restriction; a recipient list is accepted or rejected as a whole; BCC recipients are hidden from other recipients; a
// copy is never distributed again.
//
// Scenario tests are in feature/messaging/multicast/testdata.
package multicast

import (
	"strconv"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// most bounds the setting: each copy that is kept is a proposal, and an actor waits for few at a time.
const most = 50

var maxRecipients = config.Int("multicast.max_recipients", 20, 0, most, config.Cluster,
	"Maximum recipients of one multicast message (XEP-0033). 0: multicast is off.")

// Feature distributes messages and presence.
type Feature struct{ r *router.Router }

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.Pipeline.Take.Add(f.distribute)
	reg.OnPresenceOut(f.distribute)
	reg.AdvertiseWhile(func() bool { return f.limit() > 0 }, router.Domain, stanza.NSAddresses)
	return nil
}

func (f *Feature) limit() int { return int(f.r.Live().Int(maxRecipients)) }

// distribute takes what a client sends to the domain with a list of addresses.
func (f *Feature) distribute(c *router.Ctx, p *stanza.Packet) bool {
	if !p.To.IsDomain() || c.IsCopy() || !f.r.IsLocalDomain(p.To.Domain) || p.Type == stanza.TypeError {
		return false
	}
	header, ok := p.Child(stanza.NSAddresses, "addresses")
	if !ok || f.limit() == 0 {
		return false
	}
	if p.Kind == stanza.KindPresence && p.Type != "" && p.Type != stanza.TypeUnavailable {
		c.Reply(p.ErrorReply(stanza.NewError(stanza.BadRequest, "presence probes cannot be multicast")))
		return true
	}
	list, refusal := read(p.Element(header), f.limit())
	if refusal != nil {
		c.Reply(p.ErrorReply(refusal))
		return true
	}
	c.SendCopies(list.copies(p, c.Session))
	return true
}

// address is one entry of a list.
type address struct {
	el  *stanza.Element
	typ string
	to  jid.JID // zero: it says something about the message
	due bool    // the message is to be sent there
}

type list []address

// read takes a list of addresses, whole or not at all.
func read(el *stanza.Element, limit int) (list, *stanza.Error) {
	var all list
	seen := map[jid.JID]bool{}
	for _, e := range el.All(stanza.NSAddresses, "address") {
		a := address{el: e, typ: e.Attr("type")}
		switch a.typ {
		case "to", "cc", "bcc":
		case "":
			return nil, stanza.NewError(stanza.BadRequest, "a multicast address (XEP-0033) has no type attribute, such as to, cc or bcc")
		default:
			all = append(all, a)
			continue
		}
		if e.Attr("uri") != "" {
			return nil, stanza.NewError(stanza.JIDMalformed, "only XMPP addresses are supported: "+e.Attr("uri"))
		}
		to, err := jid.Parse(e.Attr("jid"))
		if err != nil || to.IsZero() {
			return nil, stanza.NewError(stanza.JIDMalformed, "invalid JID: "+strconv.Quote(e.Attr("jid")))
		}
		a.to = to
		if a.due = e.Attr("delivered") != "true" && !seen[to]; a.due {
			if seen[to] = true; len(seen) > limit {
				return nil, stanza.NewError(stanza.NotAcceptable, "a multicast message is limited to "+strconv.Itoa(limit)+" recipients")
			}
		}
		all = append(all, a)
	}
	if len(seen) == 0 {
		return nil, stanza.NewError(stanza.BadRequest, "the address list has no undelivered recipients")
	}
	return all, nil
}

// copies returns what each addressee gets.
func (l list) copies(p *stanza.Packet, from *router.Attached) []*stanza.Packet {
	rest := p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSAddresses && ch.Local == "addresses" })
	if p.Kind == stanza.KindMessage && !p.Has(stanza.NSStanzaID, "origin-id") { // by which a copy is known that is sent again after a resumption
		id := strconv.FormatUint(from.ID, 36) + "." + strconv.FormatUint(from.Input(), 36)
		rest = rest.With(stanza.NewBuilder("").Leaf("origin-id", stanza.NSStanzaID, "id", id).Bytes())
	}
	open := rest.With(l.header(jid.JID{}))
	var all []*stanza.Packet
	for _, a := range l {
		if !a.due {
			continue
		}
		one := open.Clone()
		if a.typ == "bcc" {
			one = rest.With(l.header(a.to))
		}
		one.To = a.to
		all = append(all, one)
	}
	return all
}

// header is the list as one addressee gets it: marked as done with, and without the blind copies of others (XEP-0033 section 5).
func (l list) header(reader jid.JID) []byte {
	b := stanza.NewBuilder("").Open("addresses", stanza.NSAddresses)
	for _, a := range l {
		if a.typ == "bcc" && a.to != reader {
			continue
		}
		delivered := ""
		if !a.to.IsZero() {
			delivered = "true"
		}
		b.Leaf("address", "", "type", a.typ, "jid", a.el.Attr("jid"), "uri", a.el.Attr("uri"), "node", a.el.Attr("node"),
			"desc", a.el.Attr("desc"), "delivered", delivered)
	}
	return b.Bytes()
}
