package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
	"muster/internal/testutil/slow"
)

var (
	cutSamples = flag.Int("cut-samples", 6, "random sets of cut links per topology in TestCutLinks")
	cutSeed    = flag.Uint64("cut-seed", 1, "seed of those sets")
)

const (
	recoveryLimit = 5 * time.Second // after a change of the links
	chatLimit     = time.Second     // for a login and a message after that, with 80 ms between sites
)

// network is a virtual cluster with one user per node that serves clients.
type network struct {
	stage
	users  []string
	serial int

	splitVotes int // see maxSplitVotes
}

func onNetwork(t *testing.T, nodes int, sites []string, scenario func(*network)) {
	synctest.Test(t, func(t *testing.T) {
		open := nodetest.With(node.Open, func(o *node.Options) { o.Features, o.Raft, o.PartitionLimit = features(), simTiming, partitionLimit })
		c := nodetest.StartCluster(t, nodes, nodetest.ClusterOptions{Open: open, Sites: sites, Seed: 11})
		n := &network{stage: stage{c, t}}
		n.set("ha.fallback_delay", "0s")
		for _, node := range cluster.Serving(cluster.Nodes(c.AnyReady().Node().State())) {
			name := "user-" + node.Name
			c.CreateUsers(name)
			c.Must(cluster.AssignEntry([]string{nodetest.User(name).String()}, node.ID))
			n.users = append(n.users, name)
		}
		n.Until("all voters", time.Minute, func() bool { return n.tolerance().Nodes == min((nodes-1)/2, 2) })
		n.recover()
		scenario(n)
	})
}

// ready returns the hosts whose /health/ready answers 200.
func (n *network) ready() []*nodetest.Host {
	return slices.DeleteFunc(n.Running(), func(h *nodetest.Host) bool { return !h.Node().Verdict().Ready })
}

// recover heals all links and waits until one node leads both logs, all are ready and all users are at home.
func (n *network) recover() {
	n.t.Helper()
	n.Heal()
	n.Until("the cluster recovers", time.Minute, func() bool {
		lead := n.Leader()
		return lead != nil && lead.Node().Messages().IsLeader() && len(n.ready()) == len(n.users) &&
			!slices.ContainsFunc(cluster.Nodes(lead.Node().State()), func(node cluster.Node) bool { return !node.Up || node.Failover != nil })
	})
}

// chat logs every user in at every host. It returns what did not work if each does not then get a message from the next user at each host.
func (n *network) chat(hosts []*nodetest.Host) (failed []string) {
	type login struct {
		*nodetest.Client
		host *nodetest.Host
		user int
	}
	var logins []login
	errs := make(chan error)
	n.serial++
	for _, h := range hosts {
		for i, user := range n.users {
			l := login{n.NewClient(user, fmt.Sprint(h.Name, "-", n.serial)), h, i}
			logins = append(logins, l)
			defer l.Disconnect(true)
			go func() { errs <- l.Connect(h) }()
		}
	}
	deadline := time.Now().Add(chatLimit)
	for range logins {
		if err := <-errs; err != nil {
			failed = append(failed, "login: "+err.Error())
		}
	}
	if failed != nil {
		return failed
	}
	body := func(from, to login) string { return "<body>" + from.Name() + " to " + to.Name() + "</body>" }
	pairs := func(fn func(from, to login)) {
		for i, from := range logins {
			next := logins[(i+len(n.users))%len(logins)].host
			fn(from, logins[slices.IndexFunc(logins, func(l login) bool { return l.host == next && l.user == (from.user+1)%len(n.users) })])
		}
	}
	pairs(func(from, to login) {
		from.Send(fmt.Sprintf("<message type='chat' to='%s/%s'>%s</message>", to.User, to.Resource, body(from, to)))
	})
	time.Sleep(time.Until(deadline))
	pairs(func(from, to login) {
		if len(to.Received(body(from, to))) == 0 {
			failed = append(failed, from.Name()+" to "+to.Name())
		}
	})
	return failed
}

// cutSet has one bit per ordered pair of hosts.
type cutSet uint64

func (c cutSet) has(hosts, from, to int) bool {
	if to > from {
		to--
	}
	return c>>(from*(hosts-1)+to)&1 == 1
}

// hasQuorum reports whether a majority of each log's voters reach each other in both directions.
func (n *network) hasQuorum(cuts cutSet, voters [2][]uint32) bool {
	hosts := n.Hosts()
sets:
	for set := range 1 << len(hosts) {
		var votes [2]int
		for a, h := range hosts {
			for b := range hosts {
				if a != b && set>>a&1 == 1 && set>>b&1 == 1 && cuts.has(len(hosts), a, b) {
					continue sets
				}
			}
			for log := range voters {
				if set>>a&1 == 1 && slices.Contains(voters[log], h.ID) {
					votes[log]++
				}
			}
		}
		if 2*votes[0] > len(voters[0]) && 2*votes[1] > len(voters[1]) {
			return true
		}
	}
	return false
}

// incarnations changes whenever a node is declared down or returns to service.
func (n *network) incarnations(h *nodetest.Host) (all string) {
	for _, node := range cluster.Nodes(h.Node().State()) {
		all += fmt.Sprint(node.Name, ":", node.Incarnation, ":", node.Up, " ")
	}
	return all
}

// checkCuts replaces the cut links and checks the rule of TestCutLinks, and that the cluster then stays as it is.
func (n *network) checkCuts(cuts cutSet, voters [2][]uint32) {
	n.t.Helper()
	n.Heal()
	var names []string
	hosts := n.Hosts()
	for a, from := range hosts {
		for b, to := range hosts {
			if a != b && cuts.has(len(hosts), a, b) {
				n.Cut(from, to)
				names = append(names, from.Name+">"+to.Name)
			}
		}
	}
	fail := func(format string, args ...any) {
		n.t.Helper()
		n.t.Fatalf("with %s cut: %s\n%s", strings.Join(names, " "), fmt.Sprintf(format, args...), n.Describe())
	}
	time.Sleep(recoveryLimit)
	ready := n.ready()
	if len(ready) == 0 && n.hasQuorum(cuts, voters) && n.splitVotes < maxSplitVotes {
		n.splitVotes++
		time.Sleep(recoveryLimit)
		ready = n.ready()
	}
	if len(ready) == 0 {
		if n.hasQuorum(cuts, voters) {
			fail("no node is ready")
		}
		return
	}
	if failed := n.chat(ready); failed != nil {
		fail("no chat at ready nodes: %s", strings.Join(failed, "; "))
	}
	before := n.incarnations(ready[0])
	time.Sleep(heartbeat.AnswerTimeout)
	if after := n.incarnations(ready[0]); after != before {
		fail("the nodes in service changed from %s to %s", before, after)
	}
}

// maxSplitVotes is how many sets of cuts in one run may take twice as long. After some one-way cuts, no node is chosen to
// campaign, and Raft's randomized timeouts elect the leader. Between sites, they rarely split the vote.
const maxSplitVotes = 2

// TestCutLinks: if a quorum can reach each other, then within 5 s every user can chat at every node that reports ready,
// and at least one does. With three nodes it covers every set of cut links, in either direction. With any number of
// nodes it covers a sample, half of which follow the previous set without a recovery in between.
func TestCutLinks(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, tc := range []struct {
		name  string
		nodes int
		sites string
	}{
		{"three nodes", 3, ""},
		{"pair and witness", 3, "east west witness"},
		{"five nodes", 5, ""},
		{"six nodes and witness", 7, "east east east west west west witness"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			onNetwork(t, tc.nodes, strings.Fields(tc.sites), func(n *network) {
				lead := n.Leader().Node()
				voters, links := [2][]uint32{lead.Group().Voters(), lead.Messages().Voters()}, tc.nodes*(tc.nodes-1)
				for cuts := cutSet(1); tc.nodes == 3 && cuts < 1<<links; cuts++ {
					n.leadAt(n.Hosts()[0]) // the other choices are covered by symmetry
					n.checkCuts(cuts, voters)
					n.recover()
				}
				rng := rand.New(rand.NewPCG(*cutSeed, uint64(tc.nodes)))
				for i := range *cutSamples {
					var cuts cutSet
					for range 1 + rng.IntN(links/2) {
						cuts |= 1 << rng.IntN(links)
					}
					if n.checkCuts(cuts, voters); i%2 == 1 {
						n.recover()
					}
				}
			})
		})
	}
}

// leadAt moves the control log's leadership to a host, and waits for the message log's to follow.
func (n *network) leadAt(h *nodetest.Host) {
	n.t.Helper()
	n.Until(h.Name+" leads both logs", time.Minute, func() bool {
		if lead := n.Leader(); lead != nil && lead != h {
			_ = lead.Node().Group().TransferLeadershipTo(n.t.Context(), h.ID)
		}
		return h.Node().Group().IsLeader() && h.Node().Messages().IsLeader()
	})
}
