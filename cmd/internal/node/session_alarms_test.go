package node

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/router/session"
)

func TestSessionCopyAlarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes []cluster.Node
		var failures []session.CopyFailure
		for i, name := range []string{"running", "down"} {
			n := cluster.Node{ID: uint32(i + 1), Up: name == "running"}
			n.Name = name
			nodes = append(nodes, n)
			failures = append(failures, session.CopyFailure{Node: n.ID, Since: time.Now(), Err: errors.New("no answer")})
		}

		if got := sessionCopyAlarms(failures, nodes); len(got) > 0 {
			t.Errorf("a first failure raises %v", got)
		}

		time.Sleep(sessionCopyDelay)
		got := sessionCopyAlarms(failures, nodes)
		if len(got) != 1 || got[0].Name != "session-replication/running" || !strings.Contains(got[0].Reason, "no answer") {
			t.Errorf("got %v, want one alarm with the cause", got)
		}
	})
}
