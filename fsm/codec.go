package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"

	"google.golang.org/protobuf/proto"
)

// None is the row of a table that only has keys, and the key of a table with a single row. It is stored as no bytes.
type None struct{}

// Encoding is implemented by the pointer to a key or row type that has a layout of its own.
type Encoding interface {
	EncodeStored() []byte
	DecodeStored(stored []byte) // must copy what it keeps
}

// layout is how a type of keys or rows is stored; see NewTable.
type layout uint8

const (
	textLayout layout = iota
	bytesLayout
	ownLayout
	messageLayout
	fieldsLayout
)

func layoutOf(t reflect.Type) layout {
	switch {
	case t == reflect.TypeFor[string]():
		return textLayout
	case t == reflect.TypeFor[[]byte]():
		return bytesLayout
	case reflect.PointerTo(t).Implements(reflect.TypeFor[Encoding]()):
		return ownLayout
	case t.Implements(reflect.TypeFor[proto.Message]()):
		return messageLayout
	}
	encodeFields(reflect.Zero(t), true) // panics now, not at the first write, if t has no layout
	return fieldsLayout
}

//go:noinline
func encode[T any](l layout, v T) []byte {
	switch l {
	case textLayout:
		return []byte(*any(&v).(*string))
	case bytesLayout:
		return *any(&v).(*[]byte)
	case ownLayout:
		return any(new(v)).(Encoding).EncodeStored()
	case messageLayout:
		return Encode(any(v).(proto.Message))
	}
	return encodeFields(reflect.ValueOf(v), true)
}

// decode panics if the bytes do not have the layout.
//
//go:noinline
func decode[T any](s *Storage, l layout, stored []byte) (v T) {
	switch l {
	case textLayout:
		*any(&v).(*string) = string(stored)
	case bytesLayout:
		*any(&v).(*[]byte) = stored
	case ownLayout:
		p := new(T)
		any(p).(Encoding).DecodeStored(stored)
		return *p
	case messageLayout:
		return s.decodeMessage(any(v), stored).(T)
	default:
		s.decodeFields(&v, stored)
	}
	return v
}

// decodeMessage returns a new message of the type of a nil one.
func (s *Storage) decodeMessage(nilMessage any, stored []byte) any {
	m := reflect.New(reflect.TypeOf(nilMessage).Elem()).Interface()
	if len(stored) > 0 {
		must(proto.UnmarshalOptions{Merge: true}.Unmarshal(stored, m.(proto.Message)), "fsm.decode", s.name)
	}
	return m
}

func (s *Storage) decodeFields(target any, stored []byte) {
	rest, ok := decodeField(stored, reflect.ValueOf(target).Elem(), true)
	if !ok || len(rest) > 0 {
		must(errors.New("the stored bytes do not have the declared layout"), "fsm.decode", s.name)
	}
}

// encodeFields encodes a value that is the whole key or row if last is true, and otherwise its beginning.
func encodeFields(v reflect.Value, last bool) []byte {
	var buffer [256]byte
	return bytes.Clone(appendField(buffer[:0], v, last))
}

func appendField(b []byte, v reflect.Value, last bool) []byte {
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for i := range v.NumField() {
			b = appendField(b, v.Field(i), last && i == v.NumField()-1)
		}
		return b
	case kind == reflect.String && last:
		return append(b, v.String()...)
	case kind == reflect.String:
		return append(append(b, v.String()...), 0)
	case kind == reflect.Slice && last:
		return append(b, v.Bytes()...)
	case kind == reflect.Array:
		for i := range v.Len() {
			b = append(b, byte(v.Index(i).Uint()))
		}
		return b
	case kind == reflect.Int64:
		return binary.BigEndian.AppendUint64(b, uint64(v.Int()))
	case kind == reflect.Uint64:
		return binary.BigEndian.AppendUint64(b, v.Uint())
	case kind == reflect.Uint32:
		return binary.BigEndian.AppendUint32(b, uint32(v.Uint()))
	case kind == reflect.Uint8:
		return append(b, byte(v.Uint()))
	}
	panic("fsm: a table cannot store " + v.Type().String() + " here")
}

// decodeField undoes appendField. It returns the bytes that follow, and false if there are too few.
func decodeField(b []byte, v reflect.Value, last bool) (rest []byte, ok bool) {
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		ok = true
		for i := 0; ok && i < v.NumField(); i++ {
			b, ok = decodeField(b, v.Field(i), last && i == v.NumField()-1)
		}
		return b, ok
	case kind == reflect.String && last:
		v.SetString(string(b))
		return nil, true
	case kind == reflect.String:
		text, rest, ok := bytes.Cut(b, []byte{0})
		v.SetString(string(text))
		return rest, ok
	case kind == reflect.Slice:
		v.SetBytes(bytes.Clone(b))
		return nil, true
	}

	size := int(v.Type().Size())
	if len(b) < size {
		return nil, false
	}
	switch v.Kind() {
	case reflect.Array:
		copy(v.Bytes(), b)
	case reflect.Int64:
		v.SetInt(int64(binary.BigEndian.Uint64(b)))
	case reflect.Uint64:
		v.SetUint(binary.BigEndian.Uint64(b))
	case reflect.Uint32:
		v.SetUint(uint64(binary.BigEndian.Uint32(b)))
	case reflect.Uint8:
		v.SetUint(uint64(b[0]))
	}
	return b[size:], true
}
