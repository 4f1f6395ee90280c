package main

import (
	"fmt"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

// call runs an operation on the node.
func call[In, Out any](a *app, op operation.Declaration[In, Out], in In) (Out, error) {
	return op.Do(a.ctx, a.node, in)
}

// change runs a change on the node and prints its confirmation.
func change[In any](a *app, op operation.Declaration[In, adminapi.Done], in In, confirmation string) error {
	d, err := call(a, op, in)
	if err == nil {
		a.printDone(d, confirmation)
	}
	return err
}

func (a *app) printDone(d adminapi.Done, confirmation string) {
	if d.Index > 0 {
		confirmation += fmt.Sprintf(" (log index %d)", d.Index)
	}
	fmt.Fprintln(a.out, confirmation)
	if !d.RestorableUntil.IsZero() {
		fmt.Fprintln(a.errs, "muster user restore undoes this until", clock(d.RestorableUntil))
	}
	if d.Warning != "" {
		fmt.Fprintln(a.errs, "warning:", oneLine(d.Warning))
	}
}
