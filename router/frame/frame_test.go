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
		{Epoch: 5, Session: 1, Generation: 2, Incarnation: 3, User: bob, Resource: "ä/b", Transport: "c2s", Remote: "192.0.2.1:5", Legacy: true},
		{Session: 1 << 63, Generation: 1 << 31, User: bob, Resource: "r", Reattached: true, TracksView: true, Claims: 3, Done: 77, Sent: 78, Offered: 6,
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
	greeting, handover := Greeting{5, row}, Handover{1, 2, []byte("key")}
	roundTrip(t, greeting, greeting.Encode(), ParseGreeting)
	roundTrip(t, handover, handover.Encode(), ParseHandover)
}

// TestLegacyFrames pins the kinds and payloads that releases before cluster version 5 exchange.
func TestLegacyFrames(t *testing.T) {
	const session, two, three = "0000000000000001", "0000000000000002", "0000000000000003"
	for _, tc := range []struct {
		item       Item
		generation uint32
		kind       byte
		payload    string
	}{
		{Item{Op: OpAttached, N: 3, Value: "r"}, 2, 23, two + "00" + three + "0172"},
		{Item{Op: OpRefused, N: 5, M: 3, Value: "r"}, 2, 23, two + "05" + three + "0172"},
		{Item{Op: OpCredit, N: 3, M: 2}, 0, 25, three + two},
		{Item{Op: OpPublish, N: 2}, 0, 26, two},
		{Item{Op: OpAttr, Key: "k", Value: "v"}, 0, 27, "016b0176"},
		{Item{Op: OpEnd}, 0, 28, "0000"},
		{Item{Op: OpRelease}, 0, 29, ""},
		{Item{Op: OpResumed, Value: "r"}, 2, 32, two + "72"},
	} {
		f, _ := Legacy(1, tc.generation, tc.item)
		if got := hex.EncodeToString(f.Payload); f.Kind != tc.kind || got != session+tc.payload || !IsLegacyUpdate(f.Kind) {
			t.Errorf("op %d: kind %d, payload %s", tc.item.Op, f.Kind, got)
		}
		roundTrip(t, Update{1, tc.generation, []Item{tc.item}}, f.Payload, func(b []byte) (Update, error) { return ParseLegacyUpdate(f.Kind, b) })
	}
	if KindPromote != 43 {
		t.Errorf("the kinds were renumbered: KindPromote is %d", KindPromote)
	}
}

func TestItemWithoutItsStanza(t *testing.T) {
	_, err := ParseUpdate(Update{Items: []Item{{Op: OpDeliver}}}.Encode())
	if _, ok := errors.AsType[*fault.Error](err); !ok {
		t.Errorf("got %v", err)
	}
}
