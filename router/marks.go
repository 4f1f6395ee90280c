package router

import (
	"sort"
	"strings"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
	"muster/router/wire"
)

// Mark returns a mark of the session; "" if it is not set. Marks are what a
// session carries to a new home: "carbons", "interested", "directed/bob@example.com".
func (at *Attached) Mark(key string) string { return at.marks.m[key] }

// Marks calls fn for the marks whose key begins with prefix, in order of key.
func (at *Attached) Marks(prefix string, fn func(key, value string)) {
	var keys []string
	for k := range at.marks.m {
		if strings.HasPrefix(k, prefix) {
			keys = append(keys, k)
		}
	}
	sort.Strings(keys)
	for _, k := range keys {
		fn(k, at.marks.m[k])
	}
}

// marks is a bounded set of names with values.
type marks struct {
	m     map[string]string
	bytes int
}

func (m *marks) set(key, value string) error {
	old, had := m.m[key]
	if value == "" {
		if had {
			delete(m.m, key)
			m.bytes -= len(key) + len(old)
		}
		return nil
	}
	size := m.bytes + len(value) - len(old)
	if !had {
		size += len(key)
	}
	if size > MaxMarkBytes || !had && len(m.m) >= MaxMarks {
		return fault.New(fault.TooLarge, "session.mark", key, "the session has too many marks")
	}
	if m.m == nil {
		m.m = map[string]string{}
	}
	m.m[key], m.bytes = value, size
	return nil
}

// takeMarks makes the marks that a session brings its only ones.
func (at *Attached) takeMarks(all map[string]string) {
	at.marks = marks{}
	for k, v := range all {
		_ = at.marks.set(k, v) // within the bounds that the earlier home held
	}
}

// SetMark sets a mark, or for "" removes it. It returns TooLarge beyond MaxMarks or MaxMarkBytes.
func (a *Actor) SetMark(at *Attached, key, value string) error {
	if at.Mark(key) == value {
		return nil
	}
	if err := at.marks.set(key, value); err != nil {
		return err
	}
	a.tellMark(at, key)
	return nil
}

// tellMark tells a session what one of its marks is now.
func (a *Actor) tellMark(at *Attached, key string) {
	if at.session != nil {
		at.session.mark(key, at.Mark(key))
		return
	}
	a.r.toSession(at, kindMark, wire.AppendText(wire.AppendText(nil, key), at.Mark(key)))
}

// alignMarks has a session that comes back to its home agree with it on the marks. Those of the one hold that has
// handled more of the input: an isolated node handles it itself, and takes no mark of the home's meanwhile.
func (a *Actor) alignMarks(at *Attached, req *attachment) {
	had := at.marks.m
	if req.done > at.done {
		at.takeMarks(req.marks)
	}
	for key := range req.marks {
		if had[key] == "" {
			a.tellMark(at, key)
		}
	}
	for key, value := range had {
		if value != req.marks[key] {
			a.tellMark(at, key)
		}
		if name, ok := strings.CutPrefix(key, PlaceMark); ok && at.Mark(key) == "" {
			a.disown(at, name)
		}
	}
}

// disown tells a place, as an error for its presence would, that a session is not in it.
func (a *Actor) disown(at *Attached, name string) {
	if place, err := jid.Parse(name); err == nil {
		told := stanza.Packet{Kind: stanza.KindPresence, From: place, To: at.JID}
		a.Route(told.ErrorReply(stanza.NewError(stanza.UnexpectedRequest, "")))
	}
}
