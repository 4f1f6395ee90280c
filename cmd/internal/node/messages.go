package node

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/message"
	"muster/feature/message/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// Where a message went stands in the message log, which every node has, and in
// the journals of the nodes that it passed.
const (
	askTrace    = "trace" // the name of the request between nodes
	traceTime   = 3 * time.Second
	traceLooked = 100_000 // latest messages that are searched for a client's id
)

// journal is the one of the feature that keeps messages; an empty one without it.
func (n *Node) journal() *message.Journal {
	for _, f := range n.o.Features {
		if m, ok := f.(*message.Feature); ok {
			return m.Journal()
		}
	}
	return &message.Journal{}
}

// serveTrace answers another node, or this one, with what happened here.
func (n *Node) serveTrace(_ context.Context, _ uint32, request []byte) ([]byte, error) {
	var q adminapi.TraceQuery
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, fault.Wrap(err, fault.BadRequest, "node.trace", "")
	}
	numbers := map[uint64]bool{}
	for _, number := range q.Numbers {
		numbers[number] = true
	}
	of := func(address string) bool { return address == q.User || strings.HasPrefix(address, q.User+"/") }
	events := n.journal().Find(func(e *message.Event) bool {
		if e.Number != 0 && numbers[e.Number] {
			return true
		}
		return e.From != "" && !e.At.Before(q.Since) && e.At.Before(q.Until) && (q.User != "" && (of(e.From) || of(e.To)) || q.ID != "" && e.ID == q.ID)
	})
	out := []adminapi.TraceStep{}
	for _, e := range events[max(0, len(events)-20*q.Limit):] {
		out = append(out, adminapi.TraceStep{At: e.At, Node: n.identity.Name, What: e.What, Client: e.Client, Reason: e.Reason,
			Number: e.Number, From: e.From, To: e.To, ID: e.ID})
	}
	return json.Marshal(out)
}

// traceMessages tells where messages went: what the log knows, and what the nodes saw.
func (n *Node) traceMessages(ctx context.Context, q adminapi.TraceQuery) adminapi.Traces {
	r := n.messageMachine
	var found []state.Message
	if q.ID != "" {
		found = state.Named(r, q.ID, func(m *state.Message) bool { return message.Bears(m, q.ID) }, traceLooked, q.Limit)
	} else {
		found = state.Of(r, q.User, state.FirstSince(r, q.Since), state.FirstSince(r, q.Until), q.Limit)
	}
	ways := map[uint64]*adminapi.Trace{}
	var all []*adminapi.Trace
	for i := range found {
		m := &found[i]
		t := n.traceOf(m)
		ways[m.Number], all, q.Numbers = t, append(all, t), append(q.Numbers, m.Number)
	}
	steps, missing := n.askSteps(ctx, q)
	for _, s := range steps {
		if t := returnedOf(all, s); t != nil {
			t.Steps = append(t.Steps, s)
			continue
		}
		t := ways[s.Number]
		if t == nil || s.Number == 0 {
			if s.From == "" {
				continue // of a message that is not asked for
			}
			t = &adminapi.Trace{Time: s.At, From: s.From, To: s.To, ID: s.ID, Gone: s.Number != 0}
			if m, ok := state.ByNumber(r, s.Number); ok && s.Number != 0 { // only the other party's archive has it
				t = n.traceOf(&m)
			}
			if all = append(all, t); s.Number != 0 {
				ways[s.Number] = t
			}
		}
		t.Steps = append(t.Steps, s)
	}
	slices.SortStableFunc(all, func(a, b *adminapi.Trace) int { return a.Time.Compare(b.Time) })
	out := adminapi.Traces{Messages: []adminapi.Trace{}, Missing: missing}
	for _, t := range all[max(0, len(all)-q.Limit):] {
		t.FromPeer, t.ToPeer = n.peerOf(t.From), n.peerOf(t.To)
		out.Messages = append(out.Messages, *t)
	}
	return out
}

// returnedOf returns the message that a peer cluster's bounce refers to by its ID; nil for any other step.
func returnedOf(all []*adminapi.Trace, s adminapi.TraceStep) (latest *adminapi.Trace) {
	if s.What != message.ReturnedByPeer || s.ID == "" {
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
func (n *Node) traceOf(m *state.Message) *adminapi.Trace {
	r := n.messageMachine
	t := &adminapi.Trace{Time: m.Time, From: m.From, To: m.To, Kept: true, Waits: slices.Contains(state.Inbox(r, m.To), m.Number)}
	if p, err := stanza.ParsePacket(m.XML); err == nil {
		t.From, t.To, t.ID = p.From.String(), p.To.String(), p.ID
	}
	for _, owner := range slices.Compact([]string{m.From, m.To}) {
		if state.Archived(r, owner, m.Number) {
			t.Archives = append(t.Archives, owner)
		}
	}
	return t
}

// peerOf returns the name of the peer cluster that has a JID; "" for any other.
func (n *Node) peerOf(address string) string {
	j, err := jid.Parse(address)
	if err != nil {
		return ""
	}
	return n.router.PeerName(j)
}

// askSteps asks all nodes at once, and returns what happened in order. Those that do not answer are named.
func (n *Node) askSteps(ctx context.Context, q adminapi.TraceQuery) (steps []adminapi.TraceStep, missing []string) {
	missing = askAll(ctx, n, askTrace, traceTime, q, func(one []adminapi.TraceStep) { steps = append(steps, one...) })
	slices.SortStableFunc(steps, func(a, b adminapi.TraceStep) int { return cmp.Or(a.At.Compare(b.At), strings.Compare(a.Node, b.Node)) })
	return steps, missing
}
