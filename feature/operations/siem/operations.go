package siem

import (
	"context"
	"time"

	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/rpc"
)

const (
	askProblem rpc.Node[rpc.None, *string] = "siem.problem"

	askTimeout = 3 * time.Second
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("siem.status", operation.Reader, "Show the outbound queue of audit entries and login events to the SIEM.", f.status),
		operation.New("siem.test", operation.HelpDesk, "Test the syslog connection to the SIEM without sending an event.", f.test),
		operation.New("siem.accept-loss", operation.Administrator, "Acknowledge the events that never reached the SIEM, and clear their alarm. If siem.server is empty, also discard the queued events.", f.acceptLoss, operation.Changes,
			operation.Destroys("This permanently gives up the events that have not reached the SIEM.")),
	}
}

// Status is the result of siem.status.
type Status struct {
	operation.Sentence
	Server  string    `json:"server"`
	Node    string    `json:"node"` // that sends
	Queued  uint64    `json:"queued"`
	Oldest  time.Time `json:"oldest_unsent,omitzero"`
	Lost    uint64    `json:"lost"` // and not acknowledged
	Problem string    `json:"problem"`
}

// answerProblem answers only on the sending node.
func (f *Feature) answerProblem(rpc.None) *string {
	if !f.router.Jobs().Status(sendJob).Running {
		return nil
	}
	return new(f.problem())
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	q := f.queue()
	out := &Status{Text: textOff.Text(), Server: q.Server, Queued: q.Len(), Oldest: f.oldest().Truncate(time.Second), Lost: q.Lost - q.Accepted}
	if q.Server == "" {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for id, problem := range f.router.CallNodes(ctx, askProblem, rpc.None{}) {
		if problem != nil {
			node, _ := cluster.NodeByID(f.router.State(), id)
			out.Node, out.Problem = node.Name, *problem
		}
	}
	switch {
	case out.Node == "":
		out.Text = textNoNode.Text()
	case out.Problem != "":
		out.Text = textFailing.Text()
	default:
		out.Text = textSending.Text()
	}
	return out, nil
}

func (f *Feature) test(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	live := f.router.Live().With(draft.Settings(ctx))
	out, server := &operation.TestReport{Text: textOff.Text(), Steps: []operation.Step{}}, live.String(audit.Server)
	if server == "" {
		return out, nil
	}
	start := time.Now()
	err := f.system.Try(outside.AsTest(ctx), server, func(ctx context.Context, _ string) error { return f.receiver(live, server).deliver(ctx, nil) })
	step := operation.Step{Server: server, Step: "TLS", OK: err == nil, Milliseconds: time.Since(start).Milliseconds()}
	if out.Text = textPassed.Text(server); err != nil {
		out.Text, step.Result = textFailing.Text(), fault.Public(err)
	}
	out.Add(step)
	return out, nil
}

// Accepted is the result of siem.accept-loss.
type Accepted struct {
	operation.Sentence
}

// AuditOutcome implements operation.Batch.
func (a *Accepted) AuditOutcome() (detail string, err error) { return a.Text, nil }

func (f *Feature) acceptLoss(ctx context.Context, _ *operation.None) (*Accepted, error) {
	before, discarded := f.queue(), uint64(0)
	for q := before; q.Len() > 0 && audit.Server.Get(f.router.State(), 0) == ""; q = f.queue() {
		if err := f.remove(ctx, q.Last); err != nil {
			return nil, err
		}
		discarded += q.Len()
	}
	if before.Lost > before.Accepted {
		if err := f.router.Propose(ctx, audit.AcceptLossEntry(before.Lost)); err != nil {
			return nil, err
		}
	}
	return &Accepted{operation.Sentence{Text: textAccepted.Text(before.Lost-before.Accepted, discarded)}}, nil
}
