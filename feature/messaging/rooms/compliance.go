package rooms

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// The room writes the compliance records of its messages, because only it knows the occupants' real JIDs.

// Retries of the record of a join or leave, which has taken place already.
const (
	recordTries = 30
	recordPause = 2 * time.Second
)

// UseRecorder has messages, joins and leaves recorded for compliance. Call it before Setup.
func (f *Feature) UseRecorder(r *capture.Recorder) { f.recorder = r }

// answerCompliance lets a search find the rooms of an occupant whose join is not in the record.
func (f *Feature) answerCompliance(reg *router.Registry) {
	reg.OnCallNode(compliance.AskRooms, func(bare string) string {
		who, _ := jid.Parse(bare) // the zero JID is in no room
		f.mu.Lock()
		defer f.mu.Unlock()
		var lines strings.Builder
		for _, room := range f.joined[who] {
			lines.WriteString(room.String() + "\n")
		}
		return lines.String()
	})
}

// recordsPrivate reports whether a message for single recipients goes to the room as askPrivate.
func (f *Feature) recordsPrivate(p *stanza.Packet) bool {
	return p.Kind == stanza.KindMessage && p.Type != stanza.TypeError && p.Type != stanza.TypeGroupchat &&
		f.recorder.Active() && f.Serves(p.To) && (p.To.Resource != "" || isMediated(p)) && capture.HasContent(p)
}

// isMediated reports whether a message is a mediated invitation or a decline.
func isMediated(p *stanza.Packet) bool {
	ch, ok := p.Child(stanza.NSMUCUser, "x")
	if !ok {
		return false
	}
	x := p.Element(ch)
	return x.Find(stanza.NSMUCUser, "invite") != nil || x.Find(stanza.NSMUCUser, "decline") != nil
}

// mediated is an invitation or decline that the room has accepted.
type mediated struct {
	element *stanza.Element // as the sender wrote it: the room's version has the password
	to      jid.JID
	send    func(*router.Ctx)
}

// mediate records each with its recipient, and sends it. done nil: they need no record here.
func (r *room) mediate(c *router.Ctx, q *question, all []mediated, done func(error)) {
	if done == nil {
		for _, m := range all {
			m.send(c)
		}
		return
	}
	left, failed := len(all), error(nil)
	if left == 0 {
		done(nil)
	}
	for _, m := range all {
		x := stanza.Element{Space: stanza.NSMUCUser, Local: "x", Children: []stanza.Node{{Elem: m.element}}}
		p := stanza.WithInner(stanza.KindMessage, q.packet.Type, q.packet.ID, q.packet.From, r.jid, x.Append(nil))
		r.recordThen(c, q, p, m.to, m.send, func(err error) {
			if left, failed = left-1, cmp.Or(failed, err); left == 0 {
				done(failed)
			}
		})
	}
}

func (f *Feature) takePrivate(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
	done := r.respond(c, q, reply)
	if q.packet.To.Resource == "" {
		r.mediate(c, q, r.toRoom(c, q.packet), done)
		return
	}
	r.toOccupant(c, q, done)
}

// describe returns the record of a message that the room sends for an author.
func (r *room) describe(out *stanza.Packet, author jid.JID, key string) compliance.Record {
	rec := capture.Describe(out)
	rec.Room, rec.RealFrom, rec.Key = r.jid.String(), author.String(), key
	return rec
}

// attachment returns the record of a stored message for the entry that stores it; nil: none.
func (r *room) attachment(out *stanza.Packet, author jid.JID, key string) []byte {
	if !r.f.recorder.Covers(r.jid, author) {
		return nil
	}
	return compliance.EventAttachment(r.f.r.State(), r.describe(out, author, key))
}

// recordThen records a message that is not stored, if that is required, and then delivers it. to is the real JID of
// a private message's recipient, or zero.
func (r *room) recordThen(c *router.Ctx, q *question, out *stanza.Packet, to jid.JID, deliver func(*router.Ctx), done func(error)) {
	if !r.f.recorder.Covers(r.jid, q.packet.From, to) || !capture.HasContent(out) {
		deliver(c)
		done(nil)
		return
	}
	rec := r.describe(out, q.packet.From, q.key)
	if !to.IsZero() {
		rec.RealTo = to.String()
	}
	r.recording++
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		r.recording--
		defer r.written(c)
		if res.Err == nil {
			deliver(c)
		}
		done(res.Err)
	}, capture.Entry(c.State(), rec, out, q.session, q.input))
}

// recordPresence records that an occupant joined or left, with the reason of a removal.
func (r *room) recordPresence(c *router.Ctx, o *occupant, what compliance.Type, e event) {
	if !r.f.recorder.Covers(r.jid, o.user) && !o.recorded { // a join without a leave would count as a stay without end
		return
	}
	typ := ""
	if what == compliance.Leave {
		typ = stanza.TypeUnavailable
	}
	e.none = typ != ""
	p := stanza.WithInner(stanza.KindPresence, typ, "", r.jid.WithResource(o.nick), r.jid, r.x(o, o.address(), e))
	rec := compliance.Record{Type: what, From: p.From.String(), To: r.jid.String(), Room: r.jid.String(), RealFrom: o.address().String(), XML: p.AppendTo(nil)}
	r.recordAfter(c, rec)
}

// recordOccupants records the joins of those who came before recording began: searches derive the recipients of a message from joins.
func (r *room) recordOccupants(c *router.Ctx) {
	if !r.f.recorder.Active() {
		return
	}
	for _, o := range r.occupants {
		if !o.recorded && r.f.recorder.Covers(r.jid, o.user) {
			o.recorded = true
			r.recordPresence(c, o, compliance.Join, event{})
		}
	}
}

// recordHistory records that a reader was sent earlier messages.
func (r *room) recordHistory(c *router.Ctx, reader jid.JID, sent []message.Message) {
	if len(sent) == 0 || !r.f.recorder.Covers(r.jid, reader) {
		return
	}
	byTime := func(a, b message.Message) int { return a.Time.Compare(b.Time) }
	r.recordAfter(c, compliance.HistoryRecord(r.jid.String(), reader.String(), slices.MinFunc(sent, byTime).Time, slices.MaxFunc(sent, byTime).Time))
}

// reasonRecords returns a record for each change of a role or affiliation that gives a reason, from the moderator to the user.
func (r *room) reasonRecords(iq *stanza.Packet, items []*stanza.Element) (all []compliance.Record) {
	for _, item := range items {
		to, _ := jid.Parse(item.Attr("jid"))
		if o := r.nicks[item.Attr("nick")]; o != nil && (to.IsZero() || item.Attr("affiliation") == "") {
			to = o.user
		}
		if item.Find(stanza.NSMUCAdmin, "reason").Text() == "" || !r.f.recorder.Covers(r.jid, iq.From, to) || !r.f.r.May(iq.From, router.ShareRoom, to) {
			continue
		}
		query := stanza.Element{Space: stanza.NSMUCAdmin, Local: "query", Children: []stanza.Node{{Elem: item}}}
		p := stanza.WithInner(stanza.KindIQ, iq.Type, iq.ID, iq.From, r.jid, query.Append(nil))
		all = append(all, compliance.Record{Type: compliance.Private, From: iq.From.String(), To: r.jid.String(), Room: r.jid.String(), RealTo: to.String(), XML: p.AppendTo(nil)})
	}
	return all
}

// recordAfter records an event that has taken place.
func (r *room) recordAfter(c *router.Ctx, rec compliance.Record) {
	r.insist(c, &rec, compliance.EventEntry(c.State(), rec, []byte(rand.Text())), 1)
}

func (r *room) insist(c *router.Ctx, rec *compliance.Record, e *log.Entry, try int) {
	r.auditing++
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		r.auditing--
		switch {
		case res.Err == nil:
		case try < recordTries && (fault.CodeOf(res.Err).Retryable() || fault.Is(res.Err, fault.Overloaded)):
			c.After(recordPause, func(c *router.Ctx) { r.insist(c, rec, e, try+1) })
		default:
			r.f.recorder.Lose(rec, res.Err)
		}
	}, e)
}
