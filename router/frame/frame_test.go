package frame

import (
	"encoding/hex"
	"errors"
	"reflect"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/order"
	"muster/router/presencestore"
	"muster/router/stanza"
)

var (
	bob    = jid.MustParse("bob@example.com")
	packet = must(stanza.DecodeBinary(stanza.AppendBinary(nil, stanza.WithInner(stanza.KindMessage, "chat", "1", bob, bob, nil))))
	row    = presencestore.Position{Incarnation: 9, Sequence: 12}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func roundTrip[F any](t *testing.T, f F, payload []byte, parse func([]byte) (F, error)) {
	t.Helper()
	if got, err := parse(payload); err != nil || !reflect.DeepEqual(got, f) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, f)
	}
	if _, err := parse(payload[:1]); !fault.Is(err, fault.BadRequest) {
		t.Errorf("one byte of a %T: %v", f, err)
	}
}

func TestRoundTrip(t *testing.T) {
	for _, f := range []Attach{
		{Epoch: 5, Session: 1, Generation: 2, Incarnation: 3, User: bob, Resource: "ä/b", Transport: "c2s", Remote: "192.0.2.1:5"},
		{Session: 1 << 63, Generation: 1 << 31, User: bob, Resource: "r", Reattached: true, Claims: 3, Done: 77, Sent: 78, Offered: 6,
			Age: time.Hour, Published: 4, Row: row, Presence: packet, Bounces: []*stanza.Packet{packet}, Attrs: map[string]string{"a": "1", "b": "2"}},
		{User: bob, ResumeKey: []byte("key"), After: -1, Requested: 1 << 60},
	} {
		roundTrip(t, f, f.Encode(), ParseAttach)
	}
	for _, after := range []order.Dependency{{}, {Node: 3, Row: row, Stored: 7}} {
		f := Route{9, 2, after, packet}
		roundTrip(t, f, f.Encode(), ParseRoute)
	}
	for _, f := range []Input{
		{Kind: KindInput, Session: 1, Seq: 2}, {Kind: KindInput, Seq: 2, Packet: packet}, {Kind: KindUndelivered, Packet: packet}, {Kind: KindMore, Session: 1},
		{Kind: KindUnbind, Clean: true}, {Kind: KindUnbind, Elsewhere: true, Seq: 4}, {Kind: KindPublished, Seq: 1, Row: row},
	} {
		roundTrip(t, f, f.Encode(), func(b []byte) (Input, error) { return ParseInput(f.Kind, b) })
	}
	update := Update{1, 2, []Item{{Op: OpAttr, Key: "k", Value: "v"}, {Op: OpBounce, N: 3, Packet: packet}, {Op: OpCredit, N: 3, M: 1 << 40}}}
	roundTrip(t, update, update.Encode(), ParseUpdate)
	resumed := Resumed{[]byte("key"), 3, time.Minute, Attach{User: bob, Resource: "r", Done: 5, Claims: 2}}
	roundTrip(t, resumed, []byte(resumed.Item().Value), func(b []byte) (Resumed, error) { return ParseResumed(string(b)) })
	many, all := Fanout{1, []jid.JID{bob, bob}, packet}, Batch{1, bob, []*stanza.Packet{packet, packet}}
	roundTrip(t, many, many.Encode(), ParseFanout)
	roundTrip(t, all, all.Encode(), ParseBatch)
	ask, end := Call{1, 2, jid.JID{}, "m", []byte("b")}, EndUser{bob, "r", stanza.StreamConflict, "text"}
	roundTrip(t, ask, ask.Encode(), ParseCall)
	roundTrip(t, end, end.Encode(), ParseEndUser)
	for _, f := range []Reply{{ID: 1, Body: []byte("b")}, {ID: 1, Moved: true}, {ID: 1, Err: fault.New(fault.Gone, "router.ask", "", "text")}} {
		roundTrip(t, f, f.Encode(), ParseReply)
	}
	greeting := Greeting{5, row}
	roundTrip(t, greeting, greeting.Encode(), ParseGreeting)
}

func TestItemWithoutItsStanza(t *testing.T) {
	_, err := ParseUpdate(Update{Items: []Item{{Op: OpDeliver}}}.Encode())
	if _, ok := errors.AsType[*fault.Error](err); !ok {
		t.Errorf("got %v", err)
	}
}

// Nodes of the previous release use the same numbers and flags.
func TestWireFormat(t *testing.T) {
	if KindRelease != 29 || KindToken != 33 || KindPromote != 43 || KindPause != 48 {
		t.Errorf("the kinds were renumbered: %d, %d, %d, %d", KindRelease, KindToken, KindPromote, KindPause)
	}
	if got := hex.EncodeToString(Input{Kind: KindRelease, Session: 1}.Encode()); got != "0000000000000001" {
		t.Errorf("a release is encoded as %s", got)
	}

	b := (&Attach{User: bob}).Encode()
	if flags := b[4*8+1+len(bob.String())+3]; flags != 0 {
		t.Errorf("a login has the flags %b", flags)
	}
}
