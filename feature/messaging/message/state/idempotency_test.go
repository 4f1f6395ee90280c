package state

import (
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

func TestIdempotencyKeys(t *testing.T) {
	r, now := fsmtest.NewMessage(t, Module(), cluster.MessageModule()), time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC)
	entry := func(key, text string) *log.Entry {
		e := PutEntry(Put{From: "a@x", To: "b@x", XML: []byte(text), Limit: 1, Idempotency: &Idempotency{Key: []byte(key), Digest: []byte(text)}})
		e.Time = now
		return e
	}
	send := func(key, text string, want Repeat) {
		t.Helper()
		if _, got := PutResult(r.Must(entry(key, text)).Value); got != want {
			t.Fatalf("key %s: repeat is %d, want %d", key, got, want)
		}
	}
	deliver := func() { r.Must(TakenEntry([]Taken{{Owner: "b@x", Numbers: Queue(r.M, "b@x")}}, nil)) }
	r.Refused(entry("1", "one"), fault.Unavailable)
	r.Must(cluster.MessageVersionEntry(keysSince))
	send("1", "one", New)
	r.Refused(entry("2", "two"), fault.Overloaded)
	deliver() // which deletes the message
	send("1", "one", SameOrigin)
	r.Refused(entry("1", "other"), fault.Conflict)
	send("2", "two", New) // the refusal has not used up the key
	deliver()
	now = now.Add(KeyRetention + time.Second)
	send("1", "other", New)
	if keys, order := keyTable.Range(r.M).Count(), keyOrder.Range(r.M).Count(); keys != 1 || order != 1 {
		t.Errorf("%d keys and %d index rows remain, want 1", keys, order)
	}
	r.Verify()
}
