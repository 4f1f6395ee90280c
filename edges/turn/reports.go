package turn

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/model/turnnode"
	"muster/internal/rpc"
)

const (
	statusCall rpc.Node[rpc.None, turnnode.Status] = "turn.status"

	pollInterval = time.Second
	pollTimeout  = 2 * time.Second
	maxMissed    = 2 // consecutive polls without a response, after which a node is unreachable
)

// reports holds the latest status of each node.
type reports struct {
	mu     sync.Mutex
	latest []turnnode.Status
	missed map[uint32]int
}

func (r *reports) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest = nil
}

// record stores the responses to a poll. An unreachable node retains its addresses, which the guard needs.
func (r *reports) record(nodes []cluster.Node, responses map[uint32]turnnode.Status, enabled func(node uint32) bool) (all []turnnode.Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	missed := map[uint32]int{}
	for _, n := range nodes {
		if n.Witness {
			continue
		}
		status, responded := responses[n.ID]
		if !responded {
			missed[n.ID] = r.missed[n.ID] + 1
			if i := slices.IndexFunc(r.latest, func(s turnnode.Status) bool { return s.ID == n.ID }); i >= 0 {
				status = r.latest[i]
			}
			if !n.Up || missed[n.ID] >= maxMissed || status.State != turnnode.Listening {
				status.State, status.Allocations = turnnode.Unreachable, 0
			}
		}
		status.ID, status.Name = n.ID, n.Name
		if !enabled(n.ID) {
			status.State = turnnode.Off
		}
		all = append(all, status)
	}
	r.latest, r.missed = all, missed
	return all
}

func (s *service) localStatus() turnnode.Status {
	status := *s.status.Load()
	if server := s.server.Load(); server != nil {
		status.Allocations, status.Busy = server.Load()
	}
	status.Busy, status.RelayedBytes = status.Busy || s.draining.Load(), s.counters.Bytes.Load()
	return status
}

func (s *service) report(rpc.None) turnnode.Status { return s.localStatus() }

// Known implements turnnode.Cluster.
func (s *service) Known() []turnnode.Status {
	s.reports.mu.Lock()
	defer s.reports.mu.Unlock()
	return s.reports.latest
}

// Poll implements turnnode.Cluster. It leaves the known reports alone, because the caller may give up early.
func (s *service) Poll(ctx context.Context) []turnnode.Status { return s.pollInto(ctx, &reports{}) }

func (s *service) pollInto(ctx context.Context, r *reports) []turnnode.Status {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var responses map[uint32]turnnode.Status
	if s.enabledAnywhere() {
		responses = s.n.Router.CallNodes(ctx, statusCall, rpc.None{})
	}
	return r.record(cluster.Nodes(s.n.State), responses, func(node uint32) bool { return setEnabled.Get(s.n.State, node) })
}
