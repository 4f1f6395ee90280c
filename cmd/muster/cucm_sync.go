package main

import (
	"context"
	"fmt"
	"time"

	"github.com/alecthomas/kong"

	"muster/feature/telephony/cucm"
	"muster/internal/fault"
	"muster/internal/operation"
)

type syncCmd struct {
	Now syncNowCmd `cmd:"" help:"Run a full CUCM user synchronization and show its progress."`

	kong.Plugins // commands of declared operations
}

type syncNowCmd struct {
	NoWait bool `help:"Do not wait for the synchronization to finish."`
	Quiet  bool `short:"q" help:"Do not show progress."`
}

// lookSync is how often the node is asked how far it is.
const lookSync = 500 * time.Millisecond

// Run has everybody read, and tells how far it is until all is done.
func (c *syncNowCmd) Run(a *app) error {
	before, err := a.syncStatus()
	if err != nil {
		return err
	}
	var done cucm.Done
	if err := a.operate(a.ctx, "sync.now", &operation.None{}, &done); err != nil {
		return err
	}
	if c.NoWait {
		fmt.Fprintln(a.out, done.Text)
		return nil
	}
	progress := newLine(a, c.Quiet)
	s, err := a.awaitSync(before, progress)
	progress.end()
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "%d users in CUCM, %d of them enabled here. %s\n", s.People, s.Enabled, s.Text)
	return nil
}

// awaitSync returns when everybody was read since a status, or could not be.
func (a *app) awaitSync(before *cucm.Status, progress *line) (*cucm.Status, error) {
	for {
		select {
		case <-a.ctx.Done():
			return nil, context.Cause(a.ctx)
		case <-time.After(lookSync):
		}
		s, err := a.syncStatus()
		switch {
		case err != nil:
			return nil, err
		case s.State == cucm.StateWorking:
			progress.show(fmt.Sprintf("%-50s", s.Text))
		case s.State == cucm.StateFailing && !s.Failed.Equal(before.Failed):
			return nil, fault.New(fault.Unavailable, "sync.now", "", s.Text)
		case s.State != cucm.StateFailing && !s.Read.Equal(before.Read):
			return s, nil
		}
	}
}

func (a *app) syncStatus() (*cucm.Status, error) {
	var s cucm.Status
	return &s, a.operate(a.ctx, "sync.status", &operation.None{}, &s)
}
