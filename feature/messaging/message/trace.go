package message

import (
	"cmp"
	"slices"
	"strings"

	"muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/router/stanza"
)

// traceLooked is the number of recent messages that are searched for a client's ID.
const traceLooked = 100_000

// TraceSteps returns the events of this node that match a query.
func (f *Feature) TraceSteps(q tracing.TraceQuery, node string) []tracing.TraceStep {
	numbers := map[uint64]bool{}
	for _, number := range q.Numbers {
		numbers[number] = true
	}
	events := f.journal.Find(func(e *Event) bool {
		if e.Number != 0 && numbers[e.Number] {
			return true
		}
		return e.From != "" && !e.At.Before(q.Since) && e.At.Before(q.Until) && selects(&q, e.From, e.To, e.ID)
	})
	out := []tracing.TraceStep{}
	for _, e := range events[max(0, len(events)-20*q.Limit):] {
		out = append(out, tracing.TraceStep{At: e.At, Node: node, What: e.What, Client: e.Client, Reason: e.Reason,
			Number: e.Number, From: e.From, To: e.To, ID: e.ID})
	}
	return out
}

// selects reports whether a query asks for a message, at whatever time.
func selects(q *tracing.TraceQuery, from, to, id string) bool {
	from, _, _ = strings.Cut(from, "/")
	to, _, _ = strings.Cut(to, "/")
	switch {
	case q.ID != "":
		return id == q.ID
	case q.With == "":
		return from == q.User || to == q.User
	}

	sent := from == q.User && to == q.With
	received := from == q.With && to == q.User
	return sent || received
}

// stored returns the messages of the log that a query asks for, and one more if its limit leaves some out.
func (f *Feature) stored(q *tracing.TraceQuery) []state.Message {
	r := f.r.Messages()
	if q.ID != "" {
		return state.Named(r, q.ID, func(m *state.Message) bool { return Bears(m, q.ID) }, traceLooked, q.Limit+1)
	}

	from, before := state.FirstSince(r, q.Since), state.FirstSince(r, q.Until)
	var found []state.Message
	if q.Duties {
		found = f.inConversations(q, from, before)
	}
	if q.With != "" {
		return append(found, state.Between(r, q.User, q.With, from, before, q.Limit+1)...)
	}
	return append(found, state.Of(r, q.User, from, before, q.Limit+1)...)
}

// Trace combines what the log knows of messages with the events that ask collects from the nodes' TraceSteps.
func (f *Feature) Trace(q tracing.TraceQuery, ask func(tracing.TraceQuery) (steps []tracing.TraceStep, missing []string)) tracing.Traces {
	ways := map[uint64]*tracing.Trace{}
	var all []*tracing.Trace

	asked := q // journals have the JIDs that the accounts had then
	asked.User, asked.With = user.OriginalJID(q.User), user.OriginalJID(q.With)
	add := func(number uint64, t *tracing.Trace) {
		ways[number] = t
		all = append(all, t)
		asked.Numbers = append(asked.Numbers, number)
	}

	found := f.stored(&q)
	for i := range found {
		t := f.traceOf(&found[i])
		if duty := compliance.DutyOf(f.r.State(), found[i].To); duty != "" && q.Duties {
			t.From, t.To, t.Duty = found[i].From, found[i].To, duty
		}
		add(found[i].Number, t)
	}

	steps, missing := ask(asked)
	for _, s := range steps {
		if s.Number == 0 || ways[s.Number] != nil {
			continue
		}
		if t := f.traceOfStep(&q, s); t != nil {
			add(s.Number, t)
		}
	}
	if len(all) > len(found) { // deliveries are found only by number, and no archive had these
		steps, missing = ask(asked)
	}

	slices.SortStableFunc(steps, func(a, b tracing.TraceStep) int { return cmp.Or(a.At.Compare(b.At), strings.Compare(a.Node, b.Node)) })
	for _, s := range steps {
		t := cmp.Or(returnedOf(all, s), ways[s.Number])
		if t == nil && s.Number == 0 {
			if t = f.traceOfStep(&q, s); t != nil {
				all = append(all, t)
			}
		}
		if t != nil {
			t.Steps = withStep(t.Steps, s)
		}
	}

	slices.SortStableFunc(all, func(a, b *tracing.Trace) int { return a.Time.Compare(b.Time) })
	out := tracing.Traces{Messages: []tracing.Trace{}, Missing: missing, More: len(all) > q.Limit}
	out.Former = f.formerHolders(&q)
	for _, t := range all[max(0, len(all)-q.Limit):] {
		t.FromPeer, t.ToPeer = f.peerOf(t.From), f.peerOf(t.To)
		if to, err := jid.Parse(t.To); err == nil {
			t.Remote = t.ToPeer == "" && f.r.IsRemote(to)
			if t.Waits && f.r.IsLocal(to) {
				t.Obstacle = f.obstacle(to.Bare())
			}
		}
		out.Messages = append(out.Messages, *t)
	}
	return out
}

// withStep adds a later step, but puts a message's first acceptance before all others. The sender's home notes it when
// the proposal returns, and the recipient's may have delivered the message from the log by then.
func withStep(steps []tracing.TraceStep, s tracing.TraceStep) []tracing.TraceStep {
	accepts := func(s tracing.TraceStep) bool { return s.What == tracing.Accepted }
	if !accepts(s) || len(steps) == 0 || slices.ContainsFunc(steps, accepts) {
		return append(steps, s)
	}

	s.At = steps[0].At
	return slices.Insert(steps, 0, s)
}

// traceOfStep returns the message that a step names; nil if the query does not ask for it. Nodes also return the steps
// of a JID's other accounts.
func (f *Feature) traceOfStep(q *tracing.TraceQuery, s tracing.TraceStep) *tracing.Trace {
	from, to := f.holderAt(s.From, s.At), f.holderAt(s.To, s.At)
	if s.From == "" || !selects(q, from, to, s.ID) {
		return nil
	}

	if m, ok := state.ByNumber(f.r.Messages(), s.Number); ok && s.Number != 0 { // only the other party's archive has it
		return f.traceOf(&m)
	}
	return &tracing.Trace{Time: s.At, From: from, To: to, ID: s.ID, Gone: s.Number != 0}
}

// returnedOf returns the message that a peer cluster's bounce refers to by its ID; nil for any other step.
func returnedOf(all []*tracing.Trace, s tracing.TraceStep) (latest *tracing.Trace) {
	if s.What != tracing.ReturnedByPeer || s.ID == "" {
		return nil
	}
	recipient, _, _ := strings.Cut(s.To, "/")
	for _, t := range all {
		to, _, _ := strings.Cut(t.To, "/")
		if t.ID == s.ID && t.From == s.From && to == recipient && (latest == nil || t.Time.After(latest.Time) && !t.Time.After(s.At)) {
			latest = t
		}
	}
	return latest
}

// traceOf returns what the log knows of a message.
func (f *Feature) traceOf(m *state.Message) *tracing.Trace {
	r := f.r.Messages()
	t := &tracing.Trace{Time: m.Time, From: m.From, To: m.To, Kept: true, Waits: slices.Contains(state.Queue(r, m.To), m.Number)}
	if p, err := stanza.ParsePacket(m.XML); err == nil {
		t.From, t.To, t.ID = p.From.String(), p.To.String(), p.ID
		t.Kind = kindOf(p)
	}
	for _, owner := range slices.Compact([]string{m.From, m.To}) {
		if state.Archived(r, owner, m.Number) {
			t.Archives = append(t.Archives, owner)
		}
	}
	return t
}

func kindOf(p *stanza.Packet) tracing.Kind {
	switch {
	case !p.IsReport():
		return ""
	case p.Has(stanza.NSReceipts, "received"), p.Has(stanza.NSMarkers, "received"):
		return tracing.Receipt
	}
	return tracing.ReadMarker
}

// peerOf returns the name of the peer cluster that has a JID; "" for any other.
func (f *Feature) peerOf(address string) string {
	j, err := jid.Parse(address)
	if err != nil {
		return ""
	}
	return f.r.PeerName(j)
}
