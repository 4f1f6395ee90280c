package federation

import (
	"reflect"
	"testing"

	"muster/internal/rpc"
	"muster/router/stanza"
)

func expectBody[T any](t *testing.T, v T, want string) {
	t.Helper()
	if body := rpc.Encode(v); string(body) != want {
		t.Errorf("%T is sent as %q, want %q", v, body, want)
	}
	if got, err := rpc.Decode[T]([]byte(want)); err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("%T: %q is received as %v, %v", v, want, got, err)
	}
}

func TestComponentWireFormats(t *testing.T) {
	const two, three = "\x00\x00\x00\x00\x00\x00\x00\x02", "\x00\x00\x00\x00\x00\x00\x00\x03"
	expectBody(t, connectionID(2), two)
	expectBody(t, &receipt{Connection: 2, Number: 3}, "\x01"+two+three)
	expectBody(t, (*receipt)(nil), "")
	expectBody(t, progress{true, 3}, "\x01"+three)
	expectBody(t, progress{false, 3}, "\x00"+three)

	p, err := stanza.ParsePacket([]byte("<message id='m'/>"))
	if err != nil {
		t.Fatal(err)
	}
	body := rpc.Encode(appending{2, stanza.Binary{Packet: p}})
	if want := stanza.AppendBinary([]byte(two), p); string(body) != string(want) {
		t.Errorf("appending is sent as %q, want %q", body, want)
	}
	if got, err := rpc.Decode[appending](body); err != nil || got.connection != 2 || got.stanza.ID != "m" {
		t.Errorf("appending is received as %v, %v", got, err)
	}
}
