package simulation

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/nodetest"
)

const maxNodes = 5

// Indexes of the arrays that have one element for each Raft log.
const controlLog, messageLog = 0, 1

type cluster struct {
	name      string
	machines  []*machine          // its members, in order of joining
	installed int                 // machines, including former members
	committed [2]uint64           // the highest commit indexes seen
	counted   [2]uint64           // the last records in Result.Kinds
	history   int                 // the first version since the last recovery or restore
	removal   int                 // the version in which a node was last removed, which rotates the peering CA
	quorate   time.Time           // when it last had a quorum
	commands  map[string]*command // by caller
	homes     map[string]*machine
	led       [2]time.Time // when each log last had a leader, or could not have one
}

// machine is a member of a cluster, with its state at the last observation.
type machine struct {
	*server
	cluster  *cluster
	ready    bool
	joined   time.Time // when it was first ready
	absences periods   // when it was not ready, as during a restart
	stops    periods   // when a graceful shutdown ended
	outages  periods   // when it crashed, was unreachable or could not commit
	crash    time.Time // the latest
	reason   string
	leader   bool
	applied  [2]uint64
	drained  bool
	leaving  bool // its removal is in progress
	probe    probe
}

// serving returns the nodes to which a load balancer would send clients.
func (c *cluster) serving() []*machine {
	return filter(c.machines, func(m *machine) bool { return m.ready && m.Running() && !m.Witness && !m.leaving })
}

// balance returns a serving node, or nil. Each client has its own sequence of choices, so that they survive the removal
// of other steps and changes to the product.
func (w *world) balance(c *cluster, client string) *machine {
	serving := c.serving()
	if len(serving) == 0 {
		return nil
	}
	w.choices[client]++
	sum := sha256.Sum256(fmt.Append(nil, w.result.Played.Seed, client, w.choices[client]))
	return serving[int(sum[0])%len(serving)]
}

// monitorName returns the user who sends the health probes and owns the rooms.
func (c *cluster) monitorName() string { return "monitor-" + c.name }

func (w *world) clusters() []*cluster {
	return filter([]*cluster{w.main, w.peer}, func(c *cluster) bool { return c != nil })
}

func (w *world) machines() (all []*machine) {
	for _, c := range w.clusters() {
		all = append(all, c.machines...)
	}
	return all
}

func (w *world) clusterOf(a *account) *cluster {
	if w.facts().has(a.fact(atPeerFact)) {
		return w.peer
	}
	return w.main
}

// nodes returns the machines that an argument names. n2 is the second oldest member of the main cluster.
func (w *world) nodes(arg string) (named []*machine) {
	members := w.main.machines
	followers := filter(members, func(m *machine) bool { return !m.leader && m.Running() })
	switch arg {
	case "all":
		return members
	case "peer":
		return w.machines()[len(members):]
	case "leader":
		return filter(members, func(m *machine) bool { return m.leader })
	case "followers":
		return followers
	case "follower":
		return followers[max(len(followers)-1, 0):]
	}
	for name := range strings.SplitSeq(arg, ",") {
		if i, _ := strconv.Atoi(name[1:]); i >= 1 && i <= len(members) {
			named = append(named, members[i-1])
		}
	}
	return named
}

func (w *world) each(arg string, fn func(*machine)) bool {
	named := w.nodes(arg)
	for _, m := range named {
		fn(m)
	}
	return len(named) > 0
}

func (w *world) newMachine(c *cluster) *machine {
	c.installed++
	return &machine{cluster: c, server: w.newServer(fmt.Sprint(c.name, c.installed))}
}

// settings shorten delays to the scale of a script, and let a node that was away need a snapshot.
var settings = [][2]string{{"compliance.enabled", "true"}, {"retention.grace", "0s"}, {"ha.fallback_delay", "3s"},
	{"replication.log_retention", "5s"}, {"rooms.create", "administrators"}}

func setting(name, value string) input { return input{"Name": name, "Body": input{"value": value}} }

func (w *world) install(s Script) {
	if w.main = (&cluster{name: "main"}); s.Peer {
		w.peer = &cluster{name: "peer"}
	}
	var errs []error
	for _, c := range w.clusters() {
		c.machines, c.homes = []*machine{w.newMachine(c)}, map[string]*machine{}
		errs = append(errs, c.machines[0].Init(c.name, imDomain))
	}
	go w.watch()
	w.settle()
	for _, c := range w.clusters() {
		for _, s := range settings {
			errs = append(errs, w.do(c, "settings.set", setting(s[0], s[1]), nil))
		}
		errs = append(errs, w.do(c, "settings.set", setting("session.bounce_without_quorum", strconv.FormatBool(!s.NoBounce)), nil))
		if s.ResumeTimeout != 0 {
			errs = append(errs, w.do(c, "settings.set", setting("c2s.resume_timeout", s.ResumeTimeout.String()), nil))
		}
		errs = append(errs, w.do(c, "user.create", input{"body": []input{{"jid": userJID(c.monitorName()), "password": monitorPassword}}}, nil))
	}
	for range s.Nodes - 1 {
		errs = append(errs, w.joinNode(false))
	}
	if s.Witness {
		errs = append(errs, w.joinNode(true))
	}
	if w.settle(); s.Peer {
		errs = append(errs, w.pair(), w.preparePeer())
	}
	if err := errors.Join(errs...); err != nil {
		w.violate("health.install", "%v", err)
	}
}

func (w *world) pair() error {
	var invitation struct{ Address, Token string }
	if err := w.do(w.main, "peer.invite", input{"local_name": w.main.name}, &invitation); err != nil {
		return err
	}
	return w.do(w.peer, "peer.add", input{"address": invitation.Address, "token": invitation.Token, "local_name": w.peer.name}, nil)
}

func (w *world) preparePeer() error {
	return errors.Join(
		w.do(w.main, "settings.set", setting("peering.accept_moves_from", w.peer.name), nil),
		w.do(w.peer, "settings.set", setting("peering.accept_moves_from", w.main.name), nil),
		w.do(w.peer, "room.create", input{"room": peerRoom + roomDomain, "owner": userJID(w.peer.monitorName())}, nil))
}

// recoveryTime bounds the return to full service after the last fault. A slow disk alone counts for 30 seconds.
const recoveryTime = 90 * time.Second

// settle ends all faults, and reports whether all nodes then become ready without a command.
func (w *world) settle() bool {
	w.awaitBackground()
	w.heal(nil)
	var waiting []string
	await(recoveryTime, func() bool {
		w.observe()
		waiting = w.unsettled()
		return len(waiting) == 0 || slices.ContainsFunc(w.machines(), func(m *machine) bool { return m.failure != "" })
	})
	for _, m := range w.machines() {
		if m.failure != "" {
			w.violate("health.restart", "all faults have ended, but %s %s", m.Name, m.failure)
			return false
		}
	}
	if len(waiting) > 0 {
		w.violate("health.recovery", "%v after the last fault: %s", recoveryTime, strings.Join(waiting, "; "))
		return false
	}
	w.rebuilding = nil
	return true
}

func (w *world) unsettled() (waiting []string) {
	for _, c := range w.clusters() {
		staying := filter(c.machines, func(m *machine) bool { return !m.leaving })
		voters := len(staying) - 1 + len(staying)%2
		for _, m := range staying {
			if m.drained && !m.ready { // a delayed request can start a drain at any time
				_ = m.do("node.drain-cancel", input{"Name": m.Name}, nil)
			}
			if !m.ready {
				waiting = append(waiting, m.Name+": "+m.reason)
			}
			m.inspect(func(n nodetest.Node) {
				for _, g := range logsOf(n) {
					if s := g.Status(); s.Leader == 0 || s.Reason != "" || len(s.Voters) < voters {
						waiting = append(waiting, fmt.Sprintf("%s: the %s log has leader %d and voters %v %s", m.Name, g.Name(), s.Leader, s.Voters, s.Reason))
					}
				}
			})
		}
	}
	if len(waiting) == 0 && !w.calmFor(time.Second) {
		return []string{"the nodes do not stay ready"}
	}
	return waiting
}
