package message

import (
	"bytes"
	"slices"

	"muster/feature/messaging/message/state"
	"muster/router"
	"muster/router/stanza"
)

// Carbon copies (XEP-0280) of persisted messages, for a session that has a new home or was resumed after a planned stop.

// maxReplayed is how many archived messages are examined for missing copies, newest first. Older ones are only in the archive.
const maxReplayed = 1000

// copyNumber returns the number of the persisted message that p is a carbon copy of; 0 if it is none. The archive's
// stanza-id is the last child of the forwarded message, where its sender cannot put one that names the account.
func copyNumber(p *stanza.Packet) (n uint64, sent bool) {
	if len(p.Children) != 1 || p.Children[0].Space != stanza.NSCarbons {
		return 0, false
	}
	direction := p.Children[0].Local
	inner, ok := bytes.CutSuffix(p.Inner, []byte(`"/></message></forwarded></`+direction+`>`))
	start := bytes.LastIndexByte(inner, '"') + 1
	before := bytes.TrimSuffix(idElement(p.From, "-"), []byte(`-"/>`))
	if !ok || !bytes.HasSuffix(inner[:start], before) {
		return 0, false
	}
	return state.NumberOf(string(inner[start:])), direction == "sent"
}

// replayCopies gives c's session the carbon copies that it missed while it had no home or no connection.
func (f *Feature) replayCopies(c *router.Ctx) {
	has, copier := c.Session.Copies(), f.r.Registry().Copier()
	if has == nil || copier == nil || !c.Session.BeginCopyReplay() || !copier.Wants(c.Session) {
		return
	}
	type missed struct {
		p    *stanza.Packet
		sent bool
	}
	var all []missed
	examined := 0
	state.EachNewest(c.Messages(), c.User().String(), max(has.Floor, min(has.Sent, has.Received)), func(n uint64, d state.Direction) bool {
		m, ok := state.ByNumber(c.Messages(), n)
		if !ok || m.Time.Before(has.Since) && (has.Missing == 0 || n < has.Missing) {
			return false
		}
		sent := d == state.Sent
		if !has.Has(n) && (sent && n > has.Sent || !sent && n > has.Received) {
			if p := packet(&m, c.User()); p != nil && f.copyDue(c, p, sent) {
				all = append(all, missed{p, sent})
			}
		}
		examined++
		return examined < maxReplayed
	})
	for _, m := range slices.Backward(all) {
		copier.Copy(c, m.p, m.sent)
	}
}

// copyDue reports whether c's session gets an archived message as a copy. It is offered the others that it should have as originals.
func (f *Feature) copyDue(c *router.Ctx, p *stanza.Packet, sent bool) bool {
	switch {
	case p.From == c.Session.JID:
		return false
	case sent: // the copy of a private message in a room has no stanza-id, so it is not known whether the client has it
		return f.r.Resolve(p.To).Class != router.ServiceJID
	}
	return !forSession(c, p) && f.r.FilterPersisted(c.User(), p).Passes()
}

// hasCopy reports whether c's session has a message to another resource already, so that it is not offered again when
// that resource is absent. Of older messages this is only assumed if some client has confirmed them.
func hasCopy(c *router.Ctx, p *stanza.Packet) bool {
	has := c.Session.Copies()
	if has == nil || p.To.Resource == "" || p.To.Resource == c.Session.JID.Resource {
		return false
	}
	return has.Has(p.Number) || p.Number <= has.Received && !slices.Contains(state.Queue(c.Messages(), c.User().String()), p.Number)
}
