package journal

import (
	"context"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/rpc"
	"muster/router/secret"
)

// askStatus returns nil on a node that does not run the job.
const askStatus rpc.Node[rpc.None, *jobStatus] = "journal.status"

const (
	askTimeout  = 3 * time.Second
	testTimeout = 10 * time.Second
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](smtpPassword, f.secretOwner),
		operation.New("journal.status", operation.Reader, "Show the progress of email journaling, and the conversations that the archiving service refused.", f.status),
		operation.New("journal.test", operation.HelpDesk, "Test the SMTP connection to the archiving service without sending an email.", f.test),
		operation.New("journal.send", operation.Administrator, "Email today's compliance records to the archiving service now, and retry the conversations that it refused.", f.flush, operation.Changes),
		operation.New("journal.skip", operation.Administrator, "Stop retrying the conversations that the archiving service refused. They are never journaled, and their compliance records can expire.", f.skip, operation.Changes,
			operation.Destroys("This permanently drops the refused conversations from the journal.")),
	)
}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// Status is the state of journaling.
type Status struct {
	operation.Sentence
	Node       string    `json:"node"`                   // that sends
	Oldest     time.Time `json:"oldest_unsent,omitzero"` // time of the oldest record that waits
	LagSeconds int64     `json:"lag_seconds"`
	Problem    string    `json:"problem"`
	Refused    []Refused `json:"refused"`
}

// Refused is a conversation that is not journaled. It does not name the parties, because every role may read it.
type Refused struct {
	ID     string    `json:"id"`   // of its first record, for compliance.context
	Time   time.Time `json:"time"` // of its first record
	Reason string    `json:"reason"`
}

// jobStatus is what only the sending node knows.
type jobStatus struct{ Problem string }

func (f *Feature) answerStatus(rpc.None) *jobStatus {
	job := f.job()
	if !job.Running {
		return nil
	}
	var s jobStatus
	if err := job.Failure(); err != nil {
		s.Problem = oneLine(err)
	}
	return &s
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	out := &Status{Text: textOff.Text(), Refused: []Refused{}}
	if !f.configured() {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for id, job := range f.router.CallNodes(ctx, askStatus, rpc.None{}) { // order: one node answers
		if job != nil {
			node, _ := cluster.NodeByID(f.control, id)
			out.Node, out.Problem = node.Name, job.Problem
		}
	}
	j := compliance.JournalOf(f.messages)
	for _, refusal := range j.Refused {
		r, _ := compliance.Get(f.messages, refusal.First)
		out.Refused = append(out.Refused, Refused{r.Position().ID(), r.Time.Truncate(time.Second), refusal.Reason})
	}
	oldest, lag := f.oldestWaiting(j), f.lag(j)
	if out.LagSeconds = int64(lag.Seconds()); oldest != nil {
		out.Oldest = oldest.Time.Truncate(time.Second)
	}
	switch {
	case out.Node == "":
		out.Text = textNoNode.Text()
	case out.Problem != "":
		out.Text = textFailing.Text()
	case j.End != 0 || lag > 0 || oldest != nil && oldest.Number < j.Due:
		out.Text = textSending.Text()
	case len(j.Refused) > 0:
		out.Text = textSomeRefused.Text()
	case !f.live.Bool(compliance.Enabled):
		out.Text = textNotRecording.Text()
	default:
		out.Text = textUpToDate.Text()
	}
	return out, nil
}

// test stops before the message, because an archive keeps whatever it gets.
func (f *Feature) test(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	live, out := f.live.With(draft.Settings(ctx)), &operation.TestReport{Text: textOff.Text(), Steps: []operation.Step{}}
	password, err := draft.Secret(ctx, secretName, f.vault.Open)
	if err != nil || live.String(setServer) == "" {
		return out, err
	}

	f.tokens.Discard()
	ctx, cancel := context.WithTimeout(outside.AsTest(ctx), testTimeout)
	defer cancel()
	err = f.system.Try(ctx, live.String(setServer), func(ctx context.Context, _ string) error {
		c, err := f.connect(ctx, live, password, func(what string, err error) {
			step := operation.Step{Server: live.String(setServer), Step: what, OK: err == nil}
			if err != nil && ctx.Err() != nil {
				step.Result = "timeout"
			} else if err != nil {
				step.Result = oneLine(err)
			}
			out.Steps = append(out.Steps, step)
		})
		if err == nil {
			defer c.close()
			_, err = c.Envelope(c.to)
		}
		return outside.Temporary.Mark(err) // a failed test suspends nothing
	})
	if out.Text, out.Failed = textTestPassed.Text(live.String(setServer), live.String(setTo)), err != nil; out.Failed {
		out.Text = textTestFailed.Text(oneLine(err))
	}
	return out, nil
}

var smtpPassword = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "journal", Name: secretName, About: "SMTP password for compliance journaling"}},
	Field:   "password", FieldLabel: "Password", FieldHelp: "Password of journal.user.",
	Set: secret.Action{Operation: "journal.password", Help: "Set the SMTP password for journaling.",
		Done: textPasswordSet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner {
	return secret.Owner{Router: f.router, System: f.system}
}

func (f *Feature) flush(ctx context.Context, _ *operation.None) (*Done, error) {
	if !f.configured() {
		return nil, fault.New(fault.Conflict, "journal.send", "", textOff.Text())
	}
	if err := f.propose(ctx, compliance.FlushJournalEntry()); err != nil {
		return nil, err
	}
	return &Done{operation.Sentence{Text: textFlushed.Text()}}, nil
}

func (f *Feature) skip(ctx context.Context, _ *operation.None) (*Done, error) {
	if !f.configured() {
		return nil, fault.New(fault.Conflict, "journal.skip", "", textOff.Text())
	}
	refused := compliance.JournalOf(f.messages).Refused
	if err := f.propose(ctx, compliance.SettleRefusalsEntry(refused)); err != nil {
		return nil, err
	}
	return &Done{operation.Sentence{Text: textSkipped.Text(len(refused))}}, nil
}
