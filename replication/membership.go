package replication

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/process/pause"
)

// Membership rules.
const (
	maxCaughtUpLag    = 64          // log entries that a node may lag and still count as caught up
	promotionChecks   = 2           // consecutive checks at which a node must be caught up in all logs before promotion
	secondVoterChecks = 5           // consecutive checks (caught up, services running) before a node becomes the second voter; stricter because quorum then needs both
	peerCheckTimeout  = time.Second // timeout for a node's reply to the leader's status check
	changeTimeout     = 10 * time.Second
	peerCheckInterval = time.Second
	idleCheckInterval = 10 * time.Second
)

// DefaultVoters is the maximum number of voters per log. Five voters keep a quorum after any two fail. More voters
// would only make every write wait for more disks.
const DefaultVoters = 5

// MaxRemovalDelay limits how long Config.DelayRemoval can postpone a node's removal. That callback waits for another
// Raft log, which may have lost its quorum.
const MaxRemovalDelay = time.Minute

// peerState holds the results of the leader's periodic checks of another node.
type peerState struct {
	seen   time.Time // time of the last reply; zero: none yet
	since  time.Time // since when the node has been unreachable; zero while it replies
	steady int       // number of consecutive checks at which the node was caught up
	serves int       // number of consecutive checks at which the node was caught up and its services were running
}

// change is a single change to the Raft configuration or leadership.
type change struct {
	do   changeKind
	node uint32
}

type changeKind uint8

const (
	noChange changeKind = iota
	addNonVoter
	promote
	demote
	remove
	transferLeader // the leader itself is leaving, was removed or must be demoted
)

var changeNames = [...]string{"keep", "add", "promote", "demote", "remove", "hand_over"}

// String returns the name of the change for log messages.
func (k changeKind) String() string { return changeNames[k] }

// votersFor returns the number of voters for n nodes, up to the given maximum. The number is odd, since an even one
// adds no fault tolerance. The exception is two nodes: both vote, because losing a sole voter would lose committed
// changes.
func votersFor(n, most int) int {
	if n <= 2 {
		return n
	}
	return min(n-(n+1)%2, most)
}

// membershipState is the leader's view of the cluster, from which it plans the next Raft configuration change.
type membershipState struct {
	self           uint32
	members        []Member // cluster members according to the replicated node table
	voters         []uint32 // voters in the Raft configuration
	nonVoters      []uint32 // non-voters in the Raft configuration
	peers          map[uint32]peerState
	maxVoters      int             // upper limit for the number of voters
	removalDelayed map[uint32]bool // nodes deleted from the node table whose removal from the Raft configuration must wait
	leaving        map[uint32]bool // nodes to be demoted before their removal (Release)
	now            time.Time
	dead           time.Duration // how long a voter may be unreachable before it is replaced (Timing.DeadVoter)
}

func (s *membershipState) isMember(node uint32) bool {
	return slices.ContainsFunc(s.members, func(m Member) bool { return m.ID == node })
}

func (s *membershipState) isDead(node uint32) bool {
	p := s.peers[node]
	return node != s.self && !p.since.IsZero() && s.now.Sub(p.since) > s.dead
}

// nextToPromote returns the first healthy non-voter that was caught up at the given number of consecutive checks, or 0.
// It prefers a site with too few voters, then the primary site.
func (s *membershipState) nextToPromote(checks int) (pick uint32) {
	best := -1
	for _, n := range s.nonVoters {
		rank := 0
		if s.surplus(n) < 0 {
			rank += 2
		}
		if s.member(n).Primary {
			rank++
		}
		if s.stays(n) && s.peers[n].since.IsZero() && s.peers[n].steady >= checks && rank > best {
			pick, best = n, rank
		}
	}
	return pick
}

// nextToDemote returns the voter to demote when there are too many: an unreachable one, else one from a site with too
// many voters, else the newest. It never picks the leader.
func (s *membershipState) nextToDemote() (pick uint32) {
	best := -1
	for _, n := range s.voters {
		rank := 0
		if !s.peers[n].since.IsZero() {
			rank += 2
		}
		if s.surplus(n) > 0 {
			rank++
		}
		if n != s.self && !s.leaving[n] && rank >= best {
			pick, best = n, rank
		}
	}
	return pick
}

// plan returns the next change that moves the Raft configuration toward the node table. Changes are made one at a time,
// removals first, since a removal may restore the quorum.
func plan(s membershipState) change {
	slices.Sort(s.voters)
	slices.Sort(s.nonVoters)
	for _, n := range slices.Concat(s.nonVoters, s.voters) {
		if !s.isMember(n) && n != s.self && !s.removalDelayed[n] {
			return change{remove, n}
		}
	}
	if !s.isMember(s.self) && len(s.voters) > 1 {
		return change{transferLeader, s.self}
	}
	for _, m := range s.members {
		if !slices.Contains(s.voters, m.ID) && !slices.Contains(s.nonVoters, m.ID) {
			return change{addNonVoter, m.ID}
		}
	}
	return s.balance()
}

// votes returns the actual and the desired number of voters among the nodes that remain members. A departing voter is
// not counted, so that a replacement gets promoted.
func (s *membershipState) votes() (have, want int) {
	for _, n := range s.voters {
		if s.stays(n) {
			have++
		}
	}
	_, want = s.quotas()
	return have, want
}

// balance returns the next promotion or demotion.
func (s *membershipState) balance() change {
	if step := s.leave(); step.do != noChange {
		return step
	}
	have, want := s.votes()
	next := s.nextToPromote(promotionChecks)
	if len(s.voters) == 1 && s.stays(s.self) && s.peers[next].serves < secondVoterChecks {
		next = 0
	}
	if have > want {
		if n := s.nextToDemote(); n != 0 {
			return change{demote, n}
		}
		return change{}
	}
	if next == 0 {
		return change{}
	}
	if have < want {
		return change{promote, next}
	}
	for _, n := range s.voters {
		if s.isDead(n) {
			return change{demote, n}
		}
	}
	return s.spread(next)
}

// reconcileLoop makes the Raft configuration follow the node table while this node leads.
func (g *Group) reconcileLoop() {
	if g.cfg.Members == nil {
		return
	}
	var lastCheck time.Time
	for pause.UntilTick(g.ctx, g.cfg.Timing.Reconcile) == nil {
		g.dropRemoved()
		if !g.IsLeader() {
			g.resetPeers()
			lastCheck = time.Time{}
			continue
		}

		s := g.membershipState()
		step, interval := plan(s), s.checkInterval()
		due := !s.now.Truncate(interval).Equal(lastCheck.Truncate(interval))
		if due || step.do == demote { // if a voter has failed since the last check, the demotion could lose the quorum
			lastCheck = s.now
			g.checkPeers()
			step = plan(g.membershipState())
		}
		if step.do != noChange {
			g.applyChange(step)
		}
	}
}

// checkInterval returns how often the leader checks its peers. While every member votes and stays, no change can
// follow from a check; it only starts the clock of Timing.DeadVoter.
func (s *membershipState) checkInterval() time.Duration {
	if slices.ContainsFunc(s.members, func(m Member) bool { return s.leaving[m.ID] || !slices.Contains(s.voters, m.ID) }) {
		return peerCheckInterval
	}
	return idleCheckInterval
}

func (g *Group) membershipState() membershipState {
	s := membershipState{self: g.cfg.NodeID, members: g.cfg.Members(), now: time.Now(), dead: g.cfg.Timing.DeadVoter, peers: map[uint32]peerState{},
		maxVoters: DefaultVoters, removalDelayed: map[uint32]bool{}, leaving: map[uint32]bool{}}
	s.voters, s.nonVoters = g.servers()
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.Copy(s.peers, g.peers)
	for _, n := range slices.Concat(s.voters, s.nonVoters) {
		if s.removalDelayed[n] = !s.isMember(n) && g.removalDelayed(n, s.now); !s.removalDelayed[n] {
			delete(g.delayedRemovals, n)
		}
	}
	for n, until := range g.leaving {
		if s.leaving[n] = s.now.Before(until); !s.leaving[n] {
			delete(g.leaving, n)
		}
	}
	return s
}

// removalDelayed reports whether a node's removal from the Raft configuration must still wait. The caller must hold the
// g.mu mutex.
func (g *Group) removalDelayed(node uint32, now time.Time) bool {
	if g.cfg.DelayRemoval == nil || !g.cfg.DelayRemoval(node) {
		return false
	}
	if g.delayedRemovals[node].IsZero() {
		g.delayedRemovals[node] = now
	}
	return now.Sub(g.delayedRemovals[node]) < MaxRemovalDelay
}

// Lists reports whether a node is in the newest Raft configuration that this node knows.
func (g *Group) Lists(node uint32) bool {
	voters, others := g.servers()
	return slices.Contains(voters, node) || slices.Contains(others, node)
}

// servers returns the voters and non-voters of the newest Raft configuration.
func (g *Group) servers() (voters, others []uint32) {
	f := g.raft.GetConfiguration()
	if f.Error() != nil {
		return nil, nil
	}
	for _, srv := range f.Configuration().Servers {
		if srv.Suffrage == raft.Voter {
			voters = append(voters, nodeOf(srv.ID))
		} else {
			others = append(others, nodeOf(srv.ID))
		}
	}
	return voters, others
}

func (g *Group) resetPeers() {
	g.mu.Lock()
	clear(g.peers)
	g.mu.Unlock()
}

// dropRemoved closes the connections of removed nodes and detects this node's own removal.
func (g *Group) dropRemoved() {
	members := g.cfg.Members()
	if len(members) == 0 {
		return // the node table has not been replicated to this node yet
	}
	present := map[uint32]bool{}
	for _, m := range members {
		present[m.ID] = true
		if m.ID > g.cfg.NodeID {
			g.wasMember.Store(true) // IDs are assigned in order, so a higher one proves that the table once listed this node
		}
	}
	voters, others := g.servers()
	if !present[g.cfg.NodeID] && !slices.Contains(voters, g.cfg.NodeID) && g.wasMember.Load() {
		g.setRemoved("this node was removed from the cluster")
	}
	if present[g.cfg.NodeID] {
		g.wasMember.Store(true)
	}
	g.mu.Lock()
	known := g.known
	g.known = present
	g.mu.Unlock()
	for n := range known {
		if !present[n] && !slices.Contains(voters, n) && !slices.Contains(others, n) {
			if !g.cfg.Mesh.DropPeer(n) {
				present[n] = true // another log's Raft configuration still lists the node: check again later
			}
		} else if !present[n] {
			present[n] = true // still in the Raft configuration: check again later
		}
	}
}

// checkPeers fetches the status of all other members in parallel.
func (g *Group) checkPeers() {
	commit := g.raft.CommitIndex()
	voters, _ := g.servers()
	var wg sync.WaitGroup
	for _, m := range g.cfg.Members() {
		if m.ID == g.cfg.NodeID {
			continue
		}
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(g.ctx, peerCheckTimeout)
			defer cancel()
			h, err := g.healthOf(ctx, m.ID)
			if err == nil {
				g.retention.observe(h.Status)
			}
			upToDate, serves := h.Status.Applied+maxCaughtUpLag >= commit && !h.Status.Abstains, h.Service == ""
			if err == nil && upToDate && g.cfg.CheckOtherLogs != nil && !slices.Contains(voters, m.ID) {
				l, s := g.cfg.CheckOtherLogs(ctx, m.ID)
				upToDate, serves = l, serves && s
			}
			g.recordPeerCheck(m.ID, err == nil, upToDate, serves)
		})
	}
	wg.Wait()
}

// CheckPeer fetches a member's status for this log. It reports whether the member has caught up (upToDate) and whether
// its critical services are running (serves).
func (g *Group) CheckPeer(ctx context.Context, node uint32) (upToDate, serves bool) {
	commit := g.raft.CommitIndex()
	h, err := g.healthOf(ctx, node)
	if err != nil {
		return false, false
	}
	return h.Status.Applied+maxCaughtUpLag >= commit, h.Service == ""
}

// CheckOtherLogs returns a function for Config.CheckOtherLogs, which checks a node's progress and services in every
// Raft log except the named one.
func (d *Directory) CheckOtherLogs(log string) func(ctx context.Context, node uint32) (upToDate, serves bool) {
	return func(ctx context.Context, node uint32) (upToDate, serves bool) {
		d.mu.Lock()
		groups := slices.Clone(d.groups)
		d.mu.Unlock()
		upToDate, serves = len(groups) > 1, true // report "not caught up" while this node is still starting and has opened only one log
		for _, g := range groups {
			if g.cfg.Name != log {
				l, s := g.CheckPeer(ctx, node)
				upToDate, serves = upToDate && l, serves && s
			}
		}
		return upToDate, serves
	}
}

func (g *Group) recordPeerCheck(node uint32, answered, upToDate, serves bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.peers[node]
	now := time.Now()
	switch {
	case !answered:
		if p.steady = 0; p.since.IsZero() {
			p.since = now
		}
	case upToDate:
		p.seen, p.since, p.steady = now, time.Time{}, p.steady+1
	default:
		p.seen, p.since, p.steady = now, time.Time{}, 0
	}
	if p.steady == 0 || !serves {
		p.serves = 0
	} else {
		p.serves++
	}
	g.peers[node] = p
}

// applyChange makes one change to the Raft configuration. A failed change is retried at the next reconciliation.
func (g *Group) applyChange(c change) {
	id := serverID(c.node)
	var f raft.Future
	var err error
	switch c.do {
	case addNonVoter:
		f = g.raft.AddNonvoter(id, raft.ServerAddress(id), 0, changeTimeout)
	case promote:
		f = g.raft.AddVoter(id, raft.ServerAddress(id), 0, changeTimeout)
	case demote:
		f = g.raft.DemoteVoter(id, 0, changeTimeout)
	case remove:
		f = g.raft.RemoveServer(id, 0, changeTimeout)
	case transferLeader:
		err = g.transfer(changeTimeout, 0)
	}
	if f != nil {
		err = g.awaitFuture(changeTimeout, f)
	}
	g.cfg.Logger.Info("membership_changed", "log", g.cfg.Name, "step", c.do.String(), "node", c.node, "err", err)
}
