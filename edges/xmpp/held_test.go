package xmpp

import (
	"fmt"
	"slices"
	"testing"

	"muster/internal/fault"
	"muster/router/stanza"
)

func occupantPresence(nick, id, typ, x string) *stanza.Packet {
	return presence("room@x/"+nick, typ, `<occupant-id xmlns="`+stanza.NSOccupantID+`" id="`+id+`"/><x xmlns="`+stanza.NSMUCUser+`"><item/>`+x+`</x>`)
}

func TestHeldRoomPresence(t *testing.T) {
	ann := func() *stanza.Packet { return occupantPresence("ann", "1", "", "") }
	left := occupantPresence("ann", "1", "unavailable", "")
	for name, tt := range map[string]struct {
		in   []*stanza.Packet
		kept []int
	}{
		"status":          {[]*stanza.Packet{ann(), ann(), ann(), ann(), ann(), left}, []int{5}},
		"other's message": {[]*stanza.Packet{ann(), message("room@x/bob", "", "<body>x</body>"), ann()}, []int{1, 2}},
		"own message":     {[]*stanza.Packet{ann(), message("room@x/ann", "", "<body>x</body>"), ann(), ann(), ann(), ann(), ann(), left}, []int{0, 1, 7}},
		"kick":            {[]*stanza.Packet{occupantPresence("ann", "1", "unavailable", `<status code="307"/>`), ann()}, []int{0, 1}},
		"new holder":      {[]*stanza.Packet{left, occupantPresence("ann", "2", "", "")}, []int{0, 1}},
	} {
		var h heldQueue
		for _, p := range tt.in {
			h.add(p)
		}
		var got []int
		for _, p := range h.all() {
			got = append(got, slices.Index(tt.in, p))
		}
		if !slices.Equal(got, tt.kept) || h.count != len(got) {
			t.Errorf("%s: kept %v, counted %d, want %v", name, got, h.count, tt.kept)
		}
	}
}

func TestPresenceDoesNotFillTheResumptionQueue(t *testing.T) {
	const occupants, limit = 30, 10
	f := start(t, "c2s.resume_queue_stanzas", fmt.Sprint(limit), "c2s.queue_stanzas", "100")
	c, _ := f.managed("alice", "phone")
	s := f.router.session(c.full).sink.(*session)
	change := func() {
		t.Helper()
		for i := range occupants {
			if err := s.Deliver(occupantPresence(fmt.Sprint(i), "1", "", "")); err != nil {
				t.Fatal(err)
			}
		}
	}
	change() // written, and never acknowledged
	f.drop(c)
	for i := range limit {
		if err := f.deliver(c.full, fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
		change()
	}
	if err := f.deliver(c.full, "extra"); !fault.Is(err, fault.Overloaded) {
		t.Fatalf("messages are not limited: %v", err)
	}
	ended := f.router.session(c.full)
	if ended.wait(t); len(ended.undelivered) != 2*occupants+limit {
		t.Errorf("%d stanzas were queued", len(ended.undelivered))
	}
}
