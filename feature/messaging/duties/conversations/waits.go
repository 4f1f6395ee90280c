package conversations

import (
	"context"
	"slices"
	"strconv"
	"time"

	duties "muster/feature/messaging/duties/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// How long an asker has waited, and whether the duty's group was alerted, is read from the conversation's archive.

// Elements in rooms.Namespace.
const (
	questionMark   = "question"
	escalationMark = "escalated"
)

// maxWaitEntries bounds the archive entries that are read for one wait. A longer one counts as escalated.
const maxWaitEntries = 5000

// Wait is the questions of a conversation that follow its last answer. The zero Wait has none.
type Wait struct {
	First     uint64    // number of the first in the message log
	Since     time.Time // when that was asked
	Escalated bool

	last uint64
}

// WaitIn returns the unanswered questions of a conversation with a duty, without the retracted ones.
func (f *Feature) WaitIn(room jid.JID) (w Wait) {
	entries := f.sinceAnswer(room)
	view := revision.Among(context.Background(), room.String(), entries)
	for _, m := range entries {
		p, err := stanza.ParsePacket(m.XML)
		switch {
		case err != nil:
		case p.Has(rooms.Namespace, escalationMark): // one that an answer has overtaken belongs to no later question
			w.Escalated = w.First != 0
		case p.Has(rooms.Namespace, questionMark) && view.Apply(&m) != revision.Retracted:
			if w.First == 0 {
				w.First, w.Since = m.Number, m.Time
			}
			w.last = m.Number
		}
	}

	if w.First != 0 && len(entries) == maxWaitEntries {
		w.Escalated = true
	}
	return w
}

// sinceAnswer returns a conversation's archive entries after its last answer or Done, oldest first.
func (f *Feature) sinceAnswer(room jid.JID) (all []message.Message) {
	have, _ := state.ConversationOf(f.r.State(), room)
	message.Walk(f.r.Messages(), message.Range{Owner: room.String(), AfterNumber: have.DoneUpTo, Reverse: true}, func(m *message.Message) bool {
		p, err := stanza.ParsePacket(m.XML)
		if err == nil && revision.IsOriginal(p) && !p.Has(rooms.Namespace, questionMark) && !p.Has(rooms.Namespace, escalationMark) {
			return false
		}

		all = append(all, *m)
		return len(all) < maxWaitEntries
	})

	slices.Reverse(all)
	return all
}

// Escalation says why and whether a duty's group was alerted of a wait.
type Escalation struct {
	First   uint64 // of the Wait
	Vacant  bool   // nobody who could answer holds the duty
	Alerted bool   // at least one member was sent the alert
}

func (e Escalation) text() string {
	cause, effect := "Nobody has answered yet.", " No member of the duty's group could be notified."
	if e.Vacant {
		cause = "Nobody is on duty."
	}
	if e.Alerted {
		effect = " The duty's group has been notified."
	}
	return cause + effect
}

// NoteEscalation tells a conversation of an escalation, unless the wait has ended or has one already.
func (f *Feature) NoteEscalation(ctx context.Context, room jid.JID, e Escalation) error {
	_, err := f.r.Call(ctx, room, askEscalated, e)
	return err
}

func (f *Feature) takeEscalated(c *router.Ctx, e Escalation, reply func(rpc.None, error)) {
	f.rooms.In(c, func(c *router.Ctx, r rooms.Room) {
		d, ok := duties.OfRoom(c.State(), r.JID)
		if w := f.WaitIn(r.JID); !ok || w.First != e.First || w.Escalated {
			reply(rpc.None{}, nil)
			return
		}

		id := escalationMark + "-" + strconv.FormatUint(e.First, 36)
		b := stanza.NewBuilder("").TextElement("body", "", e.text())
		b.Leaf(escalationMark, rooms.Namespace, "vacant", strconv.FormatBool(e.Vacant), "alerted", strconv.FormatBool(e.Alerted))
		r.Notice(c, d.JID, id, b.Bytes(), func(err error) { reply(rpc.None{}, err) })
	})
}
