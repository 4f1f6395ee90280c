package console

import (
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/timetext"
	"muster/internal/model/tracing"
	"muster/internal/operation"
)

const (
	tracedPerPage = 100              // messages
	tracedAround  = 15 * time.Minute // before and after a given time
	tracedRecent  = 24 * time.Hour   // without one
)

type messageTracePage struct {
	tracing.Traces
	Ran       bool
	Zone      string
	Strangers []string // given JIDs without an account here, which may be mistyped
}

// traceMessages shows the form, and its result once a user is given.
func traceMessages(q *request) error {
	page := messageTracePage{Zone: q.zone.String()}
	query, err := q.traceQuery()
	if err == nil && query.User != "" {
		page.Traces, err = execute(q, opMessageTrace, adminapi.Body[tracing.TraceQuery]{Body: query})
		page.Ran = err == nil
	}
	q.problem = err

	slices.Reverse(page.Messages)
	for _, name := range []string{query.User, query.With} {
		if name != "" && !user.Exists(q.c.o.State, bareOf(name)) {
			page.Strangers = append(page.Strangers, name)
		}
	}
	return q.page("messagetrace", page)
}

func (q *request) traceQuery() (tracing.TraceQuery, error) {
	domains := config.Domains(q.c.o.State)
	query := tracing.TraceQuery{
		User:  operation.CompleteUser(q.FormValue("user"), domains),
		With:  operation.CompleteUser(q.FormValue("with"), domains),
		Since: q.c.now().Add(-tracedRecent),
		Limit: tracedPerPage,
	}

	day, clock := q.FormValue("day"), q.FormValue("time")
	if day == "" && clock == "" {
		return query, nil
	}
	if day == "" {
		day = q.c.now().In(q.zone).Format(time.DateOnly)
	}

	at, ok := timetext.Parse(day+" "+clock, q.zone, false)
	switch {
	case !ok:
		return query, fault.New(fault.BadRequest, "console.trace", day, q.texts.say("trace.badtime"))
	case clock == "":
		query.Since, query.Until = at, at.AddDate(0, 0, 1)
	default:
		query.Since, query.Until = at.Add(-tracedAround), at.Add(tracedAround)
	}
	return query, nil
}

// OutcomeIcon is the symbol of what became of a message.
func (v *view) OutcomeIcon(o tracing.Outcome) string {
	switch o {
	case tracing.Received:
		return "ok"
	case tracing.Rejected, tracing.Bounced:
		return "bad"
	case tracing.Queued, tracing.QueuedPeer, tracing.QueuedRemote:
		return "wait"
	}
	return "info"
}

// Bare returns a JID without its resource.
func (v *view) Bare(full string) string { return bareOf(full) }

// Resource returns the resource of a JID.
func (v *view) Resource(full string) string {
	_, resource, _ := strings.Cut(full, "/")
	return resource
}
