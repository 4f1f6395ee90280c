package rooms

import (
	"context"
	"strings"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/stanza"
	"muster/router/userdata"
)

// Bounds of one page of the answer to a request for access.
const (
	accessRooms    = 200
	accessMessages = 500
)

// UserData implements userdata.Declarer. Nothing in a room moves with an account.
func (f *Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "rooms", Access: f.writeAccess}}
}

// writeAccess writes a user's room messages, what extensions add, and all messages of her confidential rooms.
// A position has the last finished room and, within the next one, a JID of the user's and the last message.
func (f *Feature) writeAccess(ctx context.Context, u *user.User, b *stanza.Builder, after string) (next string, err error) {
	finished, within, _ := strings.Cut(after, " ")
	var rooms []state.Room
	state.Scan(f.r.State(), finished, func(room state.Room) bool {
		rooms = append(rooms, room)
		return len(rooms) < accessRooms
	})
	for _, room := range rooms {
		for _, x := range f.extensions {
			if x.Export != nil && within == "" {
				x.Export(room.JID, jid.MustParse(u.Name), b)
			}
		}
		resumed, last, _ := strings.Cut(within, " ")
		for _, q := range f.ownMessages(room.JID, u) {
			if q.With < resumed {
				continue
			}
			q.After, last = last, ""
			page, err := f.readPage(ctx, q)
			if err != nil {
				return "", err
			}
			f.writeMessages(b, room, page.Messages)
			if len(page.Messages) > 0 || !page.Complete {
				return finished + " " + q.With + " " + page.Last, nil
			}
		}
		finished, within = room.JID.String(), ""
	}
	if len(rooms) < accessRooms {
		return "", nil
	}
	return finished, nil
}

// ownMessages returns the queries for a user's messages in a room, in order of With. A message has the JID that its
// author had at the time.
func (f *Feature) ownMessages(room jid.JID, u *user.User) (all []message.Query) {
	control := f.r.State()
	q := message.Query{Owner: room.String(), Max: accessMessages, MaxBytes: userdata.PartBytes}
	if f.isConfidential(room) && state.AskerOf(control, room).String() == u.Name {
		return []message.Query{q}
	}
	q.Match = func(m *message.Message) bool { return compliance.PresentName(control, m.From, m.Time) == u.Name }
	for _, q.With = range compliance.JIDsOf(control, *u) {
		all = append(all, q)
	}
	return all
}

func (f *Feature) readPage(ctx context.Context, q message.Query) (page message.Page, err error) {
	err = f.archive.ReadView(ctx, f.r.Messages(), q.Owner, func(_ context.Context, r fsm.Reader) (err error) {
		page, err = message.Read(r, q)
		return err
	})
	return page, err
}

func (f *Feature) writeMessages(b *stanza.Builder, room state.Room, messages []message.Message) {
	name := room.Config.Name
	if f.isConfidential(room.JID) {
		name = "" // it names the first member, who may be another user
	}
	for _, m := range messages {
		if p, err := stanza.ParsePacket(m.XML); err == nil {
			b.Open("room-message", userdata.NSAccess, "room", room.JID.String(), "name", name, "time", m.Time.UTC().Format(time.RFC3339))
			b.Embed(p).Close().Text("\n")
		}
	}
}
