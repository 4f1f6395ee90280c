package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

func (w *world) chat(args []string) bool {
	return args[0] != args[2] && w.online(args[0], args[1]).chat(args[2], "") != nil
}

// reply writes to the full JID of a device's latest session (RFC 6121 section 5.1), which may have ended.
func (w *world) reply(args []string) bool {
	to := w.device(args[2], args[3])
	sessions := filter(w.sessions, func(s *session) bool { return s.device == to })
	return len(sessions) > 0 && args[0] != args[2] && w.online(args[0], args[1]).reply(sessions[len(sessions)-1]) != nil
}

// reply is chat to a session's full JID.
func (d *device) reply(to *session) *token { return d.chatTo(to.device.name, to.jid, "") }

// chat sends a new token to a name, with further child elements. d may be nil.
func (d *device) chat(to, extra string) *token { return d.chatTo(to, userJID(to), extra) }

func (d *device) chatTo(to, address, extra string) *token {
	if d == nil || d.name == to {
		return nil
	}
	t := d.write("chat", address, extra)
	d.w.address(t, to)
	return t
}

// address makes a token a chat message to a name.
func (w *world) address(t *token, to string) {
	t.to = to
	t.crossing = slices.ContainsFunc(w.accounts, func(a *account) bool { return a.moved && a.partyTo(t) })
}

func (d *device) write(kind, to, extra string) *token {
	t := d.w.newToken(d.account)
	t.session = d.session
	d.w.count("messages")
	d.send(fmt.Sprintf("<message type='%s' id='%s' to='%s'><body>%s</body><origin-id xmlns='urn:xmpp:sid:0' id='%[2]s'/>%[5]s</message>", kind, t.id(), to, t.text(), extra), t)
	return t
}

func (w *world) correct(args []string) bool {
	return w.revise(args[0], "<replace xmlns='urn:xmpp:message-correct:0' id='%s'/>") != nil
}

func (w *world) retract(args []string) bool {
	t := w.revise(args[0], "<retract xmlns='urn:xmpp:message-retract:1' id='%s'/>")
	if t != nil {
		t.retract = true
	}
	return t != nil
}

// revise changes the latest chat message of any account that had a name. Only its author may succeed.
func (w *world) revise(name, element string) *token {
	for _, original := range slices.Backward(w.tokens) {
		if original.to != "" && !original.report && original.changes == nil && original.accepted() && original.from.hadName(name) {
			t := w.online(name, "phone").chat(original.to, fmt.Sprintf(element, original.id()))
			if t != nil {
				t.changes = original
			}
			return t
		}
	}
	return nil
}

func (d *device) receiveMessage(e *element) {
	if result := e.Child("result"); result != nil {
		id := result.Attr("queryid")
		d.session.results[id] = append(d.session.results[id], result)
		return
	}

	message := cmp.Or(copyIn(e), e)
	t := d.w.tokenOf(message)
	switch {
	case t == nil:
	case message != e && message.Child("stanza-id") == nil: // its sender's node has not stored it
		d.session.transient = append(d.session.transient, t)
	case e.Child("sent") != nil:
		d.checkDelivery(t, message)
	case e.Attr("type") == "error":
		if d.account == t.from && !t.bounced {
			t.bounced, t.bouncedAt = true, time.Now()
		}
	default:
		d.w.checkAuthor(d.w.violate, d, t, message)
		t.delivered, t.arrived = true, cmp.Or(t.arrived, len(d.w.versions))
		isNew := d.session.received[t] == nil
		d.checkDelivery(t, message)
		if isNew {
			d.report(t, message)
		}
	}
}

// checkAuthor checks that a chat message is not attributed to a JID that only other accounts had.
func (w *world) checkAuthor(report reporter, reader *device, t *token, message *element) {
	for _, name := range aName.values {
		had := func(a *account) bool { return a.is(t.from) && a.had(userJID(name)) }
		if bare(message.Attr("from")) == userJID(name) && !slices.ContainsFunc(w.accounts, had) {
			report("leak.author", "%v sees %v as a message from %s", reader, t, userJID(name))
		}
	}
}

// closeTokens decides, in a settled world, which archives must have the new tokens.
func (w *world) closeTokens() {
	for _, t := range filter(w.tokens, func(t *token) bool { return !t.audited }) {
		t.audited, t.end, t.arrived = true, cmp.Or(t.end, len(w.versions)), cmp.Or(t.arrived, len(w.versions))
		for _, a := range w.accounts {
			reachable := func(f facts) bool {
				return f.name(a) == t.to && f.enabled(a) && !f.walled(a, t.from) && !f.blocks(a, t.from)
			}
			if t.to != "" && w.transitOf(t).all(reachable) {
				t.recipient = a
			}
		}
		if t.crossing && t.recipient != nil && !t.delivered && w.facts().name(t.from) == "" {
			t.recipient, t.stranded = nil, t.accepted()
		}
		if t.accepted() && (t.recipient != nil || t.room != "") {
			w.count("messages that must persist")
		}
	}
}

// checkDelivered checks that each accepted chat message has reached a client, and that no bounced one has.
func (w *world) checkDelivered(report reporter) {
	for _, t := range w.tokens {
		if t.stranded && !t.delivered && !t.rolledBack {
			report("loss.deleted-sender", "%v was acknowledged, but its sender was deleted before it reached the peer", t)
		}
		to := t.recipient
		if to == nil || t.rolledBack || w.versions[t.first:].any(func(f facts) bool { return f.walled(to, t.from) || f.blocks(to, t.from) }) {
			continue // a new wall or block also stops offline messages
		}
		if t.accepted() && !t.delivered && !t.archiveExpired && w.facts().enabled(to) {
			report("loss.delivery", "%v was acknowledged at %s, but neither delivered nor bounced", t, clock(t.acked))
		}
		if t.bounced && t.delivered {
			w.checkBounced(report, t, "delivered")
		}
	}
}

// checkBounced judges a message that was both bounced and stored. An error that was sent without a quorum cannot be
// recorded, so the client sends the message again when it resumes elsewhere (availability.md).
func (w *world) checkBounced(report reporter, t *token, fate string) {
	mayBounce := !w.result.Played.NoBounce || t.report // a message without a body never waits
	if t.resent && mayBounce && t.session.outageBetween(t.bouncedAt, t.bouncedAt.Add(transitTime)) {
		w.count("excused: bounced without a quorum, and sent again")
		return
	}
	report("loss.bounce", "%v was both bounced and %s; sent again: %t", t, fate, t.resent)
}
