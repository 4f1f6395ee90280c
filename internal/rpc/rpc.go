// Package rpc declares remote procedure calls. One constant gives an RPC's name, request and response, and both the
// caller and the handler use it:
//
//	const callStatus rpc.Node[rpc.None, Status] = "jobs.status"
//
// Nodes of two releases exchange these messages, so a name and the encoding of its types never change:
//
//   - None and a nil pointer are no bytes.
//   - A string or []byte is sent as it is.
//   - A type that implements Encoding, or points to one, has its own format.
//   - Any other type is JSON.
package rpc

import (
	"encoding/json"
	"reflect"

	"muster/internal/fault"
)

// Actor is an RPC to the actor of a JID, on whichever node it runs; see router.Router.Call.
type Actor[Request, Response any] string

// Node is an RPC to the router of a node; see router.Router.CallNode.
type Node[Request, Response any] string

// Member is an RPC to a member of a Raft group, which answers even while its services are held back; see
// replication.Group.Call.
type Member[Request, Response any] string

// None is an empty request or response.
type None struct{}

// Null is an empty request that is sent as the JSON value null. A new RPC uses None.
type Null struct{}

// MarshalJSON implements json.Marshaler.
func (Null) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

// Nullable is a pointer that is sent as the JSON value null if it is nil. A new RPC uses a plain pointer.
type Nullable[T any] struct{ Value *T }

// EncodeRPC implements Encoding.
func (n *Nullable[T]) EncodeRPC() []byte { return encodeJSON(n.Value) }

// DecodeRPC implements Encoding.
func (n *Nullable[T]) DecodeRPC(body []byte) error { return json.Unmarshal(body, &n.Value) }

// Encoding is implemented by the pointer to a request or response that has a format of its own.
type Encoding interface {
	EncodeRPC() []byte
	DecodeRPC(body []byte) error // may keep body
}

// Flag is a boolean that is sent as the byte 1, or as no bytes if it is false.
type Flag bool

// EncodeRPC implements Encoding.
func (f *Flag) EncodeRPC() []byte {
	if *f {
		return []byte{1}
	}
	return nil
}

// DecodeRPC implements Encoding.
func (f *Flag) DecodeRPC(body []byte) error {
	*f = len(body) > 0
	return nil
}

// Encode returns the body of a request or response. If JSON cannot represent the value, such as a time after the year
// 9999, the body is the error's text, which the receiver refuses as malformed.
func Encode[T any](v T) []byte {
	if value := reflect.ValueOf(v); value.Kind() == reflect.Pointer && value.IsNil() {
		return nil
	}
	if own, ok := any(v).(Encoding); ok {
		return own.EncodeRPC()
	}

	switch p := any(&v).(type) {
	case *None:
		return nil
	case *string:
		return []byte(*p)
	case *[]byte:
		return *p
	case Encoding:
		return p.EncodeRPC()
	}
	return encodeJSON(v)
}

func encodeJSON(v any) []byte {
	body, err := json.Marshal(v)
	if err != nil {
		return []byte(err.Error())
	}
	return body
}

// Decode undoes Encode. It returns a BadRequest fault for a malformed body.
func Decode[T any](body []byte) (T, error) {
	var v T
	target := any(&v)
	if t := reflect.TypeFor[T](); t.Kind() == reflect.Pointer {
		if len(body) == 0 {
			return v, nil
		}
		if _, ok := any(v).(Encoding); ok {
			target = reflect.New(t.Elem()).Interface()
			v = target.(T)
		}
	}

	var err error
	switch p := target.(type) {
	case *None:
	case *string:
		*p = string(body)
	case *[]byte:
		*p = body
	case Encoding:
		err = p.DecodeRPC(body)
	default:
		err = json.Unmarshal(body, p)
	}
	if err != nil {
		var zero T
		return zero, fault.Wrap(err, fault.BadRequest, "rpc.decode", reflect.TypeFor[T]().String())
	}
	return v, nil
}

// Result decodes the response of a call that may have failed.
func Result[T any](body []byte, err error) (T, error) {
	if err != nil {
		var zero T
		return zero, err
	}
	return Decode[T](body)
}

// Response encodes the response of a handler that may have failed.
func Response[T any](v T, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return Encode(v), nil
}
