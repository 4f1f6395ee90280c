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

// codec converts between a table's keys or rows and their stored bytes. NewTable describes the layouts.
type codec[T any] struct {
	encode func(T) []byte
	decode func([]byte) (T, error)
	absent func() T // stands for a row that does not exist
}

var errLayout = errors.New("the stored bytes do not have the declared layout")

func codecOf[T any]() codec[T] {
	var zero T
	c := codec[T]{absent: func() (zero T) { return zero }}

	switch any(&zero).(type) {
	case *string:
		c.encode = func(v T) []byte { return []byte(*any(&v).(*string)) }
		c.decode = func(b []byte) (v T, _ error) {
			*any(&v).(*string) = string(b)
			return v, nil
		}
		return c
	case *[]byte:
		c.encode = func(v T) []byte { return *any(&v).(*[]byte) }
		c.decode = func(b []byte) (v T, _ error) {
			*any(&v).(*[]byte) = b
			return v, nil
		}
		return c
	case Encoding:
		c.encode = func(v T) []byte { return any(&v).(Encoding).EncodeStored() }
		c.decode = func(b []byte) (v T, _ error) {
			any(&v).(Encoding).DecodeStored(b)
			return v, nil
		}
		return c
	}

	if _, ok := any(zero).(proto.Message); ok {
		message := reflect.TypeFor[T]().Elem()
		c.absent = func() T { return reflect.New(message).Interface().(T) }
		c.encode = func(v T) []byte { return Encode(any(v).(proto.Message)) }
		c.decode = func(b []byte) (T, error) {
			v := c.absent()
			return v, proto.UnmarshalOptions{Merge: true}.Unmarshal(b, any(v).(proto.Message))
		}
		return c
	}

	encodeFields(reflect.ValueOf(zero), true) // panics now, not at the first write, if T has no layout
	c.encode = func(v T) []byte { return encodeFields(reflect.ValueOf(v), true) }
	c.decode = func(b []byte) (v T, err error) {
		rest, ok := decodeField(b, reflect.ValueOf(&v).Elem(), true)
		if !ok || len(rest) > 0 {
			err = errLayout
		}
		return v, err
	}
	return c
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
