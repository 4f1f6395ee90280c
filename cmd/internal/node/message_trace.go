package node

import (
	"context"
	"time"

	"muster/internal/model/tracing"
	"muster/internal/rpc"
)

const (
	askTrace  rpc.Member[tracing.TraceQuery, []tracing.TraceStep] = "trace"
	traceTime                                                     = 3 * time.Second
)

// tracer is the feature that traces messages.
type tracer interface {
	TraceSteps(q tracing.TraceQuery, node string) []tracing.TraceStep
	Trace(q tracing.TraceQuery, ask func(tracing.TraceQuery) ([]tracing.TraceStep, []string)) tracing.Traces
}

// serveTrace answers another node, or this one, with what happened here.
func (n *Node) serveTrace(_ context.Context, _ uint32, q tracing.TraceQuery) ([]tracing.TraceStep, error) {
	var steps []tracing.TraceStep
	for _, t := range partsAs[tracer](n) {
		steps = t.TraceSteps(q, n.identity.Name)
	}
	return steps, nil
}

// traceMessages traces messages across all nodes.
func (n *Node) traceMessages(ctx context.Context, q tracing.TraceQuery) (all tracing.Traces) {
	for _, t := range partsAs[tracer](n) {
		all = t.Trace(q, func(q tracing.TraceQuery) (steps []tracing.TraceStep, missing []string) {
			missing = askAll(ctx, n, askTrace, traceTime, q, func(one []tracing.TraceStep) { steps = append(steps, one...) })
			return steps, missing
		})
	}
	return all
}
