package message

import (
	"context"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/messaging/message/state"
	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/log"
	"muster/router"
)

// TestPutBack: what could not be written is written later, of the same session, and what came since is newer.
func TestPutBack(t *testing.T) {
	refusal := [][]byte{[]byte("<message type='error'/>")}
	tests := []struct {
		name           string
		old, now, want state.Step
	}{
		{"nothing since", state.Step{Session: 7, Confirmed: 5, Told: true, Refusals: refusal}, state.Step{},
			state.Step{Session: 7, Confirmed: 5, Told: true, Refusals: refusal}},
		{"more since", state.Step{Session: 7, Confirmed: 5, Told: true, Refusals: refusal}, state.Step{Session: 7, Confirmed: 9},
			state.Step{Session: 7, Confirmed: 9, Told: true, Refusals: refusal}},
		{"errors were confirmed since", state.Step{Session: 7, Confirmed: 5, Told: true, Refusals: refusal}, state.Step{Session: 7, Told: true},
			state.Step{Session: 7, Confirmed: 5, Told: true}},
		{"claimed since", state.Step{Session: 7, Confirmed: 8}, state.Step{Session: 7, Claims: 1, Confirmed: 5},
			state.Step{Session: 7, Claims: 1, Confirmed: 5}},
		{"of a later claim", state.Step{Session: 7, Claims: 1, Confirmed: 5}, state.Step{Session: 7, Confirmed: 9},
			state.Step{Session: 7, Claims: 1, Confirmed: 5}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			g, old := newGathered(), newGathered()
			old.steps[7] = tt.old
			if tt.now.Session != 0 {
				g.steps[7] = tt.now
			}
			g.putBack(&old)
			if got := g.steps[7]; !reflect.DeepEqual(got, tt.want) {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

// TestBacklogKeepsSessionOrder: with more session records than one log record holds, a confirmation and an end follow
// their session's record, and neither the client nor a flush is answered before that.
func TestBacklogKeepsSessionOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const confirmed, ended = 2 * recordsMost, 2*recordsMost + 1
		var (
			mu       sync.Mutex
			recorded = map[uint64]bool{}
			handled  uint64
		)
		c := newCollector(func(_ context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
			time.Sleep(time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			for _, e := range entries {
				var (
					put    messagepb.Session
					taken  messagepb.Taken
					forget messagepb.Forget
				)
				switch {
				case e.Kind == log.SessionPut && e.Unmarshal(&put) == nil:
					recorded[put.Id] = true
				case e.Kind == log.SessionDelete && e.Unmarshal(&forget) == nil:
					delete(recorded, forget.Sessions[0])
				case e.Unmarshal(&taken) == nil:
					for _, step := range taken.Progress {
						if recorded[step.Session] {
							handled = step.Confirmed
						}
					}
				}
			}
			return nil, nil
		})
		for id := range uint64(ended + 1) {
			c.record(&router.Recorded{ID: id})
		}
		atAck := make(chan uint64, 1)
		c.confirm(state.Step{Session: confirmed, Confirmed: 2, Told: true}, true, func() { atAck <- handled })
		c.forget(ended, 0)
		if err := c.flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := <-atAck; got != 2 {
			t.Errorf("2 stanzas were acknowledged while the log had %d", got)
		}
		if recorded[ended] {
			t.Error("the ended session is on record")
		}
	})
}
