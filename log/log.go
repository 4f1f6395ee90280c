// Package log defines the entries of the two Raft logs: the entry envelope, the table of entry types (kinds), and the
// codec.
//
// All nodes apply the same entries in the same order. The proposer fixes every nondeterministic value (time, IDs,
// salts) beforehand, so applying an entry has the same result on every node. Entries are replicated in batches: one
// Raft record is one batch, framed with a format version and a CRC32C.
//
// Invariants: a kind's number and meaning never change; the golden encoding of every kind stays in testdata/golden
// permanently; decoding never panics and never accepts a record with a wrong checksum.
package log

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/internal/fault"
	"muster/log/logpb"
)

// Size limits for encoded log entries. The limits are well below a gigabyte, because Raft holds each batch of entries
// in memory as a whole.
const (
	MaxBody  = 8 << 20  // maximum size of one entry's body, in bytes
	MaxBatch = 16 << 20 // maximum size of one encoded batch of entries, in bytes
	MaxKey   = 256      // maximum length in bytes of an idempotency key, which is stored with the entry's result
)

const (
	formatVersion = 1
	headerSize    = 1 + 4 // record header: 1 byte of format version, then 4 bytes of CRC32C over the payload
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Entry is one state machine command in a Raft log.
type Entry struct {
	Kind       Kind
	Body       []byte    // encoded protobuf message; its type depends on Kind
	Key        string    // idempotency key: a second entry with the same key gets the first one's result; "" for none
	Node       uint32    // proposing node
	Actor      string    // who requested the change: "alice@example.com", "local:0", "node:2"
	Surface    string    // interface that received the request: "cli", "xmpp", "rest", "system"
	Time       time.Time // time on the proposing node; the state machine raises it to the latest earlier entry's time, so that time never goes backwards
	Trace      string    // trace ID that correlates the log lines of one operation
	Expect     uint64    // revision (log index) that the modified object must still have; 0 skips the check
	Idempotent bool      // set if applying the entry twice is harmless; it then gets no idempotency key; this flag is not written to the log
}

// New returns an entry of the given kind with the encoded body. It panics if encoding fails. Only invalid UTF-8 in a
// string field can cause that, so callers must validate strings first.
func New(kind Kind, body proto.Message) *Entry {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(body)
	if err != nil {
		panic(fmt.Sprintf("log: encoding the body of %v: %v", kind, err))
	}
	return &Entry{Kind: kind, Body: b}
}

// Stamp records the entry's origin: the proposing node, the requester (Actor), the interface used (Surface) and the
// time. It keeps a Node, Actor or Time that is already set. It writes Surface only when it writes Actor.
func (e *Entry) Stamp(node uint32, actor, surface string, now time.Time) {
	if e.Node == 0 {
		e.Node = node
	}
	if e.Actor == "" {
		e.Actor, e.Surface = actor, surface
	}
	if e.Time.IsZero() {
		e.Time = now
	}
}

const probeSurface = "probe"

// AsProbe marks e as a probe and returns it. A probe changes no table: it shows that an idle log still commits, and
// advances the replicated time. Earlier releases apply it too, so it must be of a kind that they all know.
func (e *Entry) AsProbe() *Entry {
	e.Actor, e.Surface, e.Idempotent = "system", probeSurface, true
	return e
}

// IsProbe reports whether e was marked by AsProbe.
func (e *Entry) IsProbe() bool { return e.Surface == probeSurface }

// Unmarshal decodes the entry's body into m.
func (e *Entry) Unmarshal(m proto.Message) error {
	return fault.Wrap(proto.Unmarshal(e.Body, m), fault.BadRequest, "log.decode", e.Kind.String())
}

// Encode serializes a batch of entries into one Raft record. The record consists of a format version byte, a CRC32C
// checksum and the entries in protobuf encoding.
func Encode(entries []*Entry) ([]byte, error) {
	pb := &logpb.Batch{Entries: make([]*logpb.Entry, len(entries))}
	for i, e := range entries {
		if len(e.Body) > MaxBody {
			return nil, fault.New(fault.TooLarge, "log.encode", e.Kind.String(), "the change was not saved, because it exceeds the 8 MiB limit of a Raft log entry; split it into smaller changes")
		}
		if len(e.Key) > MaxKey {
			return nil, fault.New(fault.TooLarge, "log.encode", e.Kind.String(), "the idempotency key is too long")
		}
		pb.Entries[i] = &logpb.Entry{
			Kind: uint32(e.Kind), Body: e.Body, Key: e.Key, Node: e.Node, Actor: e.Actor,
			Surface: e.Surface, Time: e.Time.UnixNano(), Trace: e.Trace, Expect: e.Expect,
		}
	}
	out, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(make([]byte, headerSize, 256), pb)
	if err != nil {
		return nil, fault.Wrap(err, fault.BadRequest, "log.encode", "")
	}
	if len(out) > MaxBatch {
		return nil, fault.New(fault.TooLarge, "log.encode", "", "the changes were not saved, because together they exceed the size limit of a Raft log record; send fewer at a time")
	}
	out[0] = formatVersion
	binary.BigEndian.PutUint32(out[1:], crc32.Checksum(out[headerSize:], castagnoli))
	return out, nil
}

// Decode reads one record. A wrong checksum, an unknown format version or a
// malformed body is a fault with code Internal: the record's store is damaged
// or the record comes from a newer release.
func Decode(record []byte) ([]*Entry, error) {
	if len(record) < headerSize {
		return nil, fault.New(fault.Internal, "log.decode", "", "a Raft log record is cut short; the node's log store is damaged")
	}
	if record[0] != formatVersion {
		return nil, fault.New(fault.Internal, "log.decode", "", fmt.Sprintf("record format %d is not known here; upgrade this node", record[0]))
	}
	if crc32.Checksum(record[headerSize:], castagnoli) != binary.BigEndian.Uint32(record[1:]) {
		return nil, fault.New(fault.Internal, "log.decode", "", "record checksum is wrong; the log store is damaged")
	}
	var pb logpb.Batch
	if err := proto.Unmarshal(record[headerSize:], &pb); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "log.decode", "")
	}
	entries := make([]*Entry, len(pb.Entries))
	for i, e := range pb.Entries {
		if e.Kind > math.MaxUint16 {
			return nil, fault.New(fault.Internal, "log.decode", "", fmt.Sprintf("entry kind %d is not known here; upgrade this node", e.Kind))
		}
		entries[i] = &Entry{
			Kind: Kind(e.Kind), Body: e.Body, Key: e.Key, Node: e.Node, Actor: e.Actor,
			Surface: e.Surface, Time: time.Unix(0, e.Time).UTC(), Trace: e.Trace, Expect: e.Expect,
		}
	}
	return entries, nil
}
