package xmpp

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// TestClientsThatDoNotReadHoldUpNobody: more of them than there are processors, and the others get what is theirs.
func TestClientsThatDoNotReadHoldUpNobody(t *testing.T) {
	f := start(t, "c2s.unlimited_networks", "127.0.0.0/8", "c2s.queue_bytes", "100000000")
	deaf := map[*client]int{}
	for i := range runtime.GOMAXPROCS(0) + 1 {
		c := f.online("alice", fmt.Sprint("deaf", i))
		n, err := f.stuff(f.router.session(c.full))
		if err != nil {
			t.Fatal(err)
		}
		deaf[c] = n
	}
	c := f.online("bob", "desk")
	for i := range 3 {
		text := fmt.Sprint("message ", i)
		if err := f.router.session(c.full).sink.Deliver(stanza.WithInner(stanza.KindMessage, "", "", jid.MustParse("alice@example.com"),
			jid.MustParse(c.full), stanza.NewBuilder("").TextElement("body", "", text).Bytes())); err != nil {
			t.Fatal(err)
		}
		c.Expect(text)
	}
	for c, n := range deaf { // those that read after all get everything
		c.Expect(fmt.Sprintf(`id="%d"`, n-1))
	}
}

// TestGatheredStanzas: who has a stanza for many writes to each client, and says so before it waits for one that does not read.
func TestGatheredStanzas(t *testing.T) {
	f := start(t, "c2s.unlimited_networks", "127.0.0.0/8", "c2s.queue_bytes", "100000000")
	c := f.online("alice", "desk")
	s := f.router.session(c.full).sink.(*session)
	message := func(id string) *stanza.Packet {
		return stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, id, jid.MustParse("room@conference.example.com/bob"), jid.MustParse(c.full),
			stanza.NewBuilder("").TextElement("body", "", strings.Repeat("x", 8<<10)).Bytes())
	}
	for _, id := range []string{"first", "second"} {
		if err := s.Buffer(message(id)); err != nil {
			t.Fatal(err)
		}
	}
	s.Write(&router.Fanout{})
	s.Write(&router.Fanout{}) // has nothing to do
	c.Expect(`id="first"`)
	c.Expect(`id="second"`)
	if s.proof != nil {
		t.Errorf("%d stanzas of a room are kept for nobody", len(s.proof.ps))
	}

	st := s.st
	var sent, final atomic.Int64
	final.Store(math.MaxInt64)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for sent.Load() <= final.Load() {
			if err := s.Buffer(message(fmt.Sprint("more", sent.Load()))); err != nil {
				t.Error(err)
				return
			}
			s.Write(&router.Fanout{})
			sent.Add(1)
		}
	}()
	last, since := int64(-1), time.Now()
	f.until("a write blocks and has released the fan-out", func() bool {
		if n := sent.Load(); n != last {
			last, since = n, time.Now()
		}
		return st.wire.volley.Load() == nil && time.Since(since) > 200*time.Millisecond // longer than a write to a reading client takes
	})
	final.Store(last)
	c.Expect(fmt.Sprintf(`id="more%d"`, last))
	<-done
}
