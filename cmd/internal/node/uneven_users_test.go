package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// joinedAfter returns a cluster whose second node has joined after the users were created, and those users.
func joinedAfter(t *testing.T, users int) (r *fsmtest.Rig, names []string) {
	member := func(name string) cluster.Member {
		return cluster.Member{Name: name, ClusterAddr: name + ":1", NewestVersion: log.NewestVersion}
	}
	r = fsmtest.New(t, cluster.Module(), config.Module(), user.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Node: member("n1")}), config.AddDomainEntry("x.test"))
	for i := range users {
		names = append(names, fmt.Sprintf("u%d@x.test", i))
		r.Must(user.CreateEntry(user.User{Name: names[i]}))
	}

	token := cluster.HashToken([]byte("t"))
	r.Must(cluster.TokenEntry(token, fsmtest.Start.AddDate(1, 0, 0)), cluster.JoinEntry(token, member("n2")))
	return r, names
}

func TestUnevenUsersAlarm(t *testing.T) {
	stop := cluster.BalanceEntry(true)
	for title, tt := range map[string]struct {
		users, pinned int
		then          []*log.Entry
		want          string
	}{
		"a join whose rebalancing is ordered": {users: 200},
		"stopped":                             {users: 200, then: []*log.Entry{stop}, want: "(n1: 200, n2: 0)"},
		"a small site":                        {users: 199, then: []*log.Entry{stop}},
		"a small part of the users":           {users: 1200, then: []*log.Entry{stop, cluster.RebalanceEntry(490)}},
		"another mode":                        {users: 200, then: []*log.Entry{cluster.ModeEntry(cluster.Manual)}},
		"pinned":                              {users: 200, pinned: 101, then: []*log.Entry{stop}},
	} {
		t.Run(title, func(t *testing.T) {
			r, names := joinedAfter(t, tt.users)
			if tt.pinned > 0 {
				r.Must(cluster.AssignEntry(names[:tt.pinned], 1))
			}
			for _, e := range tt.then {
				r.Must(new(*e))
			}

			var b imbalance
			if early := b.alarms(r.M, fsmtest.Start, nil); early != nil {
				t.Errorf("at once: %v", early)
			}
			got := b.alarms(r.M, fsmtest.Start.Add(time.Hour), nil)
			raised := len(got) > 0
			if raised != (tt.want != "") || raised && !strings.Contains(got[0].Reason, tt.want) {
				t.Errorf("after an hour: %v, want %q", got, tt.want)
			}

			var restarted imbalance
			if again := restarted.alarms(r.M, fsmtest.Start, got); len(again) != len(got) {
				t.Errorf("after a restart: %v, want %v", again, got)
			}

			r.Must(cluster.BalanceEntry(false))
			if left := b.alarms(r.M, fsmtest.Start.Add(2*time.Hour), nil); left != nil {
				t.Errorf("after the remedy: %v", left)
			}
		})
	}
}
