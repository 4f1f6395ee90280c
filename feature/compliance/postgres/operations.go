package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/router/secret"
)

// askStatus returns nil on a node that does not run the job.
const askStatus rpc.Node[rpc.None, *jobStatus] = "postgresql.status"

const (
	askTimeout = 3 * time.Second
	inStep     = 10 * time.Second // lag up to which the export counts as up to date
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](rolePassword, f.secretOwner),
		operation.New("postgresql.status", operation.Reader, "Show the progress and lag of the export to PostgreSQL.", f.status),
		operation.New("postgresql.test", operation.HelpDesk, "Test the connection to each PostgreSQL server and show each step's result and duration.", f.test),
		operation.New("postgresql.accept-loss", operation.Administrator, "Accept that messages missing from the PostgreSQL archive are permanently lost, and resume the export.", f.acceptLoss, operation.Changes,
			operation.Destroys("This permanently gives up the messages that are missing from the PostgreSQL archive.")),
	)
}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// Status is the state of the export.
type Status struct {
	operation.Sentence
	Node        string    `json:"node"` // that exports
	Server      string    `json:"server"`
	Blocking    bool      `json:"blocking"`
	LagSeconds  int64     `json:"lag_seconds"`
	Percent     int       `json:"percent_exported"`     // of the messages on the nodes, estimated
	MovedBefore time.Time `json:"moved_until,omitzero"` // older messages are only in PostgreSQL
	Problem     string    `json:"problem"`
}

// jobStatus is what only the exporting node knows.
type jobStatus struct{ Server, Problem, Recovery string }

func (f *Feature) answerStatus(rpc.None) *jobStatus {
	job := f.jobs.Status(jobName)
	if !job.Running {
		return nil
	}
	s := jobStatus{Server: f.client.lastServer()}
	if r := f.recovery.Load(); r != nil {
		s.Recovery = f.describeRecovery(*r)
	}
	if err := job.Failure(); err != nil {
		s.Problem = err.Error()
	}
	return &s
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	if !f.configured() {
		return &Status{Text: textOff.Text()}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	lag := f.lag()
	out := &Status{Blocking: f.live.Bool(setBlocking), LagSeconds: int64(lag.Seconds()), Percent: 100}
	for id, job := range f.router.CallNodes(ctx, askStatus, rpc.None{}) { // order: one node answers
		if job != nil {
			node, _ := cluster.NodeByID(f.control, id)
			out.Node, out.Server, out.Problem, out.Text = node.Name, job.Server, job.Problem, job.Recovery
		}
	}
	if moved, _ := message.Moved(f.messages); moved.Number > 0 {
		out.MovedBefore = moved.Time.Truncate(time.Second)
	}
	next, at := firstFrom(f.messages, compliance.ExportCursor(f.messages).Next)
	if first, _ := firstFrom(f.messages, 0); next != 0 && first <= next && lag > inStep {
		out.Percent = int(100 * float64(next-first) / float64(message.Last(f.messages)+1-first))
	}
	switch {
	case out.Node == "":
		out.Text = textNoNode.Text()
	case out.Problem != "":
		out.Text = textFailing.Text()
	case out.Text != "": // a recovery's progress
	case lag > inStep:
		out.Text = textCatchingUp.Text(out.Percent, at.UTC().Format(time.DateTime))
	default:
		out.Text = textUpToDate.Text()
	}
	return out, nil
}

var rolePassword = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "postgresql", Name: secretName, About: "password of the PostgreSQL role"}},
	Field:   "password", FieldLabel: "Password", FieldHelp: "Password of postgresql.user.",
	Set: secret.Action{Operation: "postgresql.password", Help: "Set the password of the PostgreSQL role.",
		Done: textPasswordSet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner {
	return secret.Owner{Router: f.router, System: f.client.system}
}

func (f *Feature) acceptLoss(ctx context.Context, _ *operation.None) (*Done, error) {
	const op = "postgresql.accept-loss"
	switch {
	case !f.configured():
		return nil, fault.New(fault.Conflict, op, "", textOff.Text())
	case restore.Pending(f.control):
		return nil, fault.New(fault.Conflict, op, "", textUnconfirmed.Text())
	}
	var lost bool
	err := f.newExporter().write(ctx, func(ctx context.Context, tx pgx.Tx, p *progress) error {
		below := removedBelow(f.messages)
		if lost = p.checkComplete(below) != nil; !lost {
			return nil
		}
		err := f.storeLoss(ctx, tx, p, below) // first: a loss is never accepted unnoticed
		p.lostBelow = below
		return err
	})
	switch {
	case err != nil:
		return nil, unavailable(op, err.Error(), err)
	case !lost:
		return &Done{operation.Sentence{Text: textNoLoss.Text()}}, nil
	}
	return &Done{operation.Sentence{Text: textLossAccepted.Text()}}, nil
}
