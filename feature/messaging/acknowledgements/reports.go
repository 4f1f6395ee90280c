package acknowledgements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/feature/contacts/visible"
	acks "muster/feature/messaging/acknowledgements/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/notice"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/state"
	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
	"muster/router/userdata"
)

const (
	missingPage    = 1000             // users in one answer
	reminderPeriod = 15 * time.Minute // in each of which a user gets one reminder of a request
	reminderBatch  = 50               // reminders in one log record, so that other messages are not delayed
)

var textNoRequest = phrase.New("room.no-request", "the room has no such request for acknowledgement; list them with muster room acknowledgements")

// answer handles the requests of a room's readers and authors.
func (f *Feature) answer(c *router.Ctx, r rooms.Room, iq *stanza.Packet, el *stanza.Element) {
	who, isGet := r.Access(c, iq.From), iq.Type == stanza.TypeGet
	refusal := who.Check(rooms.ToRead)
	switch {
	case el.Local == "acknowledge" && !isGet:
		f.acknowledge(c, iq, r.JID, el.Attr("id"))
	case !r.Exists():
		r.Refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
	case refusal != nil:
		r.Refuse(c, iq, refusal)
	case el.Local == "requests" && isGet:
		f.listRequests(c, r, iq, who)
	case el.Local == "missing" && isGet:
		f.withOwnRequest(c, r, iq, who, el, func(c *router.Ctx, q acks.Request) { f.listMissing(c, r, iq, who, q, el.Attr("after")) })
	case el.Local == "remind" && !isGet:
		f.withOwnRequest(c, r, iq, who, el, func(c *router.Ctx, q acks.Request) { f.remind(c, r, iq, q) })
	default:
		r.Refuse(c, iq, stanza.NewError(stanza.BadRequest, "get requests or missing, or set acknowledge or remind"))
	}
}

// supervises reports whether a user sees the progress of other authors' requests too.
func supervises(a rooms.Access) bool {
	return a.Role == rooms.Moderator || a.Affiliation >= state.Admin
}

// listRequests answers with the last year's open requests that ask a user, or whose progress the user may see.
func (f *Feature) listRequests(c *router.Ctx, r rooms.Room, iq *stanza.Packet, who rooms.Access) {
	var concerning []acks.Request
	var ids []string
	asked := map[string]acks.Reader{}
	occupant, control, messages := rooms.OccupantID(c.State(), r.JID, iq.From), c.State(), c.Messages()
	seesProgress := func(q acks.Request) bool { return q.Author == occupant || supervises(who) }

	read := func(context.Context) error {
		acks.Each(messages, r.JID.String(), func(q acks.Request) {
			if q.Closed || !isRecent(q) {
				return
			}

			reader, isAsked := acks.ReaderOf(messages, q.ID, occupant)
			if isAsked {
				asked[q.ID] = reader
			}
			if (isAsked || seesProgress(q)) && f.r.May(iq.From, router.ShareRoom, authorOf(control, q)) {
				concerning, ids = append(concerning, q), append(ids, q.Message)
			}
		})
		slices.SortFunc(concerning, byNumber)
		return nil
	}

	write := func(c *router.Ctx, existing []string, err error) {
		b := stanza.NewBuilder("").Open("requests", nsAcknowledge)
		slices.Sort(existing)
		for _, q := range concerning {
			if _, exists := slices.BinarySearch(existing, q.Message); !exists {
				continue
			}

			reader, isAsked := asked[q.ID]
			b.Open("request", "", "id", q.ID, "message", q.Message)
			if isAsked && reader.Acknowledged.IsZero() {
				b.Attr("state", "pending")
			} else if isAsked {
				b.Attr("state", "acknowledged")
			}
			if seesProgress(q) {
				writeCounts(b, q)
			}
			b.Close()
		}
		r.ReplyWith(iq, b)(c, err)
	}

	c.Async(read, func(c *router.Ctx, err error) {
		if err != nil {
			write(c, nil, err)
			return
		}
		f.archive.Existing(c, ids, write)
	})
}

func byNumber(a, b acks.Request) int { return cmp.Compare(a.Number, b.Number) }

// withOwnRequest runs fn if a request is open, its message exists, and the sender is its author or a moderator.
func (f *Feature) withOwnRequest(c *router.Ctx, r rooms.Room, iq *stanza.Packet, who rooms.Access, el *stanza.Element, fn func(*router.Ctx, acks.Request)) {
	ended := stanza.NewError(stanza.ItemNotFound, "the message was corrected or deleted")
	q, ok := acks.Get(c.Messages(), r.JID.String(), el.Attr("id"))
	if !ok || q.Closed {
		r.Refuse(c, iq, ended)
		return
	}
	if q.Author != rooms.OccupantID(c.State(), r.JID, iq.From) && !supervises(who) {
		r.Refuse(c, iq, stanza.NewError(stanza.Forbidden, "only the author and the room's moderators may do that"))
		return
	}

	f.archive.Existing(c, []string{q.Message}, func(c *router.Ctx, existing []string, err error) {
		switch {
		case err != nil:
			r.Refuse(c, iq, stanza.FromFault(err))
		case len(existing) == 0:
			r.Refuse(c, iq, ended)
		default:
			fn(c, q)
		}
	})
}

// accountOf returns the present JID of a reader; false if the account was deleted.
func accountOf(control fsm.Reader, q acks.Request, reader acks.Reader) (jid.JID, bool) {
	who, err := jid.Parse(compliance.PresentName(control, reader.JID, q.Time))
	return who, err == nil && !user.IsAlias(who.String()) && rooms.OccupantID(control, jid.MustParse(q.Room), who) == reader.Occupant
}

// listMissing answers with a page of the readers who have not acknowledged. Only those who may read the member list get names.
func (f *Feature) listMissing(c *router.Ctx, r rooms.Room, iq *stanza.Packet, who rooms.Access, q acks.Request, after string) {
	named := supervises(who) || who.ReadsMembers
	b := stanza.NewBuilder("").Open("missing", nsAcknowledge, "id", q.ID, "anonymous", visible.Flag(!named))
	writeCounts(b, q)
	if !named {
		c.Reply(iq.Result(b.Bytes()))
		return
	}

	control, messages := c.State(), c.Messages()
	nameOf := func(account jid.JID) string {
		if f.rooms.IsFederated(iq.From) { // as in the member list
			return ""
		}
		return state.DisplayName(control, account.String())
	}

	c.Async(func(context.Context) error {
		listed := 0
		acks.EachReader(messages, q.ID, after, func(reader acks.Reader) bool {
			if !reader.Acknowledged.IsZero() {
				return true
			}

			if account, exists := accountOf(control, q, reader); exists && f.r.May(iq.From, router.ShareRoom, account) {
				b.Leaf("user", "", "jid", account.String(), "name", nameOf(account))
			}
			listed++
			if listed == missingPage {
				b.Leaf("more", "", "after", reader.Occupant)
			}
			return listed < missingPage
		})
		return nil
	}, r.ReplyWith(iq, b))
}

// remind sends a chat message from the server to the local readers who have not acknowledged, and answers with their number.
func (f *Feature) remind(c *router.Ctx, r rooms.Room, iq *stanza.Packet, q acks.Request) {
	text := fmt.Sprintf("Please open the room %s in the web chat, and acknowledge the message of %s UTC.", r.JID, q.Time.Format("2006-01-02 15:04"))
	children := stanza.NewBuilder("").TextElement("body", "", text).
		Leaf("reminder", nsAcknowledge, "room", q.Room, "name", r.Config().Name, "message", q.Message).Bytes()
	topic := fmt.Sprint(q.ID, " ", time.Now().Truncate(reminderPeriod).Unix())
	b := stanza.NewBuilder("").Open("reminded", nsAcknowledge)

	present, open := map[jid.JID]bool{}, !r.Config().MembersOnly
	for o := range r.Occupants() {
		present[o.User] = true
	}

	c.Async(func(ctx context.Context) error {
		var due []jid.JID
		control := f.r.State()
		acks.EachReader(f.r.Messages(), q.ID, "", func(reader acks.Reader) bool {
			if !reader.Acknowledged.IsZero() {
				return true
			}
			who, exists := accountOf(control, q, reader)
			if !exists || !f.r.May(iq.From.Bare(), router.Contact, who) {
				return true
			}

			is := state.PersonOf(control, r.JID, who).Affiliation
			if present[who] || is >= state.Member || open && is != state.Outcast {
				due = append(due, who)
			}
			return true
		})

		sent, err := f.sendReminders(ctx, due, topic, children)
		b.Attr("count", strconv.Itoa(sent))
		return err
	}, r.ReplyWith(iq, b))
}

// sendReminders skips the users who have got a message on the topic, so a failed call can be repeated.
func (f *Feature) sendReminders(ctx context.Context, users []jid.JID, topic string, children []byte) (sent int, _ error) {
	for batch := range slices.Chunk(users, reminderBatch) {
		var entries []*log.Entry
		for _, who := range batch {
			entry, err := notice.Entry(f.r, who, topic, children)
			if err != nil {
				return sent, err
			}
			if entry != nil {
				entries = append(entries, entry)
			}
		}

		if len(entries) == 0 {
			continue
		}
		if err := capture.Write(ctx, f.r, entries...); err != nil {
			return sent, err
		}
		sent += len(entries)
	}
	return sent, nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{roomsapi.OpAcknowledgements.Handle(f.opAcknowledgements)}
}

func (f *Feature) opAcknowledgements(ctx context.Context, in *roomsapi.RequestQuery) (*roomsapi.Acknowledgements, error) {
	room, err := f.rooms.ParseRoom("room.acknowledgements", in.Room)
	if err != nil {
		return nil, err
	}

	var found []acks.Request
	control, messages := f.r.State(), f.r.Messages()
	view := new(revision.Index).Archive(ctx, messages, room.String(), true)
	acks.Each(messages, room.String(), func(q acks.Request) {
		if in.Request == "" || in.Request == q.ID {
			found = append(found, q)
		}
	})
	ended := f.endedRequests()
	found = slices.DeleteFunc(found, func(q acks.Request) bool {
		m, stored := message.ByID(messages, q.Room, q.Message)
		return ended(q) || stored && view.Apply(&m) == revision.Retracted
	})
	slices.SortFunc(found, byNumber)
	if in.Request != "" && len(found) == 0 {
		return nil, fault.New(fault.NotFound, "room.acknowledgements", in.Request, textNoRequest.Text())
	}

	out := &roomsapi.Acknowledgements{Requests: []roomsapi.Request{}}
	for _, q := range found {
		out.Requests = append(out.Requests, roomsapi.Request{ID: q.ID, Time: q.Time, Author: authorOf(control, q).String(), Acknowledged: q.Acknowledged, Asked: q.Asked, Replaced: q.Closed})
	}
	if in.Request != "" {
		out.Readers = readersOf(control, messages, found[0])
	}
	return out, view.Err()
}

// readersOf lists a request's readers, the missing ones first. A deleted account has the JID that it had then.
func readersOf(control, messages fsm.Reader, q acks.Request) (all []roomsapi.Reader) {
	acks.EachReader(messages, q.ID, "", func(reader acks.Reader) bool {
		one := roomsapi.Reader{JID: reader.JID, Time: reader.Acknowledged, Acknowledged: !reader.Acknowledged.IsZero()}
		if who, exists := accountOf(control, q, reader); exists {
			one.JID = who.String()
		} else {
			one.Deleted = true
		}
		all = append(all, one)
		return true
	})

	slices.SortFunc(all, func(a, b roomsapi.Reader) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.JID, b.JID)) })
	return all
}

// export writes what a user was asked to acknowledge in a room.
func (f *Feature) export(room, who jid.JID, b *stanza.Builder) {
	occupant := rooms.OccupantID(f.r.State(), room, who)
	acks.Each(f.r.Messages(), room.String(), func(q acks.Request) {
		reader, asked := acks.ReaderOf(f.r.Messages(), q.ID, occupant)
		if !asked {
			return
		}
		b.Open("acknowledgement", userdata.NSAccess, "room", q.Room, "message", q.Message, "asked", q.Time.Format(time.RFC3339))
		if !reader.Acknowledged.IsZero() {
			b.Attr("acknowledged", reader.Acknowledged.Format(time.RFC3339))
		}
		b.Close().Text("\n")
	})
}
