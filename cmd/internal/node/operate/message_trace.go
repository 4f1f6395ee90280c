package operate

import (
	"context"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/messaging/message"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/internal/operation"
)

// Bounds of a look-up.
const (
	maxTraced = 1000
	maxNameID = 1024 // bytes of an id
)

// trace also logs who asked. It completes the names in its input, so that the audit entry has the JIDs.
func (o *Operator) trace(ctx context.Context, in *adminapi.Body[tracing.TraceQuery]) (tracing.Traces, error) {
	q := &in.Body
	if q.Until.IsZero() {
		q.Until = time.Now().Add(time.Minute) // clocks of nodes differ
	}
	q.Limit = min(max(q.Limit, 1), maxTraced)
	refuse := func(text string) (tracing.Traces, error) {
		return tracing.Traces{}, fault.New(fault.BadRequest, "admin.trace", q.User+q.ID, text)
	}
	switch {
	case (q.User == "") == (q.ID == ""):
		return refuse("specify a user or a message ID")
	case len(q.ID) > maxNameID:
		return refuse("the message ID is too long")
	case q.With != "" && q.User == "":
		return refuse("the other party can be given only with a user, not with a message ID")
	}

	for _, name := range []*string{&q.User, &q.With} {
		if *name == "" {
			continue
		}
		resolved, err := o.executor.ResolveParty(*name)
		if err != nil {
			return tracing.Traces{}, err
		}
		user, err := jid.Parse(resolved)
		if err != nil || user.Local == "" {
			return refuse("a user must be a JID of the form name@domain")
		}
		*name = user.Bare().String()
	}

	o.p.Logger.Info("messages_traced", "by", operation.CallerOf(ctx).Name,
		"user", q.User, "with", q.With, "id", q.ID, "since", q.Since, "until", q.Until)
	q.Numbers, q.Duties = nil, operation.CallerOf(ctx).May(operation.Compliance)
	out := o.p.Trace(ctx, *q)
	o.presentSteps(ctx, out.Messages)
	return out, nil
}

// presentSteps names the clients, and conceals what the caller's role may not see.
func (o *Operator) presentSteps(ctx context.Context, all []tracing.Trace) {
	var steps []*tracing.TraceStep
	var sessions []string
	for _, t := range all {
		for i := range t.Steps {
			steps = append(steps, &t.Steps[i])
			sessions = append(sessions, t.Steps[i].Client)
		}
	}

	names := o.clientNames(ctx, sessions)
	for _, s := range steps {
		s.ClientName = names[s.Client]
		if !operation.CallerOf(ctx).May(operation.Compliance) {
			message.ConcealPolicy(s)
		}
	}
}
