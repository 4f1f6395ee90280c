package operation

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/internal/security/certs"
	"muster/internal/storage/fileid"
)

// Action is a change in progress that gets one audit entry.
type Action struct {
	What, Subject string
	Form          Form
	Bulk          bool // the subject lists targets, and must not be shortened
	Item          int  // position of its only log entry in the commit, from 1; 0: the whole commit

	Progress Progress // set by the Trail

	targets atomic.Pointer[string]
}

// Progress is what the Trail knows about an Action.
type Progress interface{ Delegate(a *Action) []byte }

// Delegate is for an operation whose only log entry is proposed elsewhere, such as by an actor on another node.
// It returns the encoded entries that must follow that one in its proposal; nil if there are none.
func Delegate(ctx context.Context) []byte {
	if actions := Actions(ctx); len(actions) > 0 {
		return actions[0].Progress.Delegate(actions[0])
	}
	return nil
}

// NameTargets adds the targets that an operation has selected itself to its audit entry. Call it once, before the
// first commit.
func NameTargets(ctx context.Context, targets []string) {
	if actions := Actions(ctx); len(actions) > 0 && len(targets) > 0 {
		actions[0].targets.Store(new(redact(actions[0].What, strings.Join(targets, ", "), true)))
	}
}

// WithTargets appends the targets from NameTargets to a subject.
func (a *Action) WithTargets(subject string) string {
	if targets := a.targets.Load(); targets != nil {
		return strings.TrimSpace(subject + " " + *targets)
	}
	return subject
}

// Form says how an Action relates to commits of the control log.
type Form int

// The forms of an Action.
const (
	// Steps may commit any number of times and have effects elsewhere, so its start is recorded first.
	Steps Form = iota
	// Single changes nothing before its only commit, and is complete if all of that is accepted.
	Single
	// Attached is complete if any part of its commit is accepted. It need not be ended if it fails.
	Attached
)

// Trail commits audit entries together with their changes, which it recognizes by Actions.
type Trail interface {
	Begin(ctx context.Context, a *Action)
	End(ctx context.Context, a *Action, subject string, outcome error) error
}

type actionsKey struct{}

// Actions returns the actions to which a commit in this context belongs.
func Actions(ctx context.Context) []*Action {
	actions, _ := ctx.Value(actionsKey{}).([]*Action)
	if t, ok := ctx.Value(transactionKey{}).(*transaction); ok {
		return slices.Concat(t.committing, actions)
	}
	return actions
}

// Aside returns the context for a commit that is not part of the audited change, such as counting a login attempt.
func Aside(ctx context.Context) context.Context {
	return context.WithValue(ctx, actionsKey{}, []*Action(nil))
}

// Attach audits a change that is not an operation. The commit that uses the returned context carries the audit entry.
// Call done after a success, and after a failure that is worth an entry.
func (x *Executor) Attach(ctx context.Context, what, subject string) (_ context.Context, done func(outcome error)) {
	a := &Action{What: what, Subject: subject, Form: Attached, Bulk: true}
	return x.begin(ctx, a), func(outcome error) { _ = x.end(ctx, a, subject, outcome) } // logged there
}

// AttachEach is Attach for a commit that has one log entry for each subject.
func (x *Executor) AttachEach(ctx context.Context, what string, subjects []string) (_ context.Context, done func(i int, outcome error)) {
	actions := make([]*Action, len(subjects))
	for i, subject := range subjects {
		actions[i] = &Action{What: what, Subject: subject, Form: Attached, Item: i + 1}
	}
	return x.begin(ctx, actions...), func(i int, outcome error) { _ = x.end(ctx, actions[i], subjects[i], outcome) } // logged there
}

// Start records the start of background work of several steps. The caller must call end.
func (x *Executor) Start(ctx context.Context, what, subject string) (_ context.Context, end func(subject string, outcome error)) {
	a := &Action{What: what, Subject: subject}
	return x.begin(ctx, a), func(subject string, outcome error) { _ = x.end(ctx, a, subject, outcome) } // logged there
}

// Audit records an event that commits nothing to the control log, such as a read or a refusal.
func (x *Executor) Audit(ctx context.Context, what, subject string, outcome error) error {
	return x.end(ctx, &Action{What: what}, subject, outcome)
}

func (x *Executor) begin(ctx context.Context, actions ...*Action) context.Context {
	if x.Trail == nil {
		return ctx
	}

	for _, a := range actions {
		a.Subject = redact(a.What, a.Subject, a.Form != Steps) // the other forms are stored only once they are accepted
		x.Trail.Begin(ctx, a)
	}

	outer, _ := ctx.Value(actionsKey{}).([]*Action)
	return context.WithValue(ctx, actionsKey{}, slices.Concat(actions, outer))
}

// end writes an outcome to the node's log and to the audit log.
func (x *Executor) end(ctx context.Context, a *Action, subject string, outcome error) (err error) {
	subject = a.WithTargets(redact(a.What, subject, outcome == nil))
	by, result := CallerOf(ctx), "done"
	if outcome != nil {
		result = fault.CodeOf(outcome).String()
	}
	x.Logger.Info("operation", "what", a.What, "subject", subject, "by", by.Name, "through", by.Surface, "outcome", result, "from", by.IP())

	if a.Progress != nil {
		err = x.Trail.End(ctx, a, subject, outcome)
	} else {
		err = x.Record(ctx, a.What, subject, outcome)
	}
	if err != nil {
		x.Logger.Warn("audit_note_lost", "what", a.What, "subject", subject, "by", by.Name, "error", err)
	}
	return err
}

// urlPassword matches the credentials in a URL. Settings refuse them, and the refusal must not record them.
var urlPassword = regexp.MustCompile(`(://[^\s:/]*):\S*@`)

func redact(what, subject string, accepted bool) string {
	subject = certs.HideKeys(fileid.RedactAudit(what, subject))
	if accepted {
		return subject
	}
	return urlPassword.ReplaceAllString(subject, "$1:***@")
}

// disconnectGrace is how long a change goes on without its caller: enough to learn the result of a commit, while long
// work can still be canceled.
const disconnectGrace = 5 * time.Second

// outlast returns a context that has the deadline of ctx, but is canceled disconnectGrace later.
func outlast(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		return ctx, func() {}
	}

	longer, cancel := detach(ctx)
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(disconnectGrace):
			cancel()
		case <-longer.Done():
		}
	})
	return longer, func() {
		stop()
		cancel()
	}
}

func detach(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(context.WithoutCancel(ctx), deadline)
	}
	return context.WithCancel(context.WithoutCancel(ctx))
}
