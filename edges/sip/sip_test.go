package sip

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/jid"
	"muster/router/presencestore"
)

const invitation = "SUBSCRIBE sip:alice@example.com;transport=tcp SIP/2.0\r\nVia: SIP/2.0/TCP 192.0.2.1:5060;branch=z9hG4bK1;rport\r\nFrom: \"Bob\" <sip:bob@example.com>;tag=1\r\n" +
	"To: <sip:alice@example.com>\r\nCall-ID: 1\r\nCSeq: 1 SUBSCRIBE\r\nContact: <sip:bob@192.0.2.1>;expires=60\r\nEvent: presence;id=7\r\nAccept: application/pidf+xml, */*;q=0.1\r\nExpires: 60\r\nContent-Length: 0\r\n\r\n"

// FuzzRequest: whatever the library reads, our checks bear, and what they let through has what handlers rely on.
func FuzzRequest(f *testing.F) {
	f.Add([]byte(invitation))
	f.Add([]byte(strings.Replace(invitation, "To: <sip:alice@example.com>\r\n", "To: sip:alice\r\nRequire: a, b\r\n", 1)))
	f.Add([]byte("REGISTER sip:example.com SIP/2.0\r\nContact: *\r\nVia: SIP/2.0/UDP a\r\n\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := wire.NewParser().ParseSIP(b)
		r, ok := m.(*sip.Request)
		if err != nil || !ok {
			return
		}
		if res := wire.Check(r); res != nil {
			if res.StatusCode < 400 || res.StatusCode > 599 {
				t.Fatalf("refused with %d", res.StatusCode)
			}
			return
		}
		if r.From() == nil || r.To() == nil || r.CallID() == nil || r.CSeq() == nil || r.Via() == nil {
			t.Fatal("a request without its headers passed")
		}
		wire.Token(r, "Event")
		wire.AcceptedType(r, wire.PresenceTypes)
		if o, err := sdp.ParseMessageOffer(r.Body()); err == nil {
			_ = o.Describe("192.0.2.1", 5060)
		}
		if fl, err := stack.FlowOf(&stack.Request{Request: r}); err == nil {
			next(fl)
		}
		_, _ = document(r, "")
	})
}

// FuzzList: whatever a phone brings along as a list is read or refused.
func FuzzList(f *testing.F) {
	f.Add([]byte(`<resource-lists xmlns="urn:ietf:params:xml:ns:resource-lists"><list><entry uri="sip:bob@example.com"><display-name>Bob</display-name></entry><list><entry uri="sip:carol@example.com"/></list></list></resource-lists>`))
	f.Add([]byte(`<!DOCTYPE a><resource-lists/>`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if all, err := readList(b); err == nil && len(all) > maxList+1 {
			t.Fatalf("%d entries", len(all))
		}
	})
}

// FuzzReceived: whatever comes as an answer is bearable, and only one that names a notification counts.
func FuzzReceived(f *testing.F) {
	p := pending{byID: map[uint64]*outgoing{}, mark: wire.BranchMark([]byte("key")), room: func() {}}
	branch := p.branchOf(p.begin(func(answer) {}))
	f.Add([]byte("SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP 192.0.2.1;branch=" + branch + "\r\n\r\n"))
	f.Add([]byte("SIP/2.0 200 OK\r\nv: SIP/2.0/UDP 192.0.2.1;branch=z9hG4bKn0"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p.received(b) && !bytes.Contains(b, []byte(p.mark)) {
			t.Fatalf("%q counts", b)
		}
	})
}

// FuzzRefusal: whatever cannot be read gets an answer that can, or none; no answer gets one, and none is much longer than what it is for.
func FuzzRefusal(f *testing.F) {
	f.Add([]byte(invitation))
	f.Add([]byte("OPTIONS sip:a SIP/2.0\r\nv: SIP/2.0/UDP 192.0.2.1:5070;branch=1, SIP/2.0/UDP 192.0.2.2\r\nTo:\r\n <sip:b>\r\nCSeq: x\r\n\r\n"))
	f.Add([]byte("SIP/2.0 200 OK SIP/2.0\r\nVia: SIP/2.0/UDP 192.0.2.1\r\n\r\n"))
	from := netip.MustParseAddrPort("192.0.2.9:5099")
	f.Fuzz(func(t *testing.T, b []byte) {
		answer, to := wire.Refusal(b, from, wire.Malformed)
		if answer == nil {
			return
		}
		if again, _ := wire.Refusal(answer, from, wire.Malformed); again != nil || to.Addr() != from.Addr() || len(answer) > len(b)+200 || bytes.Count(answer, []byte("\r\n\r\n")) != 1 {
			t.Fatalf("%q gets %q at %v", b, answer, to)
		}
	})
}

// FuzzRecord: what is read the short way is what encoding/json reads.
func FuzzRecord(f *testing.F) {
	d := aDialog(1)
	d.Entity = "sip:8001@example.com"
	text, err := d.record()
	if err != nil {
		f.Fatal(err)
	}
	usual := recordReader{rest: string(text)}
	if !usual.dialog(&subscription{}) {
		f.Fatalf("%s is not read the short way", text)
	}
	f.Add(text)
	d.Watcher, d.Routes, d.Turn, d.Old, d.Type = jid.MustParse("jürgen@example.com"), []string{"<sip:192.0.2.1;lr>", "<sip:192.0.2.2;lr>"}, 2, true, "text/plain"
	text, _ = json.Marshal(d) // as earlier releases write it
	f.Add(text)
	f.Fuzz(func(t *testing.T, b []byte) {
		var got, want subscription
		if r := (recordReader{rest: string(b)}); !r.dialog(&got) {
			return
		}
		if err := json.Unmarshal(b, &want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s\nread   %+v\nwanted %+v, %v", b, got, want, err)
		}
	})
}

func aDialog(i int) subscription {
	return subscription{Event: "presence", CallID: fmt.Sprintf("%032d@192.0.2.1", i), Local: "<sip:alice@example.com>;tag=9327eea5-a691-429e-ab44-d495610da273",
		Remote: "\"Desk\" <sip:8001@192.0.2.1>;tag=0123456789abcdef", Began: time.Now().Round(0), Seen: 1,
		Transport: "UDP", Source: "192.0.2.1:5060", Contact: "sip:8001@192.0.2.1:5060;transport=udp", Trusted: true}
}

func BenchmarkRecord(b *testing.B) {
	d := aDialog(1)
	text, _ := d.record()
	b.ReportAllocs()
	for b.Loop() {
		if err := d.read(text); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkSubscription tells how much memory a subscription takes on a node that knows it.
func BenchmarkSubscription(b *testing.B) {
	store, err := presencestore.Open(presencestore.Options{Self: 1})
	if err != nil {
		b.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	all := map[watchKey]*watch{}
	for i := range b.N {
		d := aDialog(i)
		text, err := d.record()
		if err != nil {
			b.Fatal(err)
		}
		resource, number := dialogID("presence", d.CallID, "a", "b")
		u := jid.JID{Local: fmt.Sprint("user", i/20), Domain: "example.com"}
		if _, err := store.Put(presencestore.Row{User: u, Resource: resource, Session: number, Since: time.Now().Add(time.Hour), Lingers: true, Presence: text}); err != nil {
			b.Fatal(err)
		}
		all[watchKey{u, resource}] = &watch{}
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/float64(b.N), "heap-bytes/subscription")
	runtime.KeepAlive(all)
	runtime.KeepAlive(store)
}
