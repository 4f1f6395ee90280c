package peering

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"muster/feature/identity/peers/state"
	"muster/fsm/cluster"
	"muster/fsm/restore"
	"muster/internal/admin/peeringapi"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/router"
)

const (
	askStatus rpc.Node[rpc.None, map[string]nodeReport] = "peering.status" // by peer ID

	askTimeout = 3 * time.Second
)

// The states of a step in PeerStatus and Probe.
const (
	StateOK       = "ok"
	StateDegraded = "degraded" // it fails between some pairs of nodes
	StateFailed   = "failed"
	StateUnknown  = "unknown" // not attempted, because an earlier step failed or has not finished
	StateSyncing  = "syncing"
)

var (
	textNoPeers   = phrase.New("peer.none", "This cluster has no peers. Run muster peer invite here and muster peer add on the other cluster.")
	textFromNode  = phrase.New("peer.from-node", "from node %s: %s")
	textSchemes   = phrase.New("peer.schemes", "peer %s uses the IM address scheme %s and this cluster uses %s; change all clusters to the same scheme")
	textSuspended = phrase.New("peer.suspended", "peering is suspended on a restored cluster until the restore is confirmed there with muster backup confirm-restore")
)

// nodeReport is one node's view of one peer.
type nodeReport struct {
	Attempts []attempt
	Sync     *syncStatus // nil unless the node runs the sync agent
}

// attempt is the latest result of connecting to one node.
type attempt struct {
	Stage       stage
	Error       string
	Certificate bool // one side rejected the other's certificate
}

func attemptOf(s stage, err error) attempt {
	if err == nil {
		return attempt{Stage: s}
	}
	return attempt{s, fault.Public(err), fault.Is(err, fault.Unauthorized)}
}

func (l *link) attempts() (all []attempt, since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.endpoints {
		if e.err != nil || e.stage == stageDone {
			all = append(all, attemptOf(e.stage, e.err))
		}
	}
	return all, l.since
}

func (f *Feature) setupStatus(reg *router.Registry) {
	reg.OnCallNode(askStatus, func(rpc.None) map[string]nodeReport {
		reports := map[string]nodeReport{}
		for id, l := range f.view.Load().links {
			var r nodeReport
			r.Attempts, _ = l.attempts()
			if s, ok := f.syncStatus(id); ok {
				r.Sync = &s
			}
			reports[id] = r
		}
		return reports
	})
}

// stateOf summarizes one step over the attempts that reached it.
func stateOf(step stage, attempts ...attempt) string {
	passed := slices.ContainsFunc(attempts, func(a attempt) bool { return a.Stage > step })
	switch failed := slices.ContainsFunc(attempts, func(a attempt) bool { return a.Stage == step }); {
	case passed && failed:
		return StateDegraded
	case passed:
		return StateOK
	case failed:
		return StateFailed
	}
	return StateUnknown
}

func (f *Feature) status(ctx context.Context, _ *struct{}) (*peeringapi.Status, error) {
	f.refresh()
	r, peers := f.router.State(), f.Peers()
	out := &peeringapi.Status{LocalName: state.LocalName(r), Duplicates: state.CountDuplicates(r), Peers: []peeringapi.PeerStatus{}}
	if len(peers) == 0 {
		out.Text = textNoPeers.Text()
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	reports := map[string]map[string]nodeReport{} // by node name and peer ID
	for id, byPeer := range f.router.CallNodes(ctx, askStatus, rpc.None{}) {
		if n, ok := cluster.NodeByID(r, id); ok {
			reports[n.Name] = byPeer
		}
	}
	for _, p := range peers {
		s := peeringapi.PeerStatus{Peer: p.Name, Domains: p.Domains, Nodes: len(p.Nodes), Users: state.Count(r, p.ID), Sync: StateUnknown}
		var attempts []attempt
		var syncError string
		for _, node := range slices.Sorted(maps.Keys(reports)) {
			report := reports[node][p.ID]
			attempts = append(attempts, report.Attempts...)
			if i := slices.IndexFunc(report.Attempts, func(a attempt) bool { return a.Error != "" }); i >= 0 && s.Problem == "" {
				s.Problem = textFromNode.Text(node, report.Attempts[i].Error)
			}
			if report.Sync != nil {
				out.SyncAgent, s.Sync, s.Verified, syncError = node, report.Sync.state(), report.Sync.Verified, report.Sync.Error
			}
		}
		s.DNS, s.TCP, s.TLS = stateOf(stageDNS, attempts...), stateOf(stageTCP, attempts...), stateOf(stageTLS, attempts...)
		s.Problem = cmp.Or(s.Problem, syncError, f.schemeProblem(p))
		if restore.Pending(r) {
			s.Problem = textSuspended.Text()
		}
		out.Peers, out.Failed = append(out.Peers, s), out.Failed || s.Problem != ""
	}
	return out, nil
}

func (s syncStatus) state() string {
	switch {
	case s.Error != "":
		return StateFailed
	case s.Complete:
		return StateOK
	}
	return StateSyncing
}

func (f *Feature) schemeProblem(p Peer) string {
	if own := f.Self().Scheme; own != p.Scheme {
		return textSchemes.Text(p.Name, p.Scheme, own)
	}
	return ""
}
