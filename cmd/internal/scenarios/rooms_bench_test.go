package scenarios_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// BenchmarkRoom is a message to a room of 1000; "ns/occupant" is the whole cluster's
// work for each of them, without XML and TLS.
func BenchmarkRoom(b *testing.B) {
	for _, nodes := range []uint32{1, 3} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) { benchRoom(b, nodes, 1000) })
	}
}

func benchRoom(b *testing.B, nodes uint32, people int64) {
	w := newCluster(b, nodes)
	defer w.close()
	room := jid.JID{Local: "large", Domain: "conference." + domain}
	var n atomic.Int64
	send := func(s *router.Session, xml string) {
		p, err := stanza.ParsePacket([]byte(xml))
		if err != nil {
			b.Fatal(err)
		}
		p.From = s.JID()
		if err := s.Receive(context.Background(), p); err != nil {
			b.Fatal(err)
		}
	}
	var first *router.Session
	for i := range people {
		name := fmt.Sprint("u", i)
		w.addUser(name, false)
		s, err := w.nodes[1+uint32(i)%nodes].router.Bind(context.Background(), router.BindRequest{User: jid.MustParse(name + "@" + domain), Resource: "r",
			Sink: &counter{n: &n, end: func() {}}, Transport: "bench"})
		if err != nil {
			b.Fatal(err)
		}
		if first == nil {
			first = s
		}
		send(s, fmt.Sprintf("<presence to='%s/%s'/>", room, name))
		want := (i + 1) * (i + 2) / 2 * 2 // each hears of each, and gets the subject
		waitFor(b, func() bool { return n.Load() >= want })
	}
	b.ReportAllocs()
	b.ResetTimer()
	for b.Loop() {
		before := n.Load()
		send(first, fmt.Sprintf("<message type='groupchat' to='%s'><body>hello</body></message>", room))
		waitFor(b, func() bool { return n.Load() >= before+people })
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(people), "ns/occupant")
}

// BenchmarkRoomJoin joins and leaves a room. Joins are paced, so compare allocations and stanzas rather than time.
func BenchmarkRoomJoin(b *testing.B) {
	for _, size := range []int{450, 2000, 9999} {
		b.Run(fmt.Sprint("occupants=", size), func(b *testing.B) {
			w := newCluster(b, 1)
			defer w.close()
			w.must(config.SetEntry("rooms.max_occupants", "10000", 0))
			all := w.attendees(jid.JID{Local: "large", Domain: "conference." + domain}, size+1)
			received := func() (n int) {
				time.Sleep(time.Second)
				for _, a := range all {
					a.look(0)
					a.acknowledge()
					n += int(a.h)
				}
				return n
			}
			for _, a := range all[:size] {
				a.enter()
			}
			before := 0
			for n := received(); n != before; n = received() {
				before = n
			}
			b.ReportAllocs()
			for a := all[size]; b.Loop(); a.answers = 0 {
				a.enter()
				waitFor(b, func() bool { a.look(0); return a.answers == 1 })
				a.leave()
			}
			b.ReportMetric(float64(received()-before)/float64(b.N), "stanzas/op")
		})
	}
}
