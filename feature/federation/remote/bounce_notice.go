package remote

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	message "muster/feature/messaging/message/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// An error stanza reaches only the session that sent the message. If that session has ended, the server reports the
// bounce in a chat message.

// maxCondition is the length, in bytes, of the longest stanza error condition (RFC 6120 section 8.3.3).
const maxCondition = len("feature-not-implemented")

func (f *Feature) sessionEnded(sender jid.JID) bool {
	_, online := f.r.PresenceStore().Row(sender.Bare(), sender.Resource)
	return !online && f.r.IsUser(sender.Bare())
}

// notice returns the report for a queued message that bounces; nil if none is needed.
func (f *Feature) notice(p *stanza.Packet, m *message.Message, cause error) *log.Entry {
	if p.Kind != stanza.KindMessage || !p.Has(stanza.NSClient, "body") || !f.sessionEnded(p.From) || m.FromFormerAccount(f.r.State(), f.r.Messages()) {
		return nil
	}
	return noticeEntry(p.From.Bare(), m, fault.Public(cause))
}

// noticeReturned reports an error that the remote side returns after accepting a message. The error must match a
// message in the user's archive, and its text is omitted, so a remote sender cannot write in the server's name.
func (f *Feature) noticeReturned(c *router.Ctx, p *stanza.Packet) *log.Entry {
	if p.Kind != stanza.KindMessage || !p.IsError() || p.ID == "" || p.To.Resource == "" || !f.sessionEnded(p.To) {
		return nil
	}
	owner := p.To.Bare().String()
	if f.r.Unsettled(owner) {
		return nil
	}
	page, _ := message.Read(c.Messages(), message.Query{Owner: owner, With: p.From.Bare().String(), Last: true, Max: searched}) // fails only for an unknown ID
	i := slices.IndexFunc(page.Messages, func(m message.Message) bool {
		sent, err := stanza.ParsePacket(m.XML)
		return err == nil && sent.ID == p.ID && sent.From == p.To && sent.Has(stanza.NSClient, "body")
	})
	if i < 0 {
		return nil
	}
	var reason strings.Builder
	reason.WriteString("the recipient's server rejected it")
	failure, _ := p.Child(stanza.NSClient, "error")
	for _, e := range p.Element(failure).Elements() {
		if e.Space == stanza.NSStanzas && e.Local != "text" && len(e.Local) <= maxCondition {
			reason.WriteString(" (" + e.Local + ")")
			break
		}
	}
	return noticeEntry(p.To.Bare(), &page.Messages[i], reason.String())
}

func noticeEntry(sender jid.JID, m *message.Message, reason string) *log.Entry {
	body := stanza.NewBuilder(stanza.NSClient)
	body.TextElement("body", "", "Your message to "+m.To+" of "+m.Time.UTC().Format("2006-01-02 15:04 MST")+" was not delivered: "+reason)
	out := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "", jid.JID{Domain: sender.Domain}, sender, body.Bytes())
	return message.PutEntry(message.Put{
		From: sender.Domain, To: sender.String(), XML: out.AppendTo(nil), SenderID: rand.Uint64(), RecipientID: rand.Uint64(), Limit: maxQueued,
		Origin: message.Origin{ID: "bounce-" + strconv.FormatUint(m.Number, 10)},
	})
}
