package rooms

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	duties "muster/feature/identity/duties/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// How long an asker has waited, and whether the duty's group was alerted, is read from the conversation's archive.

const askEscalated = "rooms.duty-escalated" // body: Escalation

// Elements in nsRooms.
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
		case p.Has(nsRooms, escalationMark): // one that an answer has overtaken belongs to no later question
			w.Escalated = w.First != 0
		case p.Has(nsRooms, questionMark) && view.Apply(&m) != revision.Retracted:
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
		if err == nil && revision.IsOriginal(p) && !p.Has(nsRooms, questionMark) && !p.Has(nsRooms, escalationMark) {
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
	body, _ := json.Marshal(e) // numbers and booleans
	_, err := f.r.OldCall(ctx, room, askEscalated, body)
	return err
}

func (f *Feature) takeEscalated(c *router.Ctx, body []byte, reply func([]byte, error)) {
	var e Escalation
	if err := json.Unmarshal(body, &e); err != nil {
		reply(nil, err)
		return
	}

	f.in(c, func(c *router.Ctx, r *room) {
		d, ok := duties.OfRoom(c.State(), r.jid)
		if w := f.WaitIn(r.jid); !ok || w.First != e.First || w.Escalated {
			reply(nil, nil)
			return
		}

		id := escalationMark + "-" + strconv.FormatUint(e.First, 36)
		b := stanza.NewBuilder("").TextElement("body", "", e.text())
		b.Leaf(escalationMark, nsRooms, "vacant", strconv.FormatBool(e.Vacant), "alerted", strconv.FormatBool(e.Alerted))
		notice := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, id, r.jid, r.jid, b.Bytes())
		r.record(c, notice, d.JID, message.Origin{ID: id, To: r.jid.String()}, r.attachment(notice, d.JID, ""), func(err error) { reply(nil, err) })
	})
}
