// Package state stores, in the message log, who was asked to acknowledge a MUC room's message and who has done so.
//
// Callers: the entry that stores a message opens its request; the rooms feature proposes the rest, and reads.
//
// Invariants: a request exists exactly if its message was stored; its readers never change, and its counters equal
// their rows; an acknowledgement and its compliance record are one entry, whose cost does not depend on the readers.
package state

import (
	"encoding/binary"
	"iter"
	"slices"
	"time"

	pb "muster/feature/messaging/acknowledgements/state/acknowledgementspb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Namespace is that of requests and acknowledgements (docs/xmpp.md).
const Namespace = "urn:muster:acknowledge:0"

// Limits of requests.
const (
	MaxReaders  = 20_000 // of one request: they are written in one entry
	MaxRequests = 5000   // of one room in a year
	pageSize    = 2000   // requests in one read
	maxDeleted  = 2000   // readers that one entry deletes
)

// Tables of this module.
var (
	Requests = fsm.NewTable[[]byte, []byte]("acknowledgements.requests", fsm.Naming(fsm.WithMessage, fsm.Exported)).Since(log.Departments)            // room, request ID → RequestRow
	readers  = fsm.NewTable[[]byte, []byte]("acknowledgements.readers", fsm.Naming(fsm.WithMessage, fsm.Exported)).Since(log.Departments).Unwatched() // request ID, occupant ID → Reader
	counts   = fsm.NewTable[[]byte, []byte]("acknowledgements.counts", fsm.Impersonal).Since(log.Departments).Unwatched()                             // room → number of requests
)

// Module returns the message log's module of acknowledgements.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "feature/messaging/acknowledgements/state",
		Tables:   []fsm.AnyTable{Requests, readers, counts},
		Handlers: map[log.Kind]fsm.Handler{log.Acknowledge: fsm.Handle(acknowledge), log.AcknowledgeCleanUp: fsm.Handle(cleanUp)},
	}
}

// Reader is a user who was asked.
type Reader struct {
	Occupant     string    // ID (XEP-0421), which stays with the account
	JID          string    // bare, at the time of the request
	Acknowledged time.Time // zero: not yet
}

// Request asks for the acknowledgement of one version of a message.
type Request struct {
	Room, ID  string
	Author    string   // occupant ID
	AuthorJID string   // bare, at the time of the request
	ClientIDs []string // by which a correction can refer to the message
	Number    uint64   // of the message
	Message   string   // its archive ID
	Time      time.Time

	Asked, Acknowledged int
	Closed              bool // a correction has replaced it, or it is being deleted
}

// Attachment encodes a request's ID, Author and ClientIDs for the entry that stores its message. It closes the request
// that it replaces, if any.
func Attachment(q Request, replaces string, asked []Reader) []byte {
	body := &pb.Open{Id: q.ID, Author: q.Author, Replaces: replaces}
	for _, id := range q.ClientIDs {
		body.ClientIds = append(body.ClientIds, fsm.Text(id))
	}
	for _, r := range asked {
		body.Readers = append(body.Readers, &pb.Reader{Occupant: r.Occupant, Jid: r.JID})
	}
	return fsm.Encode(body)
}

var (
	errMalformed = fault.Declare("acknowledgement.malformed", fault.BadRequest, "the request for acknowledgements is malformed")
	errNotAsked  = fault.Declare("acknowledgement.not-asked", fault.NotFound, "you were not asked to acknowledge this message, or the request has ended")
	errClosed    = fault.Declare("acknowledgement.closed", fault.Conflict, "the message was corrected or deleted meanwhile; read it again")
)

// Open stores the request of the message that tx stores, from an Attachment.
func Open(tx *fsm.Tx, attachment []byte, room, authorJID, archiveID string) error {
	var body pb.Open
	err := (&log.Entry{Kind: log.Acknowledge, Body: attachment}).Unmarshal(&body)
	if _, taken := tx.Get(Requests, fsm.Key(room, body.Id)); err != nil || taken || body.Id == "" || len(body.Readers) > MaxReaders {
		return errMalformed.New(room)
	}

	var replaced pb.RequestRow
	if fsm.Load(tx, Requests, fsm.Key(room, body.Replaces), &replaced) {
		replaced.Closed = true
		tx.Save(Requests, fsm.Key(room, body.Replaces), &replaced)
	}

	row := &pb.RequestRow{Author: body.Author, AuthorJid: authorJID, ClientIds: body.ClientIds, Number: tx.Number(), Message: archiveID, Time: tx.Time().UnixNano()}
	seen := make(map[string]bool, len(body.Readers))
	for _, r := range body.Readers {
		if !seen[r.Occupant] {
			seen[r.Occupant] = true
			row.Asked++
			tx.Insert(readers, fsm.Key(body.Id, r.Occupant), fsm.Encode(&pb.Reader{Jid: r.Jid}))
		}
	}

	tx.Save(Requests, fsm.Key(room, body.Id), row)
	addToCount(tx, room, 1)
	return nil
}

// AcknowledgeEntry records a reader's acknowledgement, once. record is a compliance.EventEntry, or nil. Faults: NotFound, Conflict.
func AcknowledgeEntry(room, id, occupant string, record *log.Entry) *log.Entry {
	body := &pb.Acknowledge{Room: room, Id: fsm.Text(id), Occupant: occupant}
	if record != nil {
		body.Record = record.Body
	}
	return log.New(log.Acknowledge, body)
}

func acknowledge(tx *fsm.Tx, body *pb.Acknowledge) error {
	var row pb.RequestRow
	var reader pb.Reader
	switch {
	case !fsm.Load(tx, Requests, fsm.Key(body.Room, body.Id), &row), !fsm.Load(tx, readers, fsm.Key(body.Id, body.Occupant), &reader):
		return errNotAsked.New(body.Room)
	case reader.Acknowledged != 0:
		return nil
	case row.Closed:
		return errClosed.New(body.Room)
	}

	reader.Acknowledged = tx.Time().UnixNano()
	row.Acknowledged++
	tx.Save(readers, fsm.Key(body.Id, body.Occupant), &reader)
	tx.Save(Requests, fsm.Key(body.Room, body.Id), &row)

	if len(body.Record) == 0 {
		return nil
	}
	return compliance.ApplyEvent(tx, body.Record)
}

// DeleteEntry closes a request and deletes some of its readers, and with the last of them the request.
func DeleteEntry(room, id string) *log.Entry {
	return log.New(log.AcknowledgeCleanUp, &pb.Delete{Room: room, Id: id})
}

func cleanUp(tx *fsm.Tx, body *pb.Delete) error {
	var row pb.RequestRow
	key := fsm.Key(body.Room, body.Id)
	if !fsm.Load(tx, Requests, key, &row) {
		return nil
	}

	var due [][]byte
	tx.Scan(readers, fsm.Prefix(body.Id), nil, func(k, _ []byte) bool {
		due = append(due, slices.Clone(k))
		return len(due) < maxDeleted
	})
	for _, k := range due {
		tx.Delete(readers, k)
	}

	if len(due) == maxDeleted {
		row.Closed = true
		tx.Save(Requests, key, &row)
		return nil
	}
	tx.Delete(Requests, key)
	addToCount(tx, body.Room, -1)
	return nil
}

func addToCount(tx *fsm.Tx, room string, change int) {
	if n := Count(tx, room) + change; n > 0 {
		tx.Put(counts, []byte(room), binary.AppendUvarint(nil, uint64(n)))
	} else {
		tx.Delete(counts, []byte(room))
	}
}

// Count returns the number of a room's requests, including the closed ones.
func Count(r fsm.Reader, room string) int {
	value, _ := r.Get(counts, []byte(room))
	n, _ := binary.Uvarint(value) // 0 without a row
	return int(n)
}

func requestOf(key []byte, row *pb.RequestRow) Request {
	parts := fsm.SplitKey(key)
	return Request{
		Room: parts[0], ID: parts[1], Author: row.Author, AuthorJID: row.AuthorJid, ClientIDs: row.ClientIds,
		Number: row.Number, Message: row.Message, Time: time.Unix(0, row.Time).UTC(),
		Asked: int(row.Asked), Acknowledged: int(row.Acknowledged), Closed: row.Closed,
	}
}

// Get returns a request.
func Get(r fsm.Reader, room, id string) (Request, bool) {
	var row pb.RequestRow
	key := fsm.Key(room, id)
	if !fsm.Load(r, Requests, key, &row) {
		return Request{}, false
	}
	return requestOf(key, &row), true
}

// Each calls fn for the requests of a room, in no useful order.
func Each(r fsm.Reader, room string, fn func(Request)) {
	for key, row := range fsm.Rows[pb.RequestRow](r, Requests, fsm.Prefix(room)) {
		fn(requestOf(key, row))
	}
}

// All yields the requests of all rooms. It reads them in pages, so the caller may wait in between.
func All(r fsm.Reader) iter.Seq[Request] {
	return func(yield func(Request) bool) {
		for from := []byte{}; ; {
			var page []Request
			r.Scan(Requests, nil, from, func(key, value []byte) bool {
				var row pb.RequestRow
				fsm.Decode(Requests, value, &row)
				page = append(page, requestOf(key, &row))
				return len(page) < pageSize
			})

			for _, q := range page {
				from = fsm.Prefix(q.Room, q.ID)
				if !yield(q) {
					return
				}
			}
			if len(page) < pageSize {
				return
			}
		}
	}
}

func readerOf(occupant string, value []byte) Reader {
	var row pb.Reader
	fsm.Decode(readers, value, &row)

	out := Reader{Occupant: occupant, JID: row.Jid}
	if row.Acknowledged != 0 {
		out.Acknowledged = time.Unix(0, row.Acknowledged).UTC()
	}
	return out
}

// ReaderOf returns one reader of a request; false if that occupant was not asked.
func ReaderOf(r fsm.Reader, id, occupant string) (Reader, bool) {
	value, asked := r.Get(readers, fsm.Key(id, occupant))
	return readerOf(occupant, value), asked
}

// EachReader calls fn for the readers of a request whose occupant ID sorts after a given one, until it returns false.
func EachReader(r fsm.Reader, id, after string, fn func(Reader) bool) {
	r.Scan(readers, fsm.Prefix(id), fsm.Prefix(id, after), func(k, v []byte) bool { return fn(readerOf(string(k[len(id)+1:]), v)) })
}
