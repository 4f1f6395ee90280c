// Package state stores, in the message log, who was asked to acknowledge a MUC room's message and who has done so.
//
// Callers: the entry that stores a message opens its request; the acknowledgements feature proposes the rest, and reads.
//
// Invariants: a request exists exactly if its message was stored; its readers never change, and its counters equal
// their rows; an acknowledgement and its compliance record are one entry, whose cost does not depend on the readers.
package state

import (
	"encoding/binary"
	"iter"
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
	Requests = fsm.NewTable[requestKey, *pb.RequestRow]("acknowledgements.requests", fsm.Naming(fsm.WithMessage, fsm.Exported)).Since(log.Departments)
	readers  = fsm.NewTable[readerKey, *pb.Reader]("acknowledgements.readers", fsm.Naming(fsm.WithMessage, fsm.Exported)).Since(log.Departments).Unwatched()
	counts   = fsm.NewTable[string, requestCount]("acknowledgements.counts", fsm.Impersonal).Since(log.Departments).Unwatched() // by room
)

type (
	requestKey struct{ Room, ID string }
	readerKey  struct{ Request, Occupant string }
)

// requestCount is stored as a varint.
type requestCount uint64

func (n *requestCount) EncodeStored() []byte { return binary.AppendUvarint(nil, uint64(*n)) }

func (n *requestCount) DecodeStored(stored []byte) {
	value, _ := binary.Uvarint(stored)
	*n = requestCount(value)
}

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
	if err != nil || Requests.Has(tx, requestKey{room, body.Id}) || body.Id == "" || len(body.Readers) > MaxReaders {
		return errMalformed.New(room)
	}

	if replaced, ok := Requests.Get(tx, requestKey{room, body.Replaces}); ok {
		replaced.Closed = true
		Requests.Put(tx, requestKey{room, body.Replaces}, replaced)
	}

	row := &pb.RequestRow{Author: body.Author, AuthorJid: authorJID, ClientIds: body.ClientIds, Number: tx.Number(), Message: archiveID, Time: tx.Time().UnixNano()}
	seen := make(map[string]bool, len(body.Readers))
	for _, r := range body.Readers {
		if !seen[r.Occupant] {
			seen[r.Occupant] = true
			row.Asked++
			readers.Insert(tx, readerKey{body.Id, r.Occupant}, &pb.Reader{Jid: r.Jid})
		}
	}

	Requests.Put(tx, requestKey{room, body.Id}, row)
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
	row, exists := Requests.Get(tx, requestKey{body.Room, body.Id})
	reader, asked := readers.Get(tx, readerKey{body.Id, body.Occupant})
	switch {
	case !exists, !asked:
		return errNotAsked.New(body.Room)
	case reader.Acknowledged != 0:
		return nil
	case row.Closed:
		return errClosed.New(body.Room)
	}

	reader.Acknowledged = tx.Time().UnixNano()
	row.Acknowledged++
	readers.Put(tx, readerKey{body.Id, body.Occupant}, reader)
	Requests.Put(tx, requestKey{body.Room, body.Id}, row)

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
	key := requestKey{body.Room, body.Id}
	row, ok := Requests.Get(tx, key)
	if !ok {
		return nil
	}

	if readers.Range(tx, body.Id).Limit(maxDeleted).Delete(tx) == maxDeleted {
		row.Closed = true
		Requests.Put(tx, key, row)
		return nil
	}
	Requests.Delete(tx, key)
	addToCount(tx, body.Room, -1)
	return nil
}

func addToCount(tx *fsm.Tx, room string, change int) {
	n := Count(tx, room) + change
	counts.PutOrDelete(tx, room, requestCount(n), n > 0)
}

// Count returns the number of a room's requests, including the closed ones.
func Count(r fsm.Reader, room string) int { return int(counts.Value(r, room)) }

func requestOf(key requestKey, row *pb.RequestRow) Request {
	return Request{
		Room: key.Room, ID: key.ID, Author: row.Author, AuthorJID: row.AuthorJid, ClientIDs: row.ClientIds,
		Number: row.Number, Message: row.Message, Time: time.Unix(0, row.Time).UTC(),
		Asked: int(row.Asked), Acknowledged: int(row.Acknowledged), Closed: row.Closed,
	}
}

// Get returns a request.
func Get(r fsm.Reader, room, id string) (Request, bool) {
	key := requestKey{room, id}
	row, ok := Requests.Get(r, key)
	if !ok {
		return Request{}, false
	}
	return requestOf(key, row), true
}

// Each calls fn for the requests of a room, in no useful order.
func Each(r fsm.Reader, room string, fn func(Request)) {
	for key, row := range Requests.All(r, room) {
		fn(requestOf(key, row))
	}
}

// All yields the requests of all rooms. It reads them in pages, so the caller may wait in between.
func All(r fsm.Reader) iter.Seq[Request] {
	return func(yield func(Request) bool) {
		for rest := Requests.Range(r); ; {
			page := rest.Limit(pageSize).Map(requestOf)
			for _, q := range page {
				rest = rest.After(requestKey{q.Room, q.ID})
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

func readerOf(occupant string, row *pb.Reader) Reader {
	out := Reader{Occupant: occupant, JID: row.Jid}
	if row.Acknowledged != 0 {
		out.Acknowledged = time.Unix(0, row.Acknowledged).UTC()
	}
	return out
}

// ReaderOf returns one reader of a request; false if that occupant was not asked.
func ReaderOf(r fsm.Reader, id, occupant string) (Reader, bool) {
	row, asked := readers.Get(r, readerKey{id, occupant})
	return readerOf(occupant, row), asked
}

// EachReader calls fn for the readers of a request whose occupant ID sorts after a given one, until it returns false.
func EachReader(r fsm.Reader, id, after string, fn func(Reader) bool) {
	for key, row := range readers.Range(r, id).After(readerKey{id, after}).All() {
		if !fn(readerOf(key.Occupant, row)) {
			return
		}
	}
}
