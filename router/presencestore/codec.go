package presencestore

import (
	"encoding/binary"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/wire"
)

// Operation types, as encoded in the replication stream and the database.
const (
	opPut     = 1
	opDelete  = 2
	opClaimed = 3 // a prefix with Row.Claims, if that is not 0
)

// operation is one replicated presence write: it stores or deletes a row. Only the node that holds the session creates
// it.
type operation struct {
	kind        byte
	row         Row    // a delete sets only User, Resource, Session, Version and Since (the time of deletion)
	unavailable []byte // delete only: the client's unavailable presence
	status      string // delete only: the status text for LastSeen
}

// appendOperation encodes op in this order: kind, version, session ID, time in nanoseconds, priority, Lingers flag,
// user and resource. A put ends with the presence stanza, a delete with the unavailable presence and status text.
func appendOperation(b []byte, op *operation) []byte {
	if op.row.Claims != 0 {
		b = binary.AppendUvarint(append(b, opClaimed), op.row.Claims)
	}
	b = append(b, op.kind)
	b = binary.AppendUvarint(b, op.row.Version)
	b = binary.BigEndian.AppendUint64(b, op.row.Session)
	b = binary.BigEndian.AppendUint64(b, uint64(op.row.Since.UnixNano()))
	lingers := byte(0)
	if op.row.Lingers {
		lingers = 1
	}
	b = append(b, byte(op.row.Priority), lingers)
	b = wire.AppendText(b, op.row.User.String())
	b = wire.AppendText(b, op.row.Resource)
	if op.kind == opPut {
		return wire.AppendText(b, op.row.Presence)
	}
	return wire.AppendText(wire.AppendText(b, op.unavailable), op.status)
}

// reader decodes operations.
type reader struct{ wire.Reader }

func read(b []byte) *reader { return &reader{wire.Reader{B: b}} }

// operation reads one operation. Its byte slices are copies.
func (r *reader) operation() (*operation, error) {
	op := &operation{kind: r.Byte()}
	if op.kind == opClaimed {
		op.row.Claims, op.kind = r.Uvarint(), r.Byte()
	}
	op.row.Version = r.Uvarint()
	op.row.Session = r.Uint64()
	op.row.Since = time.Unix(0, int64(r.Uint64())).UTC()
	op.row.Priority, op.row.Lingers = int8(r.Byte()), r.Byte() == 1
	user := r.Text()
	op.row.Resource = r.Text()
	switch op.kind {
	case opPut:
		op.row.Presence = clone(r.Bytes())
	case opDelete:
		op.unavailable = clone(r.Bytes())
		op.status = r.Text()
	default:
		r.Bad = true
	}
	if r.Bad || len(op.row.Presence) > MaxPresence || op.row.Resource == "" {
		return nil, fault.New(fault.BadRequest, "hot.decode", "", "another cluster node sent a malformed presence update; compare the releases of the nodes with muster upgrade status")
	}
	j, err := jid.Parse(user)
	if err != nil || !j.IsBare() || j.Local == "" {
		return nil, fault.New(fault.BadRequest, "hot.decode", "", "another node sent a presence update with an invalid JID")
	}
	op.row.User = j
	return op, nil
}

func clone(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return append(make([]byte, 0, len(b)), b...)
}
