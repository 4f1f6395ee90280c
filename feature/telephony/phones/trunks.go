package phones

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/rpc"
)

const (
	askPeers rpc.Node[rpc.None, []Peer] = "phones.peers"

	askPeersTime = 3 * time.Second
)

// trunks is the SIP edge's view of trunks and presence gateways.
type trunks struct {
	status func(report func(kind, address, state string, since time.Time))
	test   func(ctx context.Context, report func(server, step, result string, took time.Duration, err error))
}

// UseTrunks connects the SIP edge. Call it before the router starts.
func (f *Feature) UseTrunks(
	status func(report func(kind, address, state string, since time.Time)),
	test func(ctx context.Context, report func(server, step, result string, took time.Duration, err error))) {
	f.trunks = trunks{status, test}
}

// Peers is the output of sip.status.
type Peers struct {
	Peers []Peer `json:"peers"`
}

// Peer is a SIP trunk or presence gateway as one node sees it.
type Peer struct {
	Address string     `json:"address"`
	Kind    string     `json:"kind"` // "trunk" or "gateway"
	Node    string     `json:"node"`
	State   string     `json:"state"`
	Time    *time.Time `json:"time,omitempty"` // of a trunk's last request, or since when a gateway is down
}

func (f *Feature) localPeers(rpc.None) []Peer {
	all := []Peer{}
	me, _ := cluster.NodeByID(f.router.State(), f.router.Node())
	if f.trunks.status != nil {
		f.trunks.status(func(kind, address, state string, since time.Time) {
			p := Peer{Address: address, Kind: kind, Node: me.Name, State: state}
			if !since.IsZero() {
				p.Time = &since
			}
			all = append(all, p)
		})
	}
	return all
}

func (f *Feature) peers(ctx context.Context, _ *operation.None) (*Peers, error) {
	ctx, cancel := context.WithTimeout(ctx, askPeersTime)
	defer cancel()
	out := &Peers{Peers: []Peer{}}
	for _, part := range f.router.CallNodes(ctx, askPeers, rpc.None{}) { // order: sorted below
		out.Peers = append(out.Peers, part...)
	}
	slices.SortFunc(out.Peers, func(a, b Peer) int {
		return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Address, b.Address), cmp.Compare(a.Node, b.Node))
	})
	return out, nil
}

func (f *Feature) testPeers(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	if f.trunks.test == nil {
		return nil, fault.New(fault.Unavailable, "sip.test", "", "this node has no SIP service")
	}
	out := &operation.TestReport{Text: textSipTestPassed.Text(), Steps: []operation.Step{}}
	f.trunks.test(ctx, func(server, step, result string, took time.Duration, err error) {
		if err != nil {
			out.Text, out.Failed, result = textSipTestFailed.Text(), true, err.Error()
		}
		out.Steps = append(out.Steps, operation.Step{Server: server, Step: step, OK: err == nil, Milliseconds: took.Milliseconds(), Result: result})
	})
	if len(out.Steps) == 0 {
		out.Text, out.Failed = textSipOff.Text(), true
	}
	return out, nil
}
