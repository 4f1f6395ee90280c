package session

import (
	"testing"
	"time"
)

type forgettingRecords struct{ records }

func (r *forgettingRecords) Forget(id, _ uint64) { delete(r.m, id) }

func TestUnservedClaimLastsWhileClientsAreRefused(t *testing.T) {
	g := newRig(t)
	g.table.Recorder = &forgettingRecords{records{m: map[uint64]Recorded{7: {ID: 7}}}}
	g.extension = 2 * time.Minute

	for _, age := range []time.Duration{time.Minute, 3 * time.Minute} {
		g.table.expireClaim(&Transfer{Session: 7}, age)
		if _, kept := g.table.Recorder.Lookup(7); kept != (age < g.extension) {
			t.Errorf("%v after its timeout, the session is kept: %v", age, kept)
		}
	}
}
