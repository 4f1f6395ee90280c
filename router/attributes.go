package router

import (
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/session"
	"muster/router/stanza"
)

// Session attributes and their limits; see package session.
const (
	ServiceAttr  = session.ServiceAttr
	JoinAttr     = session.JoinAttr
	BacklogAttr  = session.BacklogAttr
	TagAttr      = session.TagAttr
	MaxAttrs     = session.MaxAttrs
	MaxAttrBytes = session.MaxAttrBytes
)

// DirectedAttr is a key prefix for session attributes. A session has one such attribute for each JID to which the
// client has sent directed presence (RFC 6121 section 4.6).
const DirectedAttr = "directed/"

// Attr returns a session attribute, or "" if it is not set. Attributes move with the session to a new home node.
// Example keys: "carbons", "interested", "directed/bob@example.com".
func (at *Attached) Attr(key string) string { return at.attrs.Get(key) }

// Confirmed returns the number of the last message that the client acknowledged from a MUC room, or 0 if unknown. The
// value dates from when the session attached to this actor.
func (at *Attached) Confirmed(room jid.JID) uint64 {
	return session.PositionIn(at.Attr(session.PositionsAttr), room.Bare().String())
}

// PresencePosition returns the number up to which the client has a MUC room's presence changes, or 0 if unknown. The
// value dates from when the session attached to this actor.
func (at *Attached) PresencePosition(room jid.JID) uint64 {
	return session.PositionIn(at.Attr(session.PositionsAttr), session.PresenceKey(room.Bare().String()))
}

// Attrs calls fn for each attribute whose key begins with prefix, in key order.
func (at *Attached) Attrs(prefix string, fn func(key, value string)) {
	for _, k := range at.attrs.Keys(prefix) {
		fn(k, at.attrs.Get(k))
	}
}

// SetAttr sets a session attribute, or removes it if value is "". It returns TooLarge beyond MaxAttrs or MaxAttrBytes.
func (a *Actor) SetAttr(at *Attached, key, value string) error {
	return a.setAttr(at, frame.Item{Op: frame.OpAttr, Key: key, Value: value})
}

// RefreshAttr is SetAttr for a change that every resumption derives again from the earlier value. It causes no write of
// the session record, and is included in the next one.
func (a *Actor) RefreshAttr(at *Attached, key, value string) error {
	return a.setAttr(at, frame.Item{Op: frame.OpAttr, N: frame.KeepRecord, Key: key, Value: value})
}

func (a *Actor) setAttr(at *Attached, it frame.Item) error {
	if at.Attr(it.Key) == it.Value {
		return nil
	}
	if err := at.attrs.Set(it.Key, it.Value); err != nil {
		return err
	}
	a.update(at, it)
	return nil
}

// SetFinalStanza sets a stanza to send to the client if its account is deleted, just before the stream error. The
// client's node stores the stanza until then. Passing nil clears it. A stanza that exceeds the limits of SetAttr causes
// a TooLarge error.
//
// An ordinary reply could come too late: the client's node may see the deletion in the log and close the session first.
// Call SetFinalStanza before writing the deletion to the log, so that the stanza reaches that node well before the
// commit.
func (a *Actor) SetFinalStanza(at *Attached, p *stanza.Packet) error {
	if p == nil {
		return a.SetAttr(at, session.FinalStanzaAttr, "")
	}
	return a.SetAttr(at, session.FinalStanzaAttr, string(p.AppendTo(nil)))
}
