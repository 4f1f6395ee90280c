// Package origin recognizes a message that its client sends again, after a login or from its own memory (XEP-0359
// section 3.2). Chats and MUC rooms store the result with the message, and the message log then drops the repetition.
package origin

import (
	"regexp"
	"slices"

	"muster/feature/messaging/message/state"
	"muster/feature/records/e2ee"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// renewed holds the namespaces of what a client may write anew when it sends a
// message again: when it was written and who is typing. Ciphertext differs each time, too.
var renewed = map[string]bool{
	stanza.NSStanzaID:    true,
	stanza.NSDelay:       true,
	stanza.NSDelayLegacy: true,
	stanza.NSChatStates:  true,
}

// laterTab matches the start of the resource of a web chat's second or later tab. The tabs of a login are one client,
// because each sends what a closed one has left.
var laterTab = regexp.MustCompile(`^chat-\d+/`)

// Of returns by what a message is known; without an ID it has no origin-id. author is the resource from which the
// stored message will come: the client's own, or its nickname in a MUC room.
func Of(c *router.Ctx, p *stanza.Packet, author string) state.Origin {
	o := Named(p, p.From.Resource)
	if o.ID == "" {
		return o
	}

	if tab := laterTab.FindStringIndex(o.Client); tab != nil {
		o.Client = "chat/" + o.Client[tab[1]:]
		return o
	}

	if name, known := clientName(c, p.From); !known {
		if o.Client = name; wroteBefore(c, p, o, author) {
			if o.Client = p.From.Resource; name == o.Client {
				o.Client += "/" // the other one has the name
			}
		}
	}
	return o
}

// Named is Of for a client whose name is known.
func Named(p *stanza.Packet, client string) state.Origin {
	el, ok := p.Child(stanza.NSStanzaID, "origin-id")
	if !ok {
		return state.Origin{}
	}

	o := state.Origin{ID: p.Element(el).Attr("id"), To: p.To.String(), Client: client}
	for _, child := range p.Children {
		if o.ID != "" && !renewed[child.Space] && !e2ee.IsEnvelope(child.Space) {
			o.Content = append(o.Content, p.ChildBytes(child)...)
		}
	}
	return o
}

// clientName is how a client is called at each of its logins. It is not known for certain where that is not its
// resource, or where another client goes by the same name.
func clientName(c *router.Ctx, from jid.JID) (name string, known bool) {
	switch at := c.Session; {
	case at == nil:
		return from.Resource, true
	case at.Transient():
		return "", false
	case at.RequestedResource() != "":
		return at.RequestedResource(), false
	}
	return from.Resource, !slices.ContainsFunc(c.Sessions(), func(other *router.Attached) bool { return other.RequestedResource() == from.Resource })
}

// wroteBefore reports whether the message that is known by o came from another
// client. Of two that have no name of their own it is so if this one was there
// already when the other one wrote: it has not come back since.
func wroteBefore(c *router.Ctx, p *stanza.Packet, o state.Origin, author string) bool {
	n, ok := state.ByOrigin(c.Messages(), p.From.Bare().String(), o)
	if !ok {
		return false
	}
	m, ok := state.ByNumber(c.Messages(), n)
	if !ok {
		return false
	}
	earlier, err := stanza.ParsePacket(m.XML)
	return err == nil && earlier.From.Resource != author && c.Session.Began().Before(m.Time)
}
