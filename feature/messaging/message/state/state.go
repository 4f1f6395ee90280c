// Package state is the state machine of the message log. It stores every acknowledged message, the archives that
// contain it, and each recipient's offline queue of undelivered messages.
//
// Callers: the message feature proposes entries and delivers the messages that its watch reports; the archive feature
// reads pages. Control state is not visible here, so the proposer must already have checked the recipient's existence,
// blocking and archiving preferences.
//
// Invariants: a message has one number, its position in the total order of the log; a retry, identified by the
// session's input or the account's Origin, never gets a second one. Timestamps never decrease as numbers increase. A
// message's row exists as long as an archive or offline queue refers to it; an offline queue tracks the rows for which it holds the
// only reference.
package state

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	acknowledgements "muster/feature/messaging/acknowledgements/state"
	"muster/feature/messaging/message/state/messagepb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of entries.
const (
	MaxXML   = 1 << 20 // bytes of one stanza; edges admit less
	MaxSweep = 256     // messages that one Trim or Purge removes at the most
	maxTaken = 1 << 14 // messages that one Taken names
	remember = 1 << 14 // records after which the input of a session that is not on record is forgotten: far more than a proposal may be under way
)

// TablePrefix begins the names of all tables with messages, and so their keys in the store.
const TablePrefix = "message."

// Tables of this module.
var (
	Messages   = fsm.NewTable[uint64, *messagepb.MessageRow]("message.messages", fsm.Naming(fsm.WithMessage, fsm.Exported))  // by number
	archives   = fsm.NewTable[archiveKey, []byte]("message.archives", fsm.Naming(fsm.WithMessage, fsm.Internal)).Unwatched() // → direction, mark
	withTable  = fsm.NewTable[withKey, []byte]("message.with", fsm.Naming(fsm.WithMessage, fsm.Internal)).Unwatched()        // → mark
	origins    = fsm.NewTable[uint64, uint64]("message.origins", fsm.Naming(fsm.WithMessage, fsm.Internal))                  // hash of sender and Origin → number
	inputs     = fsm.NewTable[uint64, []byte]("message.inputs", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Unwatched()       // session → progress
	Sessions   = fsm.NewTable[uint64, *messagepb.Session]("message.sessions", fsm.Naming(fsm.AfterPeriod, fsm.Credential))
	endedTable = fsm.NewTable[endedKey, uint64]("message.ended", fsm.Naming(fsm.AfterPeriod, fsm.Internal))                // → session
	refusals   = fsm.NewTable[uint64, *messagepb.Refusals]("message.refusals", fsm.Naming(fsm.AfterPeriod, fsm.Internal))  // by session
	Queues     = fsm.NewTable[string, *messagepb.QueueRow]("message.inboxes", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)) // by owner
)

// Views for scans that must not decode each row or copy the JIDs of each key.
var (
	storedMessages = Messages.As[uint64, []byte]()
	storedArchives = archives.Bytes()
	storedWith     = withTable.Bytes()
	storedQueues   = Queues.Bytes()
)

type archiveKey struct {
	Owner  string
	Number uint64
}

type withKey struct {
	Owner, Other string
	Number       uint64
}

type endedKey struct {
	Entry uint64 // its number
	Place uint32 // in the entry
}

// Module returns the message log's module.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/messaging/message/state",
		Tables: []fsm.AnyTable{Messages, archives, withTable, origins, inputs, Sessions, endedTable, refusals, Queues, renames, boundary, edits, endedHolds, fences, transfers, keyTable, keyOrder, forgotten, transfersTo, ErasedLinks},
		Handlers: map[log.Kind]fsm.Handler{log.MessagePut: fsm.Handle(put), log.MessageAck: fsm.Handle(taken), log.SessionDelete: fsm.Handle(forget),
			log.MessageTrim: fsm.Handle(trim), log.MessageEndHold: fsm.Handle(endHold), log.MessagePurge: fsm.Handle(purge), log.MessageRename: fsm.Handle(rename), log.MessageMove: fsm.Handle(move),
			log.SessionPut: fsm.Handle(putSession), log.SessionClaim: claim, log.MessageFence: fsm.Handle(applyFence),
			log.MessageTransfers: fsm.Handle(adoptTransfers)},
		Redate: redate,
	}
}

// Put is a message to be kept.
type Put struct {
	From, To               string   // bare addresses of this cluster
	XML                    []byte   // the canonical stanza, with full addresses
	SenderID, RecipientID  uint64   // random
	Origin                 Origin   // by which a repetition is known; without an ID: none is
	Session, Input         uint64   // which input of which session it is; 0: from no session
	Claims                 uint64   // of the session, when its client sent it
	KeepSent, KeepReceived bool     // into the sender's, the recipient's archive
	Follows                bool     // live stanzas of the session went to the recipient before it, by another way
	Limit                  int      // how many messages may wait for the recipient; 0: this one does not wait
	Refusals               [][]byte // canonical stanzas: errors for earlier messages of the session that its client may not have
	Record                 []byte   // a compliance.Attachment; nil: the message is not recorded
	TransferTime           int64    // with TransferID, a router.Transfer by which a repeat from a peer cluster is known; 0: none
	TransferID             uint64
	ForPeer                bool   // it is queued for a peer cluster
	Hold                   uint64 // if not 0, the message is held unless EndHoldEntry has ended this hold

	Idempotency *Idempotency // nil: none
	Check       Check

	Acknowledgement []byte // an acknowledgements.Attachment; nil: none is requested
}

// PutEntry keeps a message. Its result is decoded by PutResult. Faults:
// Overloaded if too many messages wait for the recipient; Stale if the session was
// claimed since (ClaimEntry): what its client sends there has other numbers; Unavailable if its Check is outdated; BadRequest.
func PutEntry(p Put) *log.Entry {
	body := &messagepb.Put{From: p.From, To: p.To, Xml: p.XML, SenderId: p.SenderID, RecipientId: p.RecipientID,
		Session: p.Session, Input: p.Input, Claims: p.Claims, KeepSent: p.KeepSent, KeepReceived: p.KeepReceived, Follows: p.Follows, Limit: uint32(p.Limit), Refusals: p.Refusals, Record: p.Record,
		TransferTime: p.TransferTime, TransferId: p.TransferID, ForPeer: p.ForPeer, Idempotency: p.Idempotency, Checked: p.Check.Index, Fences: p.Check.fences}
	body.Acknowledgement = p.Acknowledgement
	if p.Hold != 0 {
		body.Hold = &messagepb.Hold{Id: p.Hold, KeepReceived: p.KeepReceived}
		body.ForPeer, body.KeepReceived = true, false
	}
	if p.Origin.ID != "" {
		body.Origin = p.Origin.hash(p.From)
	}
	return log.New(log.MessagePut, body)
}

// Origin is what makes a message the one that its client sent before. An
// origin-id is unique to the client that made it, not to the account (XEP-0359
// section 3.2), and clients that count begin anew when they start: a message is
// a repetition only if recipient and content are the same as well.
type Origin struct {
	Client  string // of the account, at each of its logins; "": one that cannot be told from others
	ID      string // the origin-id
	To      string // as the client addressed it; "": the ID says it all
	Content []byte // that is the same when the client sends the message again
}

// hash names a message of an account; never 0. A sender who makes two of its own collide only harms itself.
func (o Origin) hash(from string) uint64 {
	var d xxhash.Digest
	d.Reset()
	_, _ = d.WriteString(from)
	_, _ = d.WriteString("\x00")
	_, _ = d.WriteString(o.ID)
	if o.To != "" {
		_, _ = d.WriteString("\x00" + o.Client + "\x00" + o.To + "\x00") // no address holds that byte, and no XML
		_, _ = d.Write(o.Content)
	}
	return max(d.Sum64(), 1)
}

// Repeat tells whether a message had been kept before, and how that is known.
type Repeat byte

// The answers.
const (
	New        Repeat = iota
	SameInput         // the same input of the same session
	SameOrigin        // another input with an Origin that the account used before
)

// PutResult returns the message's number, and whether it had been kept before.
// The number of an input that was repeated out of turn is not known any more: 0.
func PutResult(value []byte) (number uint64, r Repeat) {
	if len(value) != 9 {
		return 0, New
	}
	return binary.BigEndian.Uint64(value), Repeat(value[8])
}

// Taken are messages that wait for their owner no longer: a client of his has them, or nobody is to get them.
type Taken struct {
	Owner   string // bare address
	Session uint64 // of the client; 0: one that is not on record, or no client
	Claims  uint64 // of the session then: to one that was claimed since the client does not have them
	Numbers []uint64
}

// TakenEntry says which messages wait no longer, and how far sessions have come.
func TakenEntry(taken []Taken, steps []Step) *log.Entry {
	body := &messagepb.Taken{}
	for _, s := range steps {
		body.Progress = append(body.Progress, &messagepb.Progress{Session: s.Session, Confirmed: s.Confirmed, Claims: s.Claims,
			Told: s.Told, Refusals: s.Refusals, Cursor: s.Cursor})
	}
	for _, t := range taken {
		body.Queues = append(body.Queues, &messagepb.Queue{Owner: t.Owner, Numbers: t.Numbers, Session: t.Session, Claims: t.Claims})
	}
	return log.New(log.MessageAck, body)
}

// Ended is a session that is over, as of its nth claim: one that was claimed since goes on.
type Ended struct{ Session, Claims uint64 }

// AnyClaim is for a session that is over wherever it is.
const AnyClaim = math.MaxUint64

// ForgetEntry forgets ended sessions. Their input is still recognised for a
// while: a retry of what they sent may be under way.
func ForgetEntry(ended ...Ended) *log.Entry {
	body := &messagepb.Forget{}
	last := 0
	for i, e := range ended {
		if body.Sessions, body.Claims = append(body.Sessions, e.Session), append(body.Claims, e.Claims); e.Claims > 0 {
			last = i + 1
		}
	}
	body.Claims = body.Claims[:last]
	return log.New(log.SessionDelete, body)
}

// TrimEntry removes the oldest messages, up to the one of that number, MaxSweep at
// the most. The result is 1 byte: whether there are more.
func TrimEntry(before uint64) *log.Entry {
	return log.New(log.MessageTrim, &messagepb.Trim{Before: before, Most: MaxSweep})
}

// TrimDeliveredEntry removes up to MaxSweep messages, except those that are queued or not exported yet. It requires cluster version 6.
func TrimDeliveredEntry(numbers []uint64) *log.Entry {
	return log.New(log.MessageTrim, &messagepb.Trim{Delivered: numbers})
}

// PurgeEntry removes an owner's messages below a number, MaxSweep at the most,
// from archive and offline queue. With keepFiles, it adds nothing to ErasedLinks. The result is 1 byte: whether there are more.
func PurgeEntry(owner string, before uint64, keepFiles bool) *log.Entry {
	return log.New(log.MessagePurge, &messagepb.Purge{Owner: owner, Before: before, Most: MaxSweep, KeepFiles: keepFiles})
}

// PurgeAccountEntry is PurgeEntry with the options of a tombstone, KeepQueue and Final.
func PurgeAccountEntry(dead user.Tombstone, before uint64) *log.Entry {
	return log.New(log.MessagePurge, &messagepb.Purge{Owner: dead.Name, Before: before, Most: MaxSweep, KeepQueue: dead.KeepQueue, Final: dead.Final})
}

// More reports whether the result of a Trim or Purge says that there is more to remove.
func More(value []byte) bool { return len(value) == 1 && value[0] == 1 }

func putResult(n uint64, r Repeat) []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, 9), n), byte(r))
}

// numberOf reads the number at the end of a stored key.
func numberOf(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

func put(tx *fsm.Tx, body *messagepb.Put) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "message.put", body.To, text) }
	switch {
	case body.From == "" || body.To == "" || len(body.Xml) == 0 || strings.Contains(body.From+body.To, "\x00"):
		return refuse(fault.BadRequest, "a message needs a sender, a recipient and a text")
	case len(body.Xml) > MaxXML:
		return refuse(fault.TooLarge, "the message is too large")
	case !body.KeepSent && !body.KeepReceived && body.Limit == 0:
		return refuse(fault.BadRequest, "nobody keeps the message")
	}
	skipEndedHold(tx, body)
	p := progressOf(tx, body.Session)
	if p.claims > body.Claims {
		return refuse(fault.Stale, "the session was resumed at another node")
	}
	addRefusals(tx, body.Session, body.Refusals)
	if n, repeat := before(tx, body, p); repeat != New {
		p.advance(tx, body, n)
		tx.SetResult(putResult(n, repeat))
		return nil
	}
	if body.Idempotency != nil {
		if earlier, err := claimKey(tx, body.Idempotency); earlier != nil || err != nil {
			tx.SetResult(putResult(earlier.GetNumber(), SameOrigin))
			return err
		}
	}
	if err := passFences(tx, body); err != nil {
		return err
	}
	n := tx.Number()
	if body.Limit > 0 {
		in := queueOf(tx, body.To)
		if len(in.numbers) >= int(body.Limit) {
			return refuse(fault.Overloaded, "too many messages wait for the recipient; try again later")
		}
		in.numbers = append(in.numbers, n)
		if !body.KeepSent && !body.KeepReceived {
			in.only = append(in.only, n)
		}
		in.save(tx, body.To)
	}
	p.advance(tx, body, n)
	if body.Origin != 0 {
		origins.Put(tx, body.Origin, n)
	}
	row := &messagepb.MessageRow{Xml: body.Xml, Time: tx.Time().UnixNano(), From: body.From, To: body.To,
		SenderId: body.SenderId, RecipientId: body.RecipientId, Origin: body.Origin, KeepSent: body.KeepSent, KeepReceived: body.KeepReceived, Checked: body.Checked}
	if tx.Version() >= peersSince {
		row.ForPeer = body.ForPeer
		noteTransfer(tx, body, n)
	}
	if body.Follows {
		row.Session, row.Input = body.Session, body.Input
	}
	Messages.Insert(tx, n, row)

	var m mark
	if body.KeepReceived || body.KeepSent {
		m = markOf(tx, body.Xml)
	}
	if body.KeepReceived {
		file(tx, body.To, body.From, Received, n, m)
	}
	if body.KeepSent && !(body.KeepReceived && body.From == body.To) {
		file(tx, body.From, body.To, Sent, n, m)
	}
	tx.SetResult(putResult(n, New))
	if err := openRequest(tx, body, message(n, row)); err != nil {
		return err
	}
	return record(tx, body, message(n, row))
}

var errRequestTooEarly = fault.Declare("message.request-too-early", fault.Unavailable, "acknowledgements cannot be requested yet; try again")

// openRequest stores a new message's request for acknowledgements, if it has one.
func openRequest(tx *fsm.Tx, body *messagepb.Put, m Message) error {
	switch {
	case len(body.Acknowledgement) == 0:
		return nil
	case tx.Version() < log.Departments: // for a moment after the control log's version is raised
		return errRequestTooEarly.New(body.To)
	}
	return acknowledgements.Open(tx, body.Acknowledgement, m.To, m.From, m.ID(m.To))
}

// record adds a new message to the compliance record, if its entry asks for that.
func record(tx *fsm.Tx, body *messagepb.Put, m Message) error {
	if len(body.Record) == 0 {
		return nil
	}
	if tx.Version() < compliance.Since { // for a moment after the control log's version is raised
		return fault.New(fault.Unavailable, "message.put", body.To, "the message cannot be recorded for compliance yet; try again")
	}
	var senderID, recipientID string
	if body.KeepSent {
		senderID = m.ID(m.From)
	}
	if body.KeepReceived {
		recipientID = m.ID(m.To)
	}
	return compliance.Append(tx, body.Record, body.Xml, senderID, recipientID)
}

// before finds a message that was kept already. p is of its session.
func before(tx *fsm.Tx, body *messagepb.Put, p progress) (number uint64, r Repeat) {
	if body.Session != 0 && body.Input != 0 {
		switch {
		case body.Input == p.input:
			return p.number, SameInput
		case body.Input < p.input:
			return 0, SameInput
		}
	}
	if number, ok := transferred(tx, body); ok {
		return number, SameOrigin
	}
	if body.Origin != 0 {
		if number, ok := origins.Get(tx, body.Origin); ok {
			return number, SameOrigin
		}
	}
	return 0, New
}

// advance remembers the session's last input.
func (p progress) advance(tx *fsm.Tx, body *messagepb.Put, n uint64) {
	if body.Session != 0 && body.Input > p.input {
		p.input, p.number = body.Input, n
		p.save(tx, body.Session)
	}
}

// file puts a message into an archive.
func file(tx *fsm.Tx, owner, other string, d Direction, n uint64, m mark) {
	archives.Insert(tx, archiveKey{owner, n}, m.after(d))
	withTable.Insert(tx, withKey{owner, other, n}, m)
}

func unfile(tx *fsm.Tx, owner, other string, n uint64) {
	archives.Delete(tx, archiveKey{owner, n})
	withTable.Delete(tx, withKey{owner, other, n})
}

// queue is a row of Queues.
type queue struct {
	numbers []uint64 // that wait, in order
	only    []uint64 // of them, those that no archive refers to: with the offline queue their rows go
}

func queueOf(r fsm.Reader, owner string) queue {
	row := Queues.Value(r, owner)
	return queue{summed(row.Steps), summed(row.Only)}
}

// summed undoes steps, in place.
func summed(steps []uint64) []uint64 {
	last := uint64(0)
	for i, step := range steps {
		last += step
		steps[i] = last
	}
	return steps
}

// steps is the first number, then differences: those are short.
func steps(numbers []uint64) []uint64 {
	out, last := make([]uint64, len(numbers)), uint64(0)
	for i, n := range numbers {
		out[i], last = n-last, n
	}
	return out
}

func (in queue) save(tx *fsm.Tx, owner string) {
	if len(in.numbers) == 0 {
		Queues.Delete(tx, owner)
		return
	}
	Queues.Put(tx, owner, &messagepb.QueueRow{Steps: steps(in.numbers), Only: steps(in.only)})
}

func taken(tx *fsm.Tx, body *messagepb.Taken) error {
	total := 0
	for _, in := range body.Queues {
		if total += len(in.Numbers); total > maxTaken {
			return fault.New(fault.TooLarge, "message.taken", strconv.Itoa(total), "too many messages at once")
		}
		if in.Session == 0 || confirmed(tx, in) {
			takeFrom(tx, in.Owner, in.Numbers)
		}
	}
	if len(body.Progress) > maxTaken {
		return fault.New(fault.TooLarge, "message.taken", "", "too many sessions at once")
	}
	for _, step := range body.Progress {
		advance(tx, step)
	}
	return nil
}

// takeFrom removes messages from an offline queue, and those that nobody else refers to altogether.
func takeFrom(tx *fsm.Tx, owner string, numbers []uint64) {
	gone := make(map[uint64]bool, len(numbers))
	for _, n := range numbers {
		gone[n] = true
	}
	in := queueOf(tx, owner)
	before := len(in.numbers)
	for _, n := range in.only {
		if !gone[n] {
			continue
		}
		if row, ok := Messages.Get(tx, n); ok {
			discard(tx, n, row)
		}
	}
	taken := func(n uint64) bool { return gone[n] }
	in.numbers, in.only = slices.DeleteFunc(in.numbers, taken), slices.DeleteFunc(in.only, taken)
	if len(in.numbers) < before {
		in.save(tx, owner)
	}
}

// discard removes a message's row, and its origin-id.
func discard(tx *fsm.Tx, n uint64, row *messagepb.MessageRow) {
	Messages.Delete(tx, n)
	noteRemoved(tx, uint64(row.Time))
	if row.Origin != 0 && origins.Value(tx, row.Origin) == n {
		origins.Delete(tx, row.Origin)
	}
}

func forget(tx *fsm.Tx, body *messagepb.Forget) error {
	if len(body.Sessions) > maxTaken {
		return fault.New(fault.TooLarge, "session.forget", "", "too many sessions at once")
	}
	for i, s := range body.Sessions {
		p, claims := progressOf(tx, s), uint64(0)
		if i < len(body.Claims) {
			claims = body.Claims[i]
		}
		if p.claims > claims {
			continue
		}
		Sessions.Delete(tx, s)
		refusals.Delete(tx, s)
		switch known := inputs.Has(tx, s); {
		case tx.Version() >= claimsSince && claims != AnyClaim:
			forgotten.Add(tx, s)
		case !known:
			continue
		case p.isOld(tx.Index()):
			inputs.Delete(tx, s)
			continue
		}
		endedTable.Insert(tx, endedKey{tx.Number(), uint32(i)}, s)
	}
	forgetInputs(tx, 2*len(body.Sessions))
	return nil
}

// forgetInputs forgets the input of at most limit sessions that ended long ago.
func forgetInputs(tx *fsm.Tx, limit int) {
	if tx.Index() <= remember {
		return
	}
	for key, session := range endedTable.Range(tx).Before(endedKey{Entry: numberAt(tx.Index()-remember, 0)}).Limit(limit).All() {
		endedTable.Delete(tx, key)
		inputs.Delete(tx, session)
		if tx.Version() >= claimsSince {
			forgotten.Delete(tx, session)
		}
	}
}
