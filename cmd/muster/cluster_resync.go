package main

import (
	"fmt"

	"muster/replication"
)

type clusterRefillCmd struct{}

// Run has this node take everything from the others when it starts.
func (clusterRefillCmd) Run(a *app) error {
	r, err := replication.PlanRecovery(a.data)
	if err != nil {
		return err
	}
	if err := r.Refill(a.ctx); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "%s will be resynchronized at its next start; its current logs are retained as *.replaced in the data directory\nnext: start musterd\n", r.Node.Name)
	return nil
}
