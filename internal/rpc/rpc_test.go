package rpc

import (
	"errors"
	"math"
	"reflect"
	"testing"

	"muster/internal/fault"
)

type status struct {
	Load int `json:"load"`
}

type quoted string

// letter has a format of its own: one byte.
type letter struct{ b byte }

func (l *letter) EncodeRPC() []byte { return []byte{l.b} }

func (l *letter) DecodeRPC(body []byte) error {
	if len(body) != 1 {
		return errors.New("not one byte")
	}
	l.b = body[0]
	return nil
}

func expectBody[T any](t *testing.T, v T, want string) {
	t.Helper()
	body := Encode(v)
	if string(body) != want {
		t.Errorf("%T is sent as %q, want %q", v, body, want)
	}

	got, err := Decode[T](body)
	if err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("%T: %q is received as %v, %v; want %v", v, body, got, err, v)
	}
}

func TestBodies(t *testing.T) {
	expectBody(t, None{}, "")
	expectBody(t, Null{}, "null")
	expectBody(t, `a"b`, `a"b`)
	expectBody(t, quoted("a"), `"a"`)
	expectBody(t, []byte{0, 1}, "\x00\x01")
	expectBody(t, true, "true")
	expectBody(t, Flag(true), "\x01")
	expectBody(t, Flag(false), "")
	expectBody(t, status{3}, `{"load":3}`)
	expectBody(t, &status{3}, `{"load":3}`)
	expectBody(t, (*status)(nil), "")
	expectBody(t, []status(nil), "null")
	expectBody(t, Nullable[status]{}, "null")
	expectBody(t, Nullable[status]{&status{3}}, `{"load":3}`)
	expectBody(t, letter{'x'}, "x")
	expectBody(t, &letter{'x'}, "x")
	expectBody(t, (*letter)(nil), "")
}

func expectMalformed[T comparable](t *testing.T, body string) {
	t.Helper()
	var zero T
	got, err := Decode[T]([]byte(body))
	if !fault.Is(err, fault.BadRequest) || got != zero {
		t.Errorf("%T: %q is received as %v, %v; want a BadRequest fault", zero, body, got, err)
	}
}

func TestMalformedBodies(t *testing.T) {
	expectMalformed[status](t, "")
	expectMalformed[status](t, `{"load":"3"}`)
	expectMalformed[*status](t, "{")
	expectMalformed[float64](t, string(Encode(math.NaN())))
	expectMalformed[letter](t, "")
	expectMalformed[*letter](t, "xy")
}

func TestFailedCallHasNoBody(t *testing.T) {
	failure := errors.New("down")
	if body, err := Response(status{3}, failure); body != nil || err != failure {
		t.Errorf("the handler sends %q, %v", body, err)
	}
	if got, err := Result[status]([]byte(`{"load":3}`), failure); got != (status{}) || err != failure {
		t.Errorf("the caller gets %v, %v", got, err)
	}
}
