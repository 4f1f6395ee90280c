package router

import (
	"context"
	"sync"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/router/stanza"
)

// byID is a filter that decides by a message's ID.
type byID struct {
	mu   sync.Mutex
	keys map[string][]string // by ID
}

func (*byID) Active() bool { return true }

func (f *byID) Admit(ctx context.Context, s Submission) (*stanza.Packet, error) {
	f.mu.Lock()
	f.keys[s.Message.ID] = append(f.keys[s.Message.ID], s.Key)
	f.mu.Unlock()
	switch s.Message.ID {
	case "reject":
		return nil, stanza.NewError(stanza.PolicyViolation, "")
	case "rewrite":
		return message(stanza.TypeChat, "mallory", "rewritten"), nil
	case "slow":
		time.Sleep(time.Second)
	case "hang":
		<-ctx.Done()
		return nil, ctx.Err()
	case "panic":
		panic("filter")
	}
	return s.Message, nil
}

func withFilter(t *testing.T, fn func(g *rig, f *byID, alice, bob *client)) {
	f := &byID{keys: map[string][]string{}}
	simulateWith(t, 3, func(reg *Registry) { reg.Pipeline.Admit.Add(f) }, func(g *rig) {
		g.users(1, "alice", "bob")
		time.Sleep(time.Second)
		fn(g, f, g.online(2, "alice/a"), g.online(1, "bob/b"))
	})
}

func TestAdmission(t *testing.T) {
	withFilter(t, func(_ *rig, _ *byID, alice, bob *client) {
		for _, id := range []string{"slow", "reject", "hang", "rewrite", "panic", "last"} {
			alice.message("bob", id)
		}
		time.Sleep(2 * AdmissionTimeout)
		bob.want("message chat alice/a slow", "message chat alice/a rewritten", "message chat alice/a last")
		alice.want("message error bob reject policy-violation", "message error bob hang resource-constraint", "message error bob panic internal-server-error")
	})
}

// TestAdmissionKey: the next home submits an undecided message with the same key, and it is delivered once.
func TestAdmissionKey(t *testing.T) {
	withFilter(t, func(g *rig, f *byID, alice, bob *client) {
		alice.message("bob", "slow")
		alice.message("bob", "next")
		time.Sleep(time.Second / 2)
		g.must(cluster.AssignEntry([]string{"alice@" + testDomain}, 3))
		time.Sleep(2 * time.Second)
		bob.want("message chat alice/a slow", "message chat alice/a next")
		if slow, next := f.keys["slow"], f.keys["next"]; len(slow) != 2 || slow[0] != slow[1] || len(next) != 1 || next[0] == slow[0] {
			t.Errorf("keys %v", f.keys)
		}
	})
}
