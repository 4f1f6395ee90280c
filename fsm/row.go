package fsm

import (
	"iter"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Load decodes the row of t at key into m and reports whether there is one.
// A row that cannot be decoded is a broken invariant: Load then panics.
func Load(r Reader, t AnyTable, key []byte, m proto.Message) bool {
	b, ok := r.Get(t, key)
	if ok {
		Decode(t, b, m)
	}
	return ok
}

// Decode unmarshals a raw row value of table t, as found in a Scan callback or a Change, into m. It panics on a corrupt
// row.
func Decode(t AnyTable, value []byte, m proto.Message) {
	must(proto.Unmarshal(value, m), "fsm.decode", t.Name())
}

// Message is the constraint for a pointer to the protobuf message T.
type Message[T any] interface {
	*T
	proto.Message
}

// Rows returns the decoded rows of t whose keys begin with prefix, in key order. A key is valid only during its
// iteration; a row belongs to the caller. It panics on a corrupt row.
func Rows[T any, P Message[T]](r Reader, t AnyTable, prefix []byte) iter.Seq2[[]byte, P] {
	return func(yield func([]byte, P) bool) {
		r.Scan(t, prefix, nil, func(key, value []byte) bool {
			row := P(new(T))
			Decode(t, value, row)
			return yield(key, row)
		})
	}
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

// Save encodes m as the row of t at key.
func (tx *Tx) Save(t AnyTable, key []byte, m proto.Message) { tx.Put(t, key, Encode(m)) }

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
