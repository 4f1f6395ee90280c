package rooms

import (
	"bytes"
	"context"
	"crypto/rand"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/admin/roomsapi"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Who entered a room and left it may be kept in its archive, between what was
// said. Clients are not given that when it happens: they hear of it by presence.

var archiveJoins = config.Bool("rooms.archive_joins", false, config.Cluster,
	"Record joins and leaves in MUC room archives. View them with muster room attendance.")

// attend keeps that somebody came or went.
func (r *room) attend(c *router.Ctx, o *occupant, what string, e event) {
	if what == "entered" {
		r.recordPresence(c, o, compliance.Join, e)
	} else {
		r.recordPresence(c, o, compliance.Leave, e)
	}
	vanishes := len(r.occupants) == 0 && !(r.row && r.config.Persistent) // with its archive
	if vanishes || r.ending || !r.f.r.Live().Bool(archiveJoins) {
		return
	}
	// The address stands beside the message: who reads the archive of an anonymous room does not see it.
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, "", r.jid.WithResource(o.nick), r.jid,
		stanza.NewBuilder("").Leaf(what, stanza.NSAttendance).Bytes())
	r.attendance.waiting = append(r.attendance.waiting, attendanceWrite{p, o.user})
	r.writeAttendance(c)
}

// attendanceQueue keeps the entries of a crowd, in order, within the actor's limit of writes in flight.
type attendanceQueue struct {
	waiting   []attendanceWrite
	writing   int
	scheduled bool
}

type attendanceWrite struct {
	p    *stanza.Packet
	user jid.JID
}

func (r *room) writeAttendance(c *router.Ctx) {
	a := &r.attendance
	for len(a.waiting) > 0 && !r.ending && a.writing < maxJoinWrites && r.auditing+r.recording < router.MaxMailbox-maxJoinWrites {
		next := a.waiting[0]
		a.waiting = a.waiting[1:]
		a.writing++
		r.record(c, next.p, next.user, message.Origin{ID: rand.Text(), To: r.jid.String()}, nil, func(error) { a.writing-- }) // a failed write keeps nobody out
	}
	if len(a.waiting) > 0 && !a.scheduled {
		a.scheduled = true
		c.After(paceEvery, func(c *router.Ctx) {
			a.scheduled = false
			r.writeAttendance(c)
		})
	}
}

func (f *Feature) opAttendance(_ context.Context, q *roomsapi.AttendanceQuery) (*roomsapi.Attendance, error) {
	room, err := f.ParseRoom("room.attendance", q.Room)
	if err != nil {
		return nil, err
	}
	limit := q.Limit
	if limit <= 0 {
		limit = defaultList
	}
	page, err := message.Read(f.r.Messages(), message.Query{Owner: room.String(), Last: true, Max: min(limit, maxList), Match: attends})
	if err != nil {
		return nil, err
	}
	out := &roomsapi.Attendance{Entries: []roomsapi.AttendanceEntry{}, More: !page.Complete}
	for i := range page.Messages {
		if e, ok := attendanceOf(&page.Messages[i]); ok {
			out.Entries = append(out.Entries, e)
		}
	}
	return out, nil
}

// attends reports whether a message of a room's archive is somebody's coming or going.
func attends(m *message.Message) bool {
	if !bytes.Contains(m.XML, []byte(stanza.NSAttendance)) {
		return false
	}
	_, ok := attendanceOf(m) // the namespace may just be quoted in a body
	return ok
}

// spoken reports whether it is none.
func spoken(m *message.Message) bool { return !attends(m) }

func attendanceOf(m *message.Message) (e roomsapi.AttendanceEntry, ok bool) {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return e, false
	}
	ch, ok := p.Child(stanza.NSAttendance, "")
	who, _ := jid.Parse(m.From)
	return roomsapi.AttendanceEntry{Time: m.Time, Event: ch.Local, Nickname: p.From.Resource, JID: who.String()}, ok
}
