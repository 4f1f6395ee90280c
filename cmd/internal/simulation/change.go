package simulation

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
)

// errNotTried is the result of a request that reached no node.
var errNotTried = errors.New("no node is available")

func uncertain(err error) bool {
	return err != nil && err != errNotTried && (fault.CodeOf(err).Retryable() || fault.Is(err, fault.Internal))
}

// change makes an idempotent request and, unless that is refused, edits the facts. If the outcome is uncertain, it ends
// all faults and repeats the request. It reports whether the change was made.
func (w *world) change(request func() error, edit func(facts)) bool {
	previous := w.facts()
	v := &version{facts: maps.Clone(previous), before: w.main.committed[controlLog]}
	edit(v.facts)
	w.versions = append(w.versions, v)
	err := request()
	if uncertain(err) && w.settle() {
		w.count("changes repeated")
		if !await(recoveryTime, func() bool { err = request(); return !uncertain(err) && err != errNotTried }) {
			w.violate("health.change", "all nodes are ready, but a change keeps failing: %v", err)
		}
	}
	if err != nil && !uncertain(err) {
		w.count("changes refused")
		v.facts = previous
	}
	w.observe()
	v.confirmed, v.after = time.Now(), w.main.committed[controlLog]
	return err == nil
}

// administer is change with one operation.
func (w *world) administer(c *cluster, operation string, in input, edit func(facts)) bool {
	return w.change(func() error { return w.do(c, operation, in, nil) }, edit)
}

// do runs an operation on a ready node.
func (w *world) do(c *cluster, operation string, in input, out any) error {
	m := w.balance(c, operation)
	if m == nil {
		return errNotTried
	}
	if in == nil {
		in = input{}
	}
	if m.catchUp() != nil { // or a refusal could come from outdated state
		return errNotTried
	}
	by, cmd := w.newCommand(c, operation)
	err := m.DoAs(by, nodetest.CommandTimeout, operation, in, out)
	cmd.err = err
	w.notef("%s on %s: %.200s: %v", operation, m.Name, fmt.Sprint(in), err)
	return err
}

// tolerate makes a request idempotent whose repetition fails with code.
func tolerate(code fault.Code, err error) error {
	if fault.Is(err, code) {
		return nil
	}
	return err
}
