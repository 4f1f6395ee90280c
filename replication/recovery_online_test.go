package replication

import (
	"fmt"
	"strings"
	"testing"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/replication/pki"
)

// survivorsOfSix are the reports of n4 to n6, when n1 to n5 vote in both logs.
func survivorsOfSix() map[uint32]*survivor {
	found := map[uint32]*survivor{}
	for id := uint32(4); id <= 6; id++ {
		s := &survivor{Reaches: []uint32{4, 5, 6}}
		for n := uint32(1); n <= 6; n++ {
			s.Nodes = append(s.Nodes, cluster.Node{ID: n, Name: fmt.Sprint("n", n)})
		}
		for _, name := range []string{ControlLog, MessageLog} {
			s.Logs = append(s.Logs, survivingLog{Name: name, Status: Status{Term: 3, LastTerm: 3, LastLog: 100, Voters: []uint32{1, 2, 3, 4, 5}}})
		}
		found[id] = s
	}
	return found
}

func TestRecoveryPlan(t *testing.T) {
	type reports = map[uint32]*survivor
	voters := func(f reports, log int, ids ...uint32) {
		for _, s := range f {
			s.Logs[log].Status.Voters = ids
		}
	}
	for _, tc := range []struct {
		name    string
		edit    func(reports)
		earlier *pki.Fence
		want    string
	}{
		{name: "equal logs", edit: func(reports) {}, want: "control from 4; message from 4;"},
		{name: "a non-voter is ahead", edit: func(f reports) { f[6].Logs[1].Status.LastLog++ }, want: "control from 4; message from 6;"},
		{name: "a later term beats a longer log", edit: func(f reports) { f[5].Logs[0].Status.LastTerm, f[6].Logs[0].Status.LastLog = 4, 200 }, want: "control from 5;"},
		{name: "one log has a quorum", edit: func(f reports) { voters(f, 1, 1, 4, 5) }, want: "control from 4; message goes on;"},
		{name: "an emptied voter makes no quorum", edit: func(f reports) {
			voters(f, 1, 1, 4, 5)
			f[4].Logs[1].Status.Abstains, f[4].Logs[1].Status.LastLog = true, 0
		}, want: "control from 4; message from 5;"},
		{name: "the best copy is an emptied sole voter's", edit: func(f reports) {
			voters(f, 0, 4)
			voters(f, 1, 4)
			f[4].Logs[0].Status.Abstains = true
		}, want: "control from 4; message goes on;"},
		{name: "half of the voters survive", edit: func(f reports) { voters(f, 0, 1, 4) }, want: "control from 4, complete;"},
		{name: "a lost node was ahead", edit: func(f reports) { f[5].Logs[0].Marks = map[uint32]logEnd{2: {3, 120}} }, want: "control from 4, n2 had 120;"},
		{name: "both logs have a quorum", edit: func(f reports) { voters(f, 0, 4); voters(f, 1, 4) }, want: "no recovery is needed"},
		{name: "a lost node answers another survivor", edit: func(f reports) { f[6].Reaches = []uint32{2, 4, 5, 6} }, want: "n2 is not lost: n6 reaches it"},
		{name: "survivors are partitioned", edit: func(f reports) { f[5].Reaches = []uint32{4, 5} }, want: "n5 cannot reach n6"},
		{name: "a node in a surviving site is missing", edit: func(f reports) { f[4].Nodes[2].Site, f[4].Nodes[4].Site = "west", "west" }, want: "doubtful: n3"},
		{name: "a survivor of an interrupted recovery is missing", edit: func(f reports) {
			delete(f, 6)
			f[4].Reaches, f[5].Reaches = []uint32{4, 5}, []uint32{4, 5}
		}, earlier: &pki.Fence{Lost: []uint32{1, 2, 3}, Survivors: map[uint32]string{4: "a", 5: "b", 6: "c"}}, want: "doubtful: n6"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			found := survivorsOfSix()
			tc.edit(found)
			plan, err := planFrom(4, found, tc.earlier)
			if got := describePlan(plan, found, err); !strings.Contains(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func describePlan(plan *Recovery, found map[uint32]*survivor, err error) (text string) {
	if err != nil {
		return fault.Public(err)
	}
	for _, l := range plan.Logs {
		if _, ordered := plan.takeovers(l.Source, found)[l.Name]; !ordered {
			text += l.Name + " goes on; "
			continue
		}
		text += fmt.Sprint(l.Name, " from ", l.Source)
		if l.Complete {
			text += ", complete"
		}
		for node, index := range l.Ahead {
			text += fmt.Sprint(", n", node, " had ", index)
		}
		text += "; "
	}
	return text + "doubtful: " + NodeNames(plan.Doubtful)
}
