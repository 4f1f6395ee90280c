package main

import (
	"fmt"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/monitor"
)

type nodeWaitCmd struct {
	For time.Duration `default:"1h" help:"Timeout."`
}

const (
	waitStep  = time.Second      // between looks at the node
	startTime = 30 * time.Second // for musterd to answer at all
)

// Run waits for the node that the command talks to.
func (c *nodeWaitCmd) Run(a *app) error {
	begun, last := time.Now(), ""
	for {
		s, err := call(a, adminapi.OpClusterStatus, operation.None{})
		took := time.Since(begun)
		switch {
		case err == nil && s.Ready:
			fmt.Fprintf(a.out, "%s is ready after %s\n", s.Node, took.Round(time.Second))
			return nil
		case err == nil && s.Reason == monitor.ReasonWitness:
			fmt.Fprintf(a.out, "%s is a witness and has caught up after %s\n", s.Node, took.Round(time.Second))
			return nil
		case err != nil && took > min(startTime, c.For):
			return err
		case took > c.For:
			return fault.New(fault.Timeout, "node.wait", s.Node, s.Node+" is not ready yet: "+s.Reason)
		case err == nil && s.Reason != last:
			last = s.Reason
			fmt.Fprintf(a.errs, "%s: %s\n", took.Round(time.Second), last)
		}
		select {
		case <-time.After(waitStep):
		case <-a.ctx.Done():
			return a.ctx.Err()
		}
	}
}
