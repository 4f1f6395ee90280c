package monitor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/fsm/cluster"
)

// sitedFacts has one node per site, in groups of two; "w" is a witness. The voters are given by number.
func sitedFacts(sites string, voters ...int) HAFacts {
	f := pair()
	f.Nodes, f.Groups, f.CrossGroup = nil, nil, true
	for i, site := range strings.Fields(sites) {
		n := HANode{ID: uint32(i + 1), Name: fmt.Sprint("n", i+1), Site: strings.Trim(site, "-"), Witness: site == "w", Up: true, Incarnation: 5, NewestVersion: 5}
		if !n.Witness {
			n.HA, n.Users, n.BackupNodes = true, 100, []uint32{uint32(i^1) + 1}
		}
		f.Nodes = append(f.Nodes, n)
	}
	for _, messages := range []bool{false, true} {
		q := Quorum{Messages: messages}
		for _, v := range voters {
			q.Reached = append(q.Reached, fmt.Sprint("n", v))
		}
		f.Logs = append(f.Logs, q)
	}
	return f
}

func (f HAFacts) withDown(numbers ...int) HAFacts {
	for _, number := range numbers {
		n := &f.Nodes[number-1]
		n.goDown(cluster.PeerDown, 10)
		for i := range f.Logs {
			if q := &f.Logs[i]; slices.Contains(q.Reached, n.Name) {
				q.Reached, q.Missing = slices.DeleteFunc(q.Reached, func(name string) bool { return name == n.Name }), append(q.Missing, n.Name)
			}
		}
	}
	return f
}

func TestFaultTolerance(t *testing.T) {
	edit := func(f HAFacts, change func(*HAFacts)) HAFacts { change(&f); return f }
	for _, tc := range []struct {
		name  string
		facts HAFacts
		want  string
	}{
		{"pair", sitedFacts("- -", 1, 2), `a single node failure can interrupt service
Does not survive the loss of n1 or n2: no quorum for changes and messages`},
		{"3+3 and witness", sitedFacts("a b a b a b w", 1, 2, 3, 4, 7), `survives the loss of any 2 running nodes
Does not survive the loss of any 3 of n1, n2, n3, n4, n7: no quorum for changes and messages
Survives the loss of site a (n1, n3, n5)
Survives the loss of site b (n2, n4, n6)
Survives the loss of site w (n7)`},
		{"the witness is down", sitedFacts("a b w", 1, 2, 3).withDown(3), `a single node failure can interrupt service
Does not survive the loss of n1 or n2: no quorum for changes and messages
Does not survive the loss of site a (n1): no quorum for changes and messages
Does not survive the loss of site b (n2): no quorum for changes and messages
Survives the loss of site w (n3)`},
		{"primary site too small", edit(sitedFacts("a b a b b b", 1, 2, 3, 4, 5), func(f *HAFacts) { f.PrimarySite = "a" }), `survives the loss of any 2 running nodes
Does not survive the loss of any 3 of n1, n2, n3, n4, n5: no quorum for changes and messages
Survives the loss of site a (n1, n3)
Does not survive the loss of site b (n2, n4, n5, n6): no quorum for changes and messages
the primary site a cannot keep quorum on its own: it has 2 nodes, and a quorum needs 3; add a node there or a witness in a third site`},
		{"without cross-group failover", edit(sitedFacts("- - - - - -", 1, 2, 3, 4, 5), func(f *HAFacts) { f.CrossGroup = false }), `survives the loss of any 1 running node
Does not survive the loss of any 3 of n1, n2, n3, n4, n5: no quorum for changes and messages
Does not survive the loss of n1 and n2: no node serves the users of n1, n2
Does not survive the loss of n3 and n4: no node serves the users of n3, n4
Does not survive the loss of n5 and n6: no node serves the users of n5, n6`},
		{"the logs have different voters", edit(sitedFacts("- - - - - -", 1, 2, 3, 4, 5), func(f *HAFacts) { f.Logs[1].Reached = f.Logs[1].Reached[:3] }), `survives the loss of any 1 running node
Does not survive the loss of any 3 of n1, n2, n3, n4, n5: no quorum for changes and messages
Does not survive the loss of any 2 of n1, n2, n3: no quorum for messages`},
		{"no quorum", sitedFacts("- - - -", 1, 2, 3).withDown(1, 3), `service is interrupted
Outage now: no quorum for changes and messages`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := FaultTolerance(tc.facts)
			lines := []string{got.Summary()}
			for _, o := range got.Outages {
				lines = append(lines, o.String())
			}
			for _, s := range got.Sites {
				lines = append(lines, s.String())
			}
			if text := strings.TrimSpace(strings.Join(append(lines, got.Warning), "\n")); text != tc.want {
				t.Errorf("got\n%s\nwant\n%s", text, tc.want)
			}
		})
	}
}

func TestAvailabilityOfALostGroup(t *testing.T) {
	nodes, _ := Availability(sitedFacts("a b a b w", 1, 2, 3, 4, 5).withDown(1, 2))
	for i, want := range []string{
		"Failed Over with Critical Services Not Running: it is down, and so is its backup n2; n3, n4 serve its users",
		"Failed Over with Critical Services Not Running: it is down, and so is its backup n1; n3, n4 serve its users",
		"Running in Backup Mode: it is the backup of n1, n2",
		"Running in Backup Mode: it is the backup of n1, n2",
		"Normal: witness: it votes and serves no users",
	} {
		if got := string(nodes[i].State) + ": " + nodes[i].Text; got != want {
			t.Errorf("%s: %s", nodes[i].Node, got)
		}
	}
}
