package sip

import (
	"context"
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// writing is what is known of who is typing: at the phone (RFC 3994), and towards it (XEP-0085).
type writing struct {
	to    jid.JID     // for whom somebody types at the phone
	over  *time.Timer // when nothing more is heard of that
	reads bool        // the phone knows such notes: it has sent one
	told  jid.JID     // of whom the phone was told last that they type
}

// defaultRefresh is for how long somebody types who does not say so again (RFC 3994 section 3.2).
const defaultRefresh = 2 * time.Minute

func (w *writing) stop() {
	if w.over != nil {
		w.over.Stop()
	}
	w.to, w.over = jid.JID{}, nil
}

// wrote notes what came from the phone, and tells the other user of a change.
func (c *client) wrote(to jid.JID, what content) {
	if state := c.changed(to, what); state != "" {
		c.tellState(to, state)
	}
}

// changed returns the state that the other user is to be told; "" for none.
func (c *client) changed(to jid.JID, what content) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wraps = what.wrapped
	if what.typing == "" { // the text says the rest
		c.writing.stop()
		return ""
	}
	c.writing.reads = true
	before := c.writing.to
	if c.ended || what.typing == typingIdle && before != to {
		return ""
	}
	c.writing.stop()
	if what.typing == typingIdle {
		return "paused"
	}
	refresh := what.refresh
	if refresh == 0 {
		refresh = defaultRefresh
	}
	c.writing.to = to
	c.writing.over = time.AfterFunc(refresh, func() { c.s.guard(func() { c.wrote(to, content{typing: typingIdle, wrapped: what.wrapped}) }) })
	if before == to {
		return ""
	}
	return "composing"
}

// tellState tells an XMPP user what somebody at the phone is doing. It is of the moment: nobody waits for it.
func (c *client) tellState(to jid.JID, state string) {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "", jid.JID{}, to, stanza.NewBuilder("").Leaf(state, stanza.NSChatStates).Bytes())
	_, _ = c.submit(ctx, p)
}

// tellTyping tells the phone that somebody types, if that is what the stanza says, and the phone knows such notes.
func (c *client) tellTyping(p *stanza.Packet) {
	from, state := p.From.Bare(), typingIdle
	switch {
	case p.Has(stanza.NSChatStates, "composing"):
		state = typingActive
	case !p.Has(stanza.NSChatStates, "paused") && !p.Has(stanza.NSChatStates, "active") && !p.Has(stanza.NSChatStates, "inactive") && !p.Has(stanza.NSChatStates, "gone"):
		return
	}
	t := c.talk(from)
	c.mu.Lock()
	reads := c.writing.reads
	c.mu.Unlock()
	if !reads && (t == nil || !t.reads(typingType)) || !c.told(from, state) {
		return
	}
	if rejected(c.say(from, content{typing: state}).status) {
		c.mu.Lock()
		c.writing.reads = false
		c.mu.Unlock()
	}
}

// told notes what the phone learns of somebody's typing; false if it knows that.
func (c *client) told(from jid.JID, state string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.writing.told
	if state == typingActive {
		c.writing.told = from
		return was != from
	}
	if was == from {
		c.writing.told = jid.JID{}
	}
	return was == from
}
