package router

import (
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/session"
	"muster/router/stanza"
)

// Session attributes and their limits; see package session.
const (
	PlaceMark    = session.PlaceMark
	JoinMark     = session.JoinMark
	BacklogMark  = session.BacklogMark
	TagMark      = session.TagMark
	MaxMarks     = session.MaxMarks
	MaxMarkBytes = session.MaxMarkBytes
)

// DirectedMark begins the marks that name the recipients of a session's directed presence (RFC 6121 section 4.6).
const DirectedMark = "directed/"

// Mark returns a mark of the session; "" if it is not set. Marks are what a
// session carries to a new home: "carbons", "interested", "directed/bob@example.com".
func (at *Attached) Mark(key string) string { return at.marks.Get(key) }

// Confirmed returns the number of the last message of a room that the client had confirmed when the session attached; 0 if it is unknown.
func (at *Attached) Confirmed(room jid.JID) uint64 {
	return session.PositionIn(at.Mark(session.PositionsMark), room.Bare().String())
}

// Marks calls fn for the marks whose key begins with prefix, in order of key.
func (at *Attached) Marks(prefix string, fn func(key, value string)) {
	for _, k := range at.marks.Keys(prefix) {
		fn(k, at.marks.Get(k))
	}
}

// SetMark sets a mark, or for "" removes it. It returns TooLarge beyond MaxMarks or MaxMarkBytes.
func (a *Actor) SetMark(at *Attached, key, value string) error {
	if at.Mark(key) == value {
		return nil
	}
	if err := at.marks.Set(key, value); err != nil {
		return err
	}
	a.update(at, frame.Item{Op: frame.OpMark, Key: key, Value: value})
	return nil
}

// SetLastWord leaves p with the session's node: should the session end because
// its account is gone, its client gets p before the stream error. An entry that
// deletes the account reaches the session's node by another way than the
// actor's answers do, so that no answer could be sure to come in time; set
// before it is proposed, the last word is there long before it is committed. nil
// takes it back. It returns TooLarge beyond the bounds of SetMark.
func (a *Actor) SetLastWord(at *Attached, p *stanza.Packet) error {
	if p == nil {
		return a.SetMark(at, session.LastWordMark, "")
	}
	return a.SetMark(at, session.LastWordMark, string(p.AppendTo(nil)))
}
