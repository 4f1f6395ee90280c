package remote

import (
	"muster/feature/messaging/authorship"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A JID has one queue, whichever account holds the JID. A stanza is sent only to the account for which it was queued.

// queueChangesOwner reports whether a move or a rename is still transferring messages from or to a JID's queue.
func queueChangesOwner(r fsm.Reader, name string) bool {
	_, renaming := user.PendingRename(r, name)
	return renaming || user.Departing(r, name)
}

// copiedByMove reports whether the peer already has an offline message of an account that has moved there. The move
// removes such messages before it ends, but this node's message log may be behind its control log.
func (f *Feature) copiedByMove(r fsm.Reader, m *message.Message) bool {
	return !m.ForPeer && m.Number <= f.copied(r, m.To)
}

func (f *Feature) bind(to jid.JID) router.Binding {
	if t := f.named(f.r.Resolve(to).Transport); t != nil && t.Bind != nil {
		return t.Bind(to)
	}
	return router.Binding{}
}

// outdated reports whether an inbound stanza's sender or recipient has released its JID since the transport checked it.
func (at arrival) outdated(r fsm.Reader) bool {
	return at.id.Checked != 0 && at.id.Checked < r.Index() && user.ReleasedAfter(r, at.id.Checked, at.p.From.Bare().String(), at.p.To.Bare().String())
}

// endsWithSender reports whether a queued stanza is dropped once its sender has left the JID. A new subscription would be
// the present holder's. A peer cluster ends the old ones itself, and would wait for that before it takes the stanza.
func (f *Feature) endsWithSender(p *stanza.Packet) bool {
	return p.Kind == stanza.KindPresence && (p.Type == stanza.TypeSubscribe || p.Type == stanza.TypeSubscribed || f.r.IsPeer(p.To))
}

// transmitQueued is transmit for a queued stanza. It fails for an earlier holder's, including a deleted duplicate's offline message.
func (f *Feature) transmitQueued(p *stanza.Packet, m *message.Message, to router.Binding, done func(error)) {
	r := f.r.State()
	if user.Exists(r, m.To) { // a duplicate, which may be deleted again; expireUnroutable bounces the stanza otherwise
		done(fault.New(fault.Unavailable, "remote.send", m.To, "the queued stanza was not sent to the remote user, because a local account has taken the JID "+m.To))
		return
	}
	if m.ForOtherAccount(r) || !m.ForPeer && f.r.IsPeer(p.To) && user.Purging(r, m.To) {
		done(errOtherAccount(m.To))
		return
	}
	id := router.Transfer{Time: m.Time.UnixNano(), ID: m.SenderID(), Recipient: to}
	if f.r.IsPeer(p.To) && p.Kind == stanza.KindMessage {
		var known bool
		if id.DeletedSender, known = m.DeletedSender(r, f.r.Messages()); !known {
			done(fault.New(fault.Unavailable, "remote.send", m.To, "delivery to the peer cluster is delayed, because the sender "+m.From+" was just renamed or deleted and its stored messages are still being updated; delivery is retried automatically"))
			return
		}
		p = authorship.ToPeer(r, f.r.Messages(), m, p)
	}
	f.transmit(p, id, done)
}

func errOtherAccount(name string) *fault.Error {
	name = user.OriginalJID(name)
	return fault.New(fault.NotFound, "remote.send", name, "the account "+name+" was deleted, or another account has taken its JID")
}
