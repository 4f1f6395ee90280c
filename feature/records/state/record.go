package state

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Type says what a record is. The values are stored.
type Type string

// The types. A correction, retraction or receipt belongs to a room if Record.Room is set.
const (
	Chat       Type = "chat"      // one-to-one, of any message type and transport
	Groupchat  Type = "groupchat" // to all occupants of a MUC room
	Private    Type = "private"   // to one occupant, or an invitation
	Correction Type = "correction"
	Retraction Type = "retraction"
	Moderation Type = "moderation"
	Receipt    Type = "receipt" // delivery receipt or displayed marker
	Join       Type = "join"
	Leave      Type = "leave"
	Upload     Type = "upload"
	Download   Type = "download"

	History         Type = "history"        // a room sent earlier messages to a user
	Publish         Type = "publish"        // to a pubsub or PEP node
	Call            Type = "call"           // a Jingle call, recorded when it ends
	StoppedByWall   Type = "stopped-wall"   // an attempt that was not delivered
	StoppedByPolicy Type = "stopped-policy" // likewise, by the compliance server or for lack of one

	Acknowledgement Type = "acknowledgement" // a reader of a room's message has pressed Acknowledge
)

// Types lists all types.
var Types = []Type{Chat, Groupchat, Private, Correction, Retraction, Moderation, Receipt, Join, Leave, Upload, Download,
	History, Publish, Call, StoppedByWall, StoppedByPolicy, Acknowledgement}

// Record is one recorded event.
type Record struct {
	Number uint64    // place in the message log
	Time   time.Time // UTC, in whole microseconds
	Type   Type

	From, To         string // full JIDs as in the stanza: ROOM/NICK for an occupant. One is empty for an upload or download
	Room             string // bare JID of the MUC room; "": none
	RealFrom, RealTo string // real JID of the occupant in From or To; "": not an occupant, or of a remote room
	XML              []byte // the canonical stanza as delivered; empty for an upload or download

	SenderTick, RecipientTick uint64 // identify the accounts of Sender and Recipient (user.HolderTick); 0: only Time does

	Archive               uint64 // number in the message archive; 0: not stored there
	SenderID, RecipientID string // IDs in the archives of Sender and Recipient; "": not in that archive
	Key                   string // router.Submission.Key, if the message passed admission filters
	Preserved             bool   // copied from the message archive for a legal hold, or from the external store after a rollback

	Files    []string  // IDs of the uploaded files that it links to or transfers
	Transfer *Transfer // of an upload or download
}

// Transfer describes an uploaded or downloaded file.
type Transfer struct {
	Name   string
	Size   int64  // bytes
	Digest []byte // SHA-256
	IP     string // of the client
}

// Position orders records in searches. The zero Position is no place.
type Position struct {
	Time   time.Time
	Number uint64
}

// Position returns the record's place in searches.
func (r *Record) Position() Position { return Position{r.Time, r.Number} }

// IsZero reports whether p is no place.
func (p Position) IsZero() bool { return p.Time.IsZero() }

// Compare orders by time, then by number.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.micros(), q.micros()), cmp.Compare(p.Number, q.Number))
}

func (p Position) micros() uint64 { return uint64(max(p.Time.UnixMicro(), 0)) }

func (p Position) key(subject string) indexKey { return indexKey{subject, p.micros(), p.Number} }

// Bare returns a JID without its resource.
func Bare(j string) string {
	bare, _, _ := strings.Cut(j, "/")
	return bare
}

// Sender returns the real bare JID of the sender.
func (r *Record) Sender() string { return realOf(r.RealFrom, r.From) }

// Recipient returns the real bare JID of the recipient, which may be a room.
func (r *Record) Recipient() string { return realOf(r.RealTo, r.To) }

// identified returns the record of a present event with the accounts that its JIDs name.
func (r Record) identified(control fsm.Reader) Record {
	r.SenderTick, r.RecipientTick = user.HolderTick(control, r.Sender()), user.HolderTick(control, r.Recipient())
	return r
}

// EventEntry is RecordEntry for an event that happens now, so that its JIDs name their present holders.
func EventEntry(control fsm.Reader, r Record, identity []byte) *log.Entry {
	return RecordEntry(r.identified(control), identity)
}

// EventAttachment is Attachment for a message that is sent now.
func EventAttachment(control fsm.Reader, r Record) []byte { return Attachment(r.identified(control)) }

func realOf(real, shown string) string {
	if real != "" {
		return Bare(real)
	}
	return Bare(shown)
}

// Parties returns the distinct bare JIDs of sender, recipient and room, which the indexes have. PartiesOf adds the others.
func (r *Record) Parties() []string {
	all := make([]string, 0, 3)
	for _, j := range [...]string{r.Sender(), r.Recipient(), r.Room} {
		if j != "" && !slices.Contains(all, j) {
			all = append(all, j)
		}
	}
	return all
}

// subjects returns the first parts of the record's index keys.
func (r *Record) subjects() []string {
	all := append(r.Parties(), "")
	for _, id := range r.Files {
		if !slices.Contains(all, fileSubject(id)) {
			all = append(all, fileSubject(id))
		}
	}
	return all
}

// fileSubject differs from every JID.
func fileSubject(id string) string { return "/" + id }

func (r *Record) encode() *compliancepb.Record {
	pb := &compliancepb.Record{Type: string(r.Type), From: r.From, To: r.To, Room: r.Room, RealFrom: r.RealFrom, RealTo: r.RealTo, Xml: r.XML,
		Archive: r.Archive, SenderId: r.SenderID, RecipientId: fsm.Text(r.RecipientID), Key: r.Key, Files: r.Files, Preserved: r.Preserved,
		SenderTick: r.SenderTick, RecipientTick: r.RecipientTick}
	if !r.Time.IsZero() {
		pb.Time = max(r.Time.UnixMicro(), 1)
	}
	if t := r.Transfer; t != nil {
		pb.Transfer = &compliancepb.Transfer{Name: fsm.Text(t.Name), Size: t.Size, Digest: t.Digest, Ip: fsm.Text(t.IP)}
	}
	return pb
}

func recordOf(n uint64, pb *compliancepb.Record) Record {
	r := Record{Number: n, Time: time.UnixMicro(pb.Time).UTC(), Type: Type(pb.Type), From: pb.From, To: pb.To, Room: pb.Room,
		RealFrom: pb.RealFrom, RealTo: pb.RealTo, XML: pb.Xml, Archive: pb.Archive, SenderID: pb.SenderId, RecipientID: pb.RecipientId,
		Key: pb.Key, Files: pb.Files, Preserved: pb.Preserved, SenderTick: pb.SenderTick, RecipientTick: pb.RecipientTick}
	if t := pb.Transfer; t != nil {
		r.Transfer = &Transfer{t.Name, t.Size, t.Digest, t.Ip}
	}
	return r
}

// RecordEntry records an event that is not stored as a message. Number is assigned, and so is Time if it is zero.
// Of several entries with the same identity only the first adds a record. Faults: BadRequest.
func RecordEntry(r Record, identity []byte) *log.Entry {
	pb := r.encode()
	pb.Once = onceKey(identity)
	return log.New(log.ComplianceRecord, pb)
}

func onceKey(identity []byte) []byte {
	sum := sha256.Sum256(identity)
	return sum[:16]
}

// HasIdentity reports whether this node stores the record of a RecordEntry.
func HasIdentity(r fsm.Reader, identity []byte) bool { return once.Has(r, onceKey(identity)) }

// Attachment encodes a record for the entry that stores its message, which supplies stanza, time and archive IDs (Append).
func Attachment(r Record) []byte {
	r.XML = nil
	return fsm.Encode(r.encode())
}

// Append records the message that tx stores, from an Attachment.
func Append(tx *fsm.Tx, attachment, xml []byte, senderID, recipientID string) error {
	var pb compliancepb.Record
	if err := (&log.Entry{Kind: log.ComplianceRecord, Body: attachment}).Unmarshal(&pb); err != nil {
		return err
	}
	pb.Xml, pb.Archive, pb.SenderId, pb.RecipientId, pb.Time, pb.Once = xml, tx.Number(), senderID, recipientID, 0, nil
	return insertAt(tx, tx.Number(), &pb)
}

// ApplyEvent applies the body of an EventEntry within the transaction of another entry.
func ApplyEvent(tx *fsm.Tx, body []byte) error {
	var pb compliancepb.Record
	if err := (&log.Entry{Kind: log.ComplianceRecord, Body: body}).Unmarshal(&pb); err != nil {
		return err
	}
	return record(tx, &pb)
}

func record(tx *fsm.Tx, pb *compliancepb.Record) error {
	if len(pb.Once) == 0 {
		return fault.New(fault.BadRequest, "compliance.record", "", "a record requires an identity")
	}
	if pb.Archive != 0 && Has(tx, pb.Archive) {
		return nil
	}
	return insertOnce(tx, pb)
}

// insertOnce stores a record under the entry's number, unless one with the same identity is stored.
func insertOnce(tx *fsm.Tx, pb *compliancepb.Record) error {
	if once.Has(tx, pb.Once) {
		return nil
	}
	once.Put(tx, pb.Once, tx.Number())
	return insertAt(tx, tx.Number(), pb)
}

func insertAt(tx *fsm.Tx, number uint64, pb *compliancepb.Record) error {
	if now := tx.Time().UnixMicro(); pb.Time <= 0 || pb.Time > now {
		pb.Time = now
	}
	r := recordOf(number, pb)
	subjects := r.subjects()
	if pb.Type == "" || slices.ContainsFunc(subjects, func(s string) bool { return strings.Contains(s, "\x00") }) {
		return fault.New(fault.BadRequest, "compliance.record", "", "a record requires a type and valid JIDs")
	}
	Records.Insert(tx, r.Number, pb)
	for _, s := range subjects {
		index.Insert(tx, r.Position().key(s), fsm.None{})
	}
	return nil
}

// Has reports whether this node stores the record with a number.
func Has(r fsm.Reader, n uint64) bool { return Records.Has(r, n) }

// Get returns the record with a number, if this node stores it.
func Get(r fsm.Reader, n uint64) (Record, bool) {
	pb, ok := Records.Get(r, n)
	if !ok {
		return Record{}, false
	}
	return recordOf(n, pb), true
}

// Each calls fn for the records from a number on, in order of number, until it returns false. fn may keep the record.
func Each(r fsm.Reader, from uint64, fn func(*Record) bool) {
	for n, pb := range Records.Range(r).From(from).All() {
		if !fn(new(recordOf(n, pb))) {
			return
		}
	}
}

// ID returns the form in which users see a position.
func (p Position) ID() string {
	return strconv.FormatInt(p.Time.UnixMicro(), 36) + "-" + strconv.FormatUint(p.Number, 36)
}
