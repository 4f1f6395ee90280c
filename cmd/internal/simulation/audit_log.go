package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"muster/cmd/internal/nodetest"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/internal/operation"
	"muster/log"
)

// command is one call of an operation. It has a caller of its own, which identifies its log entries and audit entries.
type command struct {
	operation string
	err       error
	applied   bool // the control log has accepted one of its entries
}

// newCommand returns the caller for the next operation on a cluster.
func (w *world) newCommand(c *cluster, name string) (operation.Caller, *command) {
	w.commands++
	by := operation.Caller{Name: fmt.Sprint("local:", w.commands), Surface: "cli", Role: operation.Administrator}
	if c.commands == nil {
		c.commands = map[string]*command{}
	}
	c.commands[by.Name] = &command{operation: name}
	return by, c.commands[by.Name]
}

// noteApplied finds the commands that a record of the control log has applied, whatever their callers were told.
func (c *cluster) noteApplied(state *fsm.Machine, record []byte) {
	entries, _ := log.Decode(record) // Raft's own records have none
	for _, e := range entries {
		cmd := c.commands[e.Actor]
		if cmd == nil {
			continue
		}
		if result, ok := state.ResultOf(e); ok && result.Err == nil {
			cmd.applied = true
		}
	}
}

// checkAuditLog checks that each applied administrative change has exactly one successful audit entry.
func (w *world) checkAuditLog(report reporter) {
	w.observe()
	for _, c := range w.clusters() {
		for _, m := range c.serving() {
			m.inspect(func(n nodetest.Node) { c.checkCommands(report, n) })
		}
	}
}

func (c *cluster) checkCommands(report reporter, n nodetest.Node) {
	entries := map[string][]audit.Event{}
	audit.ScanBack(n.State(), 0, func(e audit.Event) bool {
		entries[e.Actor] = append(entries[e.Actor], e)
		return true
	})

	for _, caller := range slices.Sorted(maps.Keys(c.commands)) {
		cmd := c.commands[caller]
		o, err := n.Router().Executor().Lookup(cmd.operation)
		if err != nil || !o.Changes || !o.Audited() {
			continue
		}

		own := filter(entries[caller], func(e audit.Event) bool { return e.Operation == cmp.Or(o.AuditName, o.Name) })
		successes := len(filter(own, func(e audit.Event) bool { return e.Code == 0 }))
		failedMidway := cmd.err != nil && o.Form == operation.Steps && slices.ContainsFunc(own, func(e audit.Event) bool { return e.Applied })
		if successes > 1 || successes == 0 && cmd.applied && !failedMidway {
			report("loss.audit", "%s by %s was applied (answer: %v), but has %d successful audit entries: %+v", o.Name, caller, cmd.err, successes, own)
		}
	}
}
