// Package acknowledgements lets the author of a message in a MUC room ask its readers to confirm that they have read it.
//
// Such a message is stored with the list of its readers: the room's members and occupants at that moment. An
// acknowledgement changes one row. Only the reader's own clients and the author hear of it.
package acknowledgements

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"time"

	acks "muster/feature/messaging/acknowledgements/state"
	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/state"
	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

const nsAcknowledge = acks.Namespace

// featureRequests tells a client that the room has requests to ask for.
const featureRequests = nsAcknowledge + "#requests"

const (
	requestYear      = 365 * 24 * time.Hour // for which a request counts toward acks.MaxRequests, and is listed for clients
	progressPause    = time.Second          // between two counts that an author is sent
	maxAcknowledging = 32                   // acknowledgements that a node writes at a time
	maxClientIDs     = 20                   // of the versions of one message
)

// Feature extends rooms with acknowledgements.
type Feature struct {
	r        *router.Router
	rooms    *rooms.Feature
	archive  *archive.Feature
	recorder *capture.Recorder

	acknowledging chan struct{} // has an element for each acknowledgement that is being written
}

// New returns the feature.
func New(muc *rooms.Feature, history *archive.Feature, recorder *capture.Recorder) *Feature {
	return &Feature{rooms: muc, archive: history, recorder: recorder, acknowledging: make(chan struct{}, maxAcknowledging)}
}

// MessageState implements router.MessageStateful.
func (*Feature) MessageState() fsm.Module { return acks.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	if f.r.MessageLog() == nil {
		return nil // no message log: there are no rooms
	}

	f.rooms.Extend(rooms.Extension{
		Namespace:       nsAcknowledge,
		Reserved:        true,
		IQ:              f.answer,
		Features:        features,
		RefuseTransient: refuseTransient,
		Complete:        f.addRequest,
		Export:          f.export,
	})
	reg.HandleIQ(router.Account, nsAcknowledge, "acknowledge", f.acknowledgeAtAccount)
	reg.Watch(acks.Requests, f.requestChanged)
	reg.Schedule(router.Job{Name: "acknowledgements", Every: time.Hour, Delayed: true, Step: f.deleteEndedRequests})
	return nil
}

func features(c *router.Ctx, r rooms.Room, asker jid.JID) []string {
	if acks.Count(c.Messages(), r.JID.String()) > 0 && r.Access(c, asker).Check(rooms.ToRead) == nil {
		return []string{featureRequests}
	}
	return nil
}

func asks(m *rooms.Message) bool { return m.Sent.Has(nsAcknowledge, "request") }

func refuseTransient(m *rooms.Message) *stanza.Error {
	if asks(m) {
		return stanza.NewError(stanza.NotAcceptable, "a message that is not stored cannot request acknowledgements")
	}
	return nil
}

// addRequest gives a post its request, if the author asks for acknowledgements or corrects a message that did.
func (f *Feature) addRequest(c *router.Ctx, r rooms.Room, m *rooms.Message) *stanza.Error {
	earlier := requestCorrectedBy(c, r, m)
	wanted := asks(m) || earlier.ID != ""
	if !wanted || !rooms.IsPost(m.Out) {
		return nil
	}
	if atRequestLimit(c, r) {
		return stanza.NewError(stanza.NotAcceptable, fmt.Sprintf("this room has reached the limit of %d requests for acknowledgement in a year; send the message without one", acks.MaxRequests))
	}

	people := r.Audience(c)
	delete(people, m.Author.User.String())
	if len(people) > acks.MaxReaders {
		return stanza.NewError(stanza.NotAcceptable, fmt.Sprintf("acknowledgement can be requested from at most %d users; send the message without the request", acks.MaxReaders))
	}

	q := acks.Request{ID: rand.Text(), Author: m.Author.ID, ClientIDs: withClientIDs(earlier.ClientIDs, m.Out)}
	m.Out = m.Out.With(stanza.NewBuilder("").Leaf("request", nsAcknowledge, "id", q.ID).Bytes())
	m.Put.Acknowledgement = acks.Attachment(q, earlier.ID, f.readers(c, r, m.Author.User, people))
	return nil
}

func isRecent(q acks.Request) bool { return time.Since(q.Time) < requestYear }

func atRequestLimit(c *router.Ctx, r rooms.Room) bool {
	if acks.Count(c.Messages(), r.JID.String()) < acks.MaxRequests {
		return false
	}

	recent := 0
	acks.Each(c.Messages(), r.JID.String(), func(q acks.Request) {
		if isRecent(q) {
			recent++
		}
	})
	return recent >= acks.MaxRequests
}

// requestCorrectedBy returns the newest open request for the message that an occupant corrects; zero if there is none.
func requestCorrectedBy(c *router.Ctx, r rooms.Room, m *rooms.Message) (newest acks.Request) {
	id := revision.CorrectedID(m.Out)
	if id == "" || acks.Count(c.Messages(), r.JID.String()) == 0 {
		return newest
	}

	acks.Each(c.Messages(), r.JID.String(), func(q acks.Request) {
		named := q.Message == id || slices.Contains(q.ClientIDs, id)
		if named && q.Author == m.Author.ID && !q.Closed && q.Number > newest.Number {
			newest = q
		}
	})
	return newest
}

// withClientIDs adds the IDs by which a correction can name a message. Those of the original are never dropped.
func withClientIDs(earlier []string, p *stanza.Packet) []string {
	all := slices.Clone(earlier[:min(len(earlier), maxClientIDs)])
	origin, _ := p.Child(stanza.NSStanzaID, "origin-id")
	for _, id := range []string{p.ID, p.Element(origin).Attr("id"), revision.CorrectedID(p)} {
		if id != "" && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return all
}

// readers returns those of some people who can read an author's message.
func (f *Feature) readers(c *router.Ctx, r rooms.Room, author jid.JID, people map[string]bool) (all []acks.Reader) {
	for name := range people { // order: independent rows
		who := jid.MustParse(name)
		if !f.r.May(author, router.Pick, who) {
			continue
		}

		if present := r.OccupantsOf(who); len(present) > 0 {
			all = append(all, acks.Reader{Occupant: present[0].ID, JID: name})
		} else {
			all = append(all, acks.Reader{Occupant: rooms.OccupantID(c.State(), r.JID, who), JID: name})
		}
	}
	return all
}

// acknowledgeAtAccount takes a local user's acknowledgement in the user's own actor, so that a crowd does not queue at the room.
func (f *Feature) acknowledgeAtAccount(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	room, err := jid.Parse(el.Attr("room"))
	switch {
	case !c.Own(): // as for a user who does not exist
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
	case err != nil || !f.rooms.Serves(room) || iq.Type != stanza.TypeSet:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "send an IQ of type set that names a room of this cluster")))
	default:
		f.acknowledge(c, iq, room.Bare(), el.Attr("id"))
	}
}

// acknowledge answers once the acknowledgement is committed. The log decides whether the sender was asked.
func (f *Feature) acknowledge(c *router.Ctx, iq *stanza.Packet, room jid.JID, id string) {
	var notice []byte
	write := func(ctx context.Context) (err error) {
		select { // a crowd waits here, and not in the log's queue, where chat would wait behind it
		case f.acknowledging <- struct{}{}:
			defer func() { <-f.acknowledging }()
		case <-ctx.Done():
			return fault.New(fault.Unavailable, "room.acknowledge", "", "the server is busy with other acknowledgements; try again")
		}

		notice, err = f.writeAcknowledgement(ctx, iq.From, room, id)
		return err
	}

	// Work that holds a session's input is urgent, so a crowd's would start ahead of chat. It would also delay the
	// reader's own messages.
	aside := &router.Ctx{Actor: c.Actor}
	aside.Async(write, func(c *router.Ctx, err error) {
		if err != nil {
			c.ReplyFault(iq, err)
			return
		}
		c.Reply(iq.Result(nil))
		f.r.RoutePacket(stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", room, iq.From.Bare(), notice))
	})
}

// writeAcknowledgement returns the notice for the reader's clients. Faults: NotFound, Forbidden, Conflict.
func (f *Feature) writeAcknowledgement(ctx context.Context, client, room jid.JID, id string) (notice []byte, _ error) {
	q, err := f.awaitRequest(ctx, room, id)
	if err != nil {
		return nil, err
	}

	control, reader := f.r.State(), client.Bare()
	author, occupant := authorOf(control, q), rooms.OccupantID(control, room, reader)
	if !f.r.May(reader, router.ShareRoom, author) {
		return nil, fault.New(fault.Forbidden, "room.acknowledge", "", router.WallText)
	}

	var record *log.Entry
	if f.recorder.Covers(room, reader, author) {
		rec, identity := preserve.AcknowledgementRecord(q, occupant, client, author)
		record = compliance.EventEntry(control, rec, identity)
	}
	return preserve.AcknowledgementNotice(q), capture.Write(ctx, f.r, acks.AcknowledgeEntry(room.String(), id, occupant, record))
}

// awaitRequest also finds a request whose message the room has delivered before this node has applied it.
func (f *Feature) awaitRequest(ctx context.Context, room jid.JID, id string) (acks.Request, error) {
	if q, known := acks.Get(f.r.Messages(), room.String(), id); known {
		return q, nil
	}

	// An empty entry brings this node's message log up to date.
	if err := capture.Write(ctx, f.r, message.TakenEntry(nil, nil)); err != nil {
		return acks.Request{}, err
	}

	q, known := acks.Get(f.r.Messages(), room.String(), id)
	if !known {
		return q, fault.New(fault.NotFound, "room.acknowledge", "", "this request for acknowledgement has ended")
	}
	return q, nil
}

// authorOf returns the present JID of a request's author.
func authorOf(control fsm.Reader, q acks.Request) jid.JID {
	author, _ := jid.Parse(compliance.PresentName(control, q.AuthorJID, q.Time)) // the room wrote it
	return author
}

// counting has the IDs of a room's requests whose author is about to be sent the count.
type counting map[string]bool

// requestChanged sends an author the count of acknowledgements, at most once in progressPause.
func (f *Feature) requestChanged(ch fsm.Change) {
	if ch.After == nil {
		return
	}

	key := acks.Requests.KeyOf(ch)
	f.r.ActiveBackground(jid.MustParse(key.Room), func(c *router.Ctx) {
		due, id := *router.Value(c.Actor, f, func() *counting { return &counting{} }), key.ID
		if due[id] {
			return
		}

		due[id] = true
		c.After(progressPause, func(c *router.Ctx) {
			f.rooms.In(c, func(c *router.Ctx, r rooms.Room) {
				delete(due, id)
				sendProgress(c, r, id)
			})
		})
	})
}

func sendProgress(c *router.Ctx, r rooms.Room, id string) {
	q, ok := acks.Get(c.Messages(), r.JID.String(), id)
	if !ok || q.Closed {
		return
	}

	b := stanza.NewBuilder("").Open("progress", nsAcknowledge, "id", id)
	writeCounts(b, q)
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", r.JID, jid.JID{}, b.Bytes())
	for _, o := range r.OccupantsOf(authorOf(c.State(), q)) {
		if o.ID == q.Author {
			r.Send(c, o, p)
		}
	}
}

func writeCounts(b *stanza.Builder, q acks.Request) {
	b.Attr("asked", strconv.Itoa(q.Asked))
	b.Attr("acknowledged", strconv.Itoa(q.Acknowledged))
}

// endedRequests returns a function that reports whether the message of a request is deleted. For a message in the
// external archive, that follows from the causes of deletion, so that neither the job nor a report depends on that archive.
func (f *Feature) endedRequests() func(acks.Request) bool {
	control, messages := f.r.State(), f.r.Messages()
	guard := compliance.NewGuard(control, messages, time.Now())
	purgedBelow := map[string]uint64{}
	message.EachEdit(messages, 0, func(e message.Edit) bool {
		if e.RenamedTo == "" {
			purgedBelow[e.Owner] = min(e.Before, e.Number)
		}
		return true
	})

	return func(q acks.Request) bool {
		if message.Archived(messages, q.Room, q.Number) {
			return false
		}
		if boundary, _ := message.Moved(messages); q.Number >= boundary.Number { // read second, because the message may just have moved
			return true
		}

		_, configured := state.Get(control, jid.MustParse(q.Room))
		destroyedLongAgo := !configured && guard.Now().Sub(q.Time) > requestYear // purges are listed only for some weeks
		expired := guard.Keeps(compliance.Item{Time: q.Time}, compliance.Age) == compliance.Deletable
		return q.Number < purgedBelow[q.Room] || destroyedLongAgo || expired
	}
}

// deleteEndedRequests deletes the requests that have lost their message. Nothing else deletes one, so it first records
// what a legal hold has not copied yet.
func (f *Feature) deleteEndedRequests(ctx context.Context) (more bool, err error) {
	ended := f.endedRequests()
	for q := range acks.All(f.r.Messages()) {
		if !ended(q) {
			continue
		}

		if err := preserve.Acknowledgements(ctx, f.r, compliance.Held(f.r.State()), q); err != nil {
			return false, err
		}
		for left := true; left; _, left = acks.Get(f.r.Messages(), q.Room, q.ID) {
			if err := capture.Write(ctx, f.r, acks.DeleteEntry(q.Room, q.ID)); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}
