package router

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
	"muster/router/stanza"
)

// fakeMessageLog records proposals and returns scripted results.
type fakeMessageLog struct {
	mu       sync.Mutex
	proposed []string // records: the texts of their entries
	answer   func(call int, texts []string) error
}

func (k *fakeMessageLog) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	k.mu.Lock()
	var texts []string
	for _, e := range entries {
		texts = append(texts, string(e.Body))
	}
	k.proposed = append(k.proposed, strings.Join(texts, " "))
	call := len(k.proposed)
	k.mu.Unlock()
	if err := k.answer(call, texts); err != nil {
		return nil, err
	}
	return make([]fsm.Result, len(entries)), nil
}

func (k *fakeMessageLog) seen() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.proposed)
}

// persistAll proposes each message as a message log entry whose body is the message's ID, and records the outcomes.
func persistAll(mu *sync.Mutex, outcomes *[]string) func(reg *Registry) {
	return func(reg *Registry) {
		reg.Pipeline.Take.Add(func(c *Ctx, p *stanza.Packet) bool {
			c.ProposeMessage(func(c *Ctx, res fsm.Result) {
				mu.Lock()
				*outcomes = append(*outcomes, fmt.Sprintf("%s:%v", p.ID, fault.CodeOf(res.Err)))
				mu.Unlock()
				if res.Err != nil {
					c.Reply(p.ErrorReply(stanza.FromFault(res.Err)))
				}
			}, &log.Entry{Kind: log.MessagePut, Body: []byte(p.ID)})
			return true
		})
	}
}

var (
	inDoubt  = fault.New(fault.Timeout, "test", "", "")
	noLeader = fault.New(fault.NoQuorum, "test", "", "")
)

// TestInDoubtWriteIsRetried checks that a write is retried while its outcome is unknown, and refused only if it
// definitely failed.
func TestInDoubtWriteIsRetried(t *testing.T) {
	tests := []struct {
		name     string
		answers  []error // results of successive proposals; later ones succeed
		want     []string
		proposed int
	}{
		{"written", nil, []string{"1:unknown", "2:unknown"}, 2},
		{"refused", []error{noLeader}, []string{"1:no-quorum", "2:unknown"}, 2},
		{"in doubt, then written", []error{inDoubt, noLeader, noLeader, inDoubt}, []string{"1:unknown", "2:unknown"}, 6},
		{"in doubt, then refused by the log", []error{inDoubt, fault.New(fault.TooLarge, "test", "", "")}, []string{"1:too-large", "2:unknown"}, 3},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var mu sync.Mutex
			var outcomes []string
			simulateWith(t, 1, persistAll(&mu, &outcomes), func(g *rig) {
				k := &fakeMessageLog{answer: func(call int, _ []string) error {
					if call <= len(tt.answers) {
						return tt.answers[call-1]
					}
					return nil
				}}
				g.users(1, "alice", "bob")
				g.nodes[1].r.messageLog = k
				alice := g.online(1, "alice/a")
				alice.message("bob", "1")
				alice.message("bob", "2") // waits for the first one's outcome: nothing overtakes it
				time.Sleep(5 * time.Second)
				synctest.Wait()
				if !slices.Equal(outcomes, tt.want) || len(k.seen()) != tt.proposed {
					t.Errorf("outcomes %v after the proposals %v", outcomes, k.seen())
				}
			})
		})
	}
}

// TestDoubtMovesWithTheSession checks that the next home node retries, and does not refuse, a write that the previous
// one may have committed.
func TestDoubtMovesWithTheSession(t *testing.T) {
	var mu sync.Mutex
	var outcomes []string
	simulateWith(t, 3, persistAll(&mu, &outcomes), func(g *rig) {
		g.users(1, "alice", "bob")
		home := g.homes(t, "alice")
		old := &fakeMessageLog{answer: func(int, []string) error { return inDoubt }}
		next := &fakeMessageLog{answer: func(call int, texts []string) error {
			if call == 1 {
				return noLeader
			}
			return nil
		}}
		g.nodes[home[0]].r.messageLog, g.nodes[home[1]].r.messageLog = old, next
		time.Sleep(time.Second)
		alice := g.online(3, "alice/a")
		alice.message("bob", "1")
		time.Sleep(time.Second)
		before := len(old.seen())
		if before < 2 || len(outcomes) != 0 {
			t.Fatalf("the first home proposed %v: %v", old.seen(), outcomes)
		}
		g.kill(home[0])
		g.down(home[0])
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if got := next.seen(); !slices.Equal(got, []string{"1", "1"}) || !slices.Equal(outcomes, []string{"1:unknown"}) {
			t.Errorf("the next home proposed %v: %v", got, outcomes)
		}
		alice.want()
		next.answer = func(int, []string) error { return noLeader }
		alice.message("bob", "2") // no other home knows of this one
		alice.want("message error bob 2 resource-constraint")
	})
}

// TestDoubtDisconnects checks that a partitioned node disconnects a client whose input is in doubt, at most every ten
// seconds, so that the client tries another node. The session survives and eventually gets the outcome.
func TestDoubtDisconnects(t *testing.T) {
	type after map[int]int // disconnections so far
	tests := []struct {
		name      string
		node, cut uint32 // the session's node (its home is node 1), and the partitioned node
		when      int    // start of the partition; all times are in seconds
		back      int    // when the partition heals for four seconds; 0: never
		settled   int    // when the log returns the outcome
		want      after
	}{
		{"a session at home", 1, 1, 0, 0, 22, after{9: 0, 11: 1, 19: 1, 21: 2}},
		{"a session away from home", 2, 2, 0, 0, 22, after{9: 0, 11: 1, 19: 1, 21: 2}},
		{"cut off later", 1, 1, 15, 0, 22, after{11: 0, 16: 0, 21: 1}},
		{"cut off twice", 2, 2, 0, 8, 20, after{9: 0, 11: 0, 14: 1, 21: 1}},
		{"settled in time", 1, 1, 0, 0, 9, after{11: 0, 21: 0}},
		{"only the home is cut off", 2, 1, 0, 0, 22, after{11: 0, 21: 0}},
		{"no node is cut off", 1, 0, 0, 0, 22, after{11: 0, 21: 0}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var mu sync.Mutex
			var outcomes []string
			simulateWith(t, 2, persistAll(&mu, &outcomes), func(g *rig) {
				var settled atomic.Bool
				k := &fakeMessageLog{answer: func(int, []string) error {
					if !settled.Load() {
						return inDoubt
					}
					return nil
				}}
				g.users(1, "alice", "bob")
				g.nodes[1].r.messageLog, g.nodes[2].r.messageLog = k, k
				time.Sleep(time.Second)
				alice := g.online(tt.node, "alice/a")
				alice.message("bob", "1")
				synctest.Wait()
				for at := range 23 {
					settled.Store(at >= tt.settled)
					if cut := g.nodes[tt.cut]; cut != nil && at == tt.when {
						cut.r.LeaderContact(IsolationAfter + time.Millisecond)
					} else if cut != nil && tt.back != 0 && at == tt.back {
						cut.r.LeaderContact(0)
					} else if cut != nil && tt.back != 0 && at == tt.back+4 {
						cut.r.LeaderContact(IsolationAfter + time.Millisecond)
					}
					if want, ok := tt.want[at]; ok && alice.disconnected() != want {
						t.Errorf("disconnected %d times after %d s, not %d", alice.disconnected(), at, want)
					}
					time.Sleep(time.Second)
				}
				if cut := g.nodes[tt.cut]; cut != nil {
					cut.r.LeaderContact(0)
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				if got := slices.Compact(outcomes); !slices.Equal(got, []string{"1:unknown"}) { // the previous home may receive the outcome too
					t.Errorf("outcomes %v", got)
				}
				if n := alice.disconnected(); n != tt.want[21] || alice.ended() != "" {
					t.Errorf("disconnected %d times in the end, and ended: %q", n, alice.ended())
				}
				alice.want()
			})
		})
	}
}

// TestWritesAreBatched checks that writes are batched while records are in flight, and do not wait for other records to
// time out.
func TestWritesAreBatched(t *testing.T) {
	var mu sync.Mutex
	var outcomes []string
	simulateWith(t, 1, persistAll(&mu, &outcomes), func(g *rig) {
		gate := make(chan struct{})
		k := &fakeMessageLog{answer: func(call int, _ []string) error {
			if call <= maxRecordsInFlight {
				<-gate
			}
			return nil
		}}
		const users = 10
		var names []string
		for i := range users {
			names = append(names, fmt.Sprint("u", i))
		}
		g.users(1, names...)
		g.nodes[1].r.messageLog = k
		var clients []*client
		for _, n := range names {
			clients = append(clients, g.online(1, n+"/r"))
		}
		send := func(from, to int) {
			for i := from; i < to; i++ {
				clients[i].message("u0", fmt.Sprint(i))
				synctest.Wait()
			}
		}
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := k.seen(); !slices.Equal(got, want) {
				t.Fatalf("records %q, want %q", got, want)
			}
		}
		send(0, 3)
		after(0, "0")
		after(writeOverlap, "0", "1 2")
		send(3, 4)
		after(writeOverlap, "0", "1 2", "3")
		send(4, 5)
		after(writeOverlap, "0", "1 2", "3", "4")
		send(5, users)
		after(writeOverlap, "0", "1 2", "3", "4")
		after(writeSlow-writeOverlap, "0", "1 2", "3", "4", "5 6 7 8 9")
		close(gate)
		synctest.Wait()
		if len(outcomes) != users {
			t.Errorf("outcomes %v", outcomes)
		}
	})
}

func TestWritesInAClusterWaitOnlyForTheirOwnActor(t *testing.T) {
	var mu sync.Mutex
	var outcomes []string
	simulateWith(t, 2, persistAll(&mu, &outcomes), func(g *rig) {
		commit := make(chan struct{})
		k := &fakeMessageLog{answer: func(int, []string) error { <-commit; return nil }}
		g.users(1, "ann", "bob")
		g.nodes[1].r.messageLog = k

		for i, c := range []*client{g.online(1, "ann/a"), g.online(1, "bob/a"), g.online(1, "ann/b"), g.online(1, "ann/c")} {
			c.message("bob", fmt.Sprint(i))
			synctest.Wait()
		}
		if got := k.seen(); !slices.Equal(got, []string{"0", "1"}) {
			t.Errorf("records before any commit: %q", got)
		}

		close(commit)
		synctest.Wait()
		if got := k.seen(); !slices.Equal(got, []string{"0", "1", "2 3"}) {
			t.Errorf("records: %q", got)
		}
	})
}
