package node

import (
	"context"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/rpc"
)

// Each node knows how it is; the web console of any of them shows all.
const (
	askFigures  rpc.Member[rpc.Null, adminapi.Figures] = "figures"       // the name of the request between nodes
	figuresTime                                        = 2 * time.Second // for a node's answer
)

// memoryTaken is what the Go runtime has of the system.
const memoryTaken = "/memory/classes/total:bytes"

// serveFigures answers another node, or this one.
func (n *Node) serveFigures(ctx context.Context, _ uint32, _ rpc.Null) (adminapi.Figures, error) {
	s, err := n.Operator().Services(ctx)
	if err != nil {
		return adminapi.Figures{}, err
	}
	memory := []metrics.Sample{{Name: memoryTaken}}
	metrics.Read(memory)
	f := adminapi.Figures{Node: n.identity.Name, Clock: time.Now(), Started: n.began, Connections: int(n.clients.Figures().Connections), Messages: n.router.Stats().MessagesDelivered,
		FreeBytes: n.space.State().Free, Disk: n.diskForecast.Load(), MemoryBytes: memory[0].Value.Uint64(), Services: s.Services, Certificates: n.shownCertificates()}
	f.Ready, f.Reason = n.ready()
	return f, nil
}

// ahead is by how many milliseconds a clock that was read between two moments differs from this one for certain.
func ahead(clock, asked, answered time.Time) float64 {
	switch {
	case clock.IsZero():
		return 0
	case clock.After(answered):
		return float64(clock.Sub(answered)) / float64(time.Millisecond)
	case clock.Before(asked):
		return float64(clock.Sub(asked)) / float64(time.Millisecond)
	}
	return 0
}

// askAboutFigures asks all nodes at once, and returns what they say in order of name.
func (n *Node) askAboutFigures(ctx context.Context) (out []adminapi.Figures) {
	asked := time.Now()
	askAll(ctx, n, askFigures, figuresTime, rpc.Null{}, func(f adminapi.Figures) {
		f.AheadMS = ahead(f.Clock, asked, time.Now())
		out = append(out, f)
	})
	slices.SortFunc(out, func(a, b adminapi.Figures) int { return strings.Compare(a.Node, b.Node) })
	return out
}
