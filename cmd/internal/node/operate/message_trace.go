package operate

import (
	"context"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/internal/operation"
)

// MessageTrace looks up a message, or a user's messages.
var MessageTrace = declare("message.trace", "POST /messages/trace", operation.HelpDesk, "Trace message delivery. Message content is not shown.",
	withBody((*Operator).trace), sensitive)

// Bounds of a look-up.
const (
	maxTraced = 1000
	maxNameID = 1024 // bytes of an id
)

// trace also logs who asked.
func (o *Operator) trace(ctx context.Context, q tracing.TraceQuery) (tracing.Traces, error) {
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
	case q.User != "":
		user, err := jid.Parse(strings.TrimSpace(q.User))
		if err != nil || user.Local == "" {
			return refuse("a user must be a JID of the form name@domain")
		}
		q.User = user.Bare().String()
	}
	o.p.Logger.Info("messages_traced", "by", operation.CallerOf(ctx).Name, "user", q.User, "id", q.ID, "since", q.Since, "until", q.Until)
	q.Numbers = nil
	return o.p.Trace(ctx, q), nil
}
