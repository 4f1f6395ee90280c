// Package logs searches the recent server log of all nodes, for muster log search and the console's log viewer.
//
// Callers: cmd/internal/modules lists it. Invariant: a result names the nodes that did not answer, and how far back the
// log of each other node reaches.
package logs

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/admin/logsapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/logging"
	"muster/internal/process/panics"
	"muster/internal/rpc"
	"muster/internal/silence"
	"muster/router"
)

const (
	opSearch     = "log.search"
	callTimeout  = 3 * time.Second
	defaultLimit = 200
	maxLimit     = 1000

	askSearch rpc.Node[logsapi.Query, *excerpt] = opSearch
)

// Feature serves log searches.
type Feature struct {
	router *router.Router
	recent *logging.Recent // nil: this node retains no log
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router, f.recent = reg.Router(), router.Part[*logging.Recent](reg.Env())
	reg.OnCallNode(askSearch, f.answer)
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		logsapi.OpSearch.Handle(f.search),
	}
}

func (f *Feature) answer(q logsapi.Query) *excerpt {
	if f.recent == nil {
		return nil
	}
	return new(scan(string(f.recent.Bytes()), q))
}

func (f *Feature) search(ctx context.Context, in *logsapi.Query) (*logsapi.Result, error) {
	q := *in
	q.Limit = min(cmp.Or(max(q.Limit, 0), defaultLimit), maxLimit)
	if _, err := time.Parse(time.RFC3339, q.Until); err != nil && q.Until != "" {
		return nil, fault.New(fault.BadRequest, opSearch, q.Until, "until must be a time such as 2027-01-04T09:15:00Z")
	}
	nodes := slices.DeleteFunc(cluster.Nodes(f.router.State()), func(n cluster.Node) bool { return q.Node != "" && n.Name != q.Node })
	if len(nodes) == 0 {
		return nil, fault.New(fault.NotFound, opSearch, q.Node, "there is no such node: list them with muster node list")
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	excerpts := make([]excerpt, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes { // not CallNodes, which skips a node that is withdrawn from service
		excerpts[i].node = n.Name
		wg.Go(func() {
			defer panics.Recover(f.router.Logger(), "log_search_panicked", nil)
			if answer, _ := f.router.CallNode(ctx, n.ID, askSearch, q); answer != nil {
				answer.node, answer.answered = n.Name, true
				excerpts[i] = *answer
			} else {
				silence.Note(ctx, n.Name)
			}
		})
	}
	wg.Wait()
	return merge(excerpts, q.Limit), nil
}

// merge interleaves the nodes' entries. It stops where a truncated excerpt ends, so that the result has no gaps.
func merge(excerpts []excerpt, limit int) *logsapi.Result {
	out := &logsapi.Result{Entries: []logsapi.Entry{}, Nodes: []logsapi.Coverage{}}
	var silent []string
	var floor time.Time
	for _, x := range excerpts {
		if !x.answered {
			silent = append(silent, x.node)
			continue
		}
		out.Nodes = append(out.Nodes, logsapi.Coverage{Node: x.node, Since: x.Since})
		for _, e := range x.Entries {
			e.Node = x.node
			out.Entries = append(out.Entries, e)
		}
		if n := len(x.Entries); x.More && n > 0 && x.Entries[n-1].Time.After(floor) {
			floor = x.Entries[n-1].Time
		}
	}
	out.Entries = slices.DeleteFunc(out.Entries, func(e logsapi.Entry) bool { return e.Time.Before(floor) })
	slices.SortStableFunc(out.Entries, func(a, b logsapi.Entry) int { return b.Time.Compare(a.Time) })
	out.More = !floor.IsZero() || len(out.Entries) > limit
	out.Entries = out.Entries[:min(limit, len(out.Entries))]
	out.Text = silence.Warning(silent)
	return out
}
