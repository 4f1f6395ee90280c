package fsm

import (
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Message is the constraint for a pointer to the protobuf message T.
type Message[T any] interface {
	*T
	proto.Message
}

// Field is one field of an encoded row.
type Field struct {
	Number     protowire.Number
	Varint     uint64 // the value of an integer or boolean
	Start, End int    // the offsets of a string in the row
}

// EachField calls fn for each field of a raw row of table t. Use it where a profile shows that Decode costs too much.
// It panics on a corrupt row.
func EachField(t AnyTable, row []byte, fn func(Field)) {
	for at := 0; at < len(row); {
		number, kind, tag := protowire.ConsumeTag(row[at:])
		must(protowire.ParseError(tag), "fsm.decode", t.Name())
		at += tag
		f, n := Field{Number: number}, 0
		switch kind {
		case protowire.VarintType:
			f.Varint, n = protowire.ConsumeVarint(row[at:])
		case protowire.BytesType:
			var value []byte
			value, n = protowire.ConsumeBytes(row[at:])
			f.Start, f.End = at+n-len(value), at+n
		default:
			n = protowire.ConsumeFieldValue(number, kind, row[at:])
		}
		must(protowire.ParseError(n), "fsm.decode", t.Name())
		at += n
		fn(f)
	}
}

// FindField returns the last field with a number in a raw row of table t, or the zero Field. It panics on a corrupt row.
func FindField(t AnyTable, row []byte, number int32) (found Field) {
	EachField(t, row, func(f Field) {
		if int32(f.Number) == number {
			found = f
		}
	})
	return found
}

// Encode encodes a row or a result deterministically, so that all nodes produce the same bytes.
func Encode(m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		must(err, "fsm.encode", string(m.ProtoReflect().Descriptor().Name()))
	}
	return b
}

// Text replaces invalid UTF-8 in s, which an entry cannot hold, with U+FFFD. Entry constructors apply it to all
// external input.
func Text(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
