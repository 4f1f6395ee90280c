package console

import (
	"cmp"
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
	Older     string   // URL of the next page
	Strangers []string // given JIDs without an account here, which may be mistyped
}

// traceMessages shows the form, and its result once a user is given.
func traceMessages(q *request) error {
	page := messageTracePage{Zone: q.zone.String()}
	query, err := q.traceQuery()
	if err == nil && query.User != "" {
		page.Traces, err = q.tracePage(query)
		page.Ran = err == nil
	}
	q.problem = err

	if page.More {
		values := q.URL.Query()
		values.Set("before", page.Messages[0].Time.UTC().Format(time.RFC3339Nano))
		page.Older = Root + "messages/trace?" + values.Encode()
	}

	slices.Reverse(page.Messages)
	for _, name := range []string{query.User, query.With} {
		if name != "" && !user.Exists(q.c.o.State, bareOf(name)) {
			page.Strangers = append(page.Strangers, name)
		}
	}
	return q.page("messagetrace", page)
}

// tracePage returns the newest messages before the previous page. Pages are divided by time, so messages that were
// stored together stay on one page.
func (q *request) tracePage(query tracing.TraceQuery) (got tracing.Traces, err error) {
	if before, invalid := time.Parse(time.RFC3339Nano, q.FormValue("before")); invalid == nil {
		query.Until = before
	}
	for _, resolved := range []*string{&query.User, &query.With} {
		if *resolved != "" {
			*resolved = literally(bareOf(*resolved))
		}
	}

	for _, query.Limit = range []int{tracedPerPage + 1, 10 * tracedPerPage} {
		got, err = execute(q, adminapi.OpMessageTrace, adminapi.Body[tracing.TraceQuery]{Body: query})
		if err != nil || !got.More {
			break
		}

		oldest := got.Messages[0].Time
		if i := slices.IndexFunc(got.Messages, func(t tracing.Trace) bool { return t.Time.After(oldest) }); i > 0 {
			got.Messages = got.Messages[i:]
			break
		}
	}
	return got, err
}

func (q *request) traceQuery() (tracing.TraceQuery, error) {
	who, unclearUser := q.userNamed(q.FormValue("user"))
	with, unclearWith := q.userNamed(q.FormValue("with"))
	domains := config.Domains(q.c.o.State)
	query := tracing.TraceQuery{
		User:  operation.CompleteUser(who, domains),
		With:  operation.CompleteUser(with, domains),
		Since: q.c.now().Add(-tracedRecent),
	}
	if err := cmp.Or(unclearUser, unclearWith); err != nil {
		return query, err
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
	case tracing.Rejected, tracing.Bounced, tracing.QueuedDeleted:
		return "bad"
	case tracing.Queued, tracing.QueuedPeer, tracing.QueuedRemote, tracing.QueuedInactive, tracing.QueuedPriority:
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
