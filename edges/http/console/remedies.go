package console

import (
	"context"
	"net/url"

	"muster/internal/operation"
	"muster/monitor/health"
)

// runOnParameter names the node on which an operation's page runs it.
const runOnParameter = "run_on"

// Remedy returns the button of an action, which opens its operation's page with the input filled in. That page runs a
// test at once, and asks before a change. It is nil if there is no action, or the reader may not run it.
func (v *view) Remedy(a *health.Action) *navLink {
	if a == nil {
		return nil
	}
	o, err := v.q.operation(a.Operation)
	if err != nil || !v.q.may(o.Role) {
		return nil
	}

	input, label := url.Values{}, v.q.label(o)
	for field, value := range a.Input {
		input.Set(field, value)
	}
	if a.Node != "" && a.Node != v.q.c.o.Node {
		input.Set(runOnParameter, a.Node)
		label = v.q.texts.say("todo.runon", label, a.Node)
	}
	return &navLink{Label: label, URL: v.q.view(o, input).URL}
}

// RunOn returns the other node that runs the page's operation; "" if this node does.
func (v *view) RunOn() string { return v.q.URL.Query().Get(runOnParameter) }

// do runs an operation on this node, or on the one that the URL names.
func (q *request) do(ctx context.Context, o operation.Operation, in any) (any, error) {
	if node := q.URL.Query().Get(runOnParameter); node != "" && o.Name == q.PathValue("name") {
		return q.c.o.RunOn(ctx, node, o, in)
	}
	return q.c.o.Executor.Do(ctx, o, in)
}
