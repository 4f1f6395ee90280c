package simulation

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/fsmtest"
)

// register is a setting whose values only rise, so that a stale read shows.
type register struct {
	written, confirmed int
	doubtful           bool // a write may still take effect
}

const registerSetting, registerBase = "roster.max_requests", 1000

// set writes the register at one node, and then reads it at all.
func (w *world) set([]string) bool {
	r := &w.register
	if !r.doubtful {
		r.written, r.doubtful = max(r.written, registerBase)+1, true
		err := w.do(w.main, "settings.set", setting(registerSetting, strconv.Itoa(r.written)), nil)
		if r.doubtful = uncertain(err); err == nil {
			r.confirmed = r.written
		}
	}
	return w.each("all", func(m *machine) { w.background(func() { w.checkRegister(w.violate, m) }) })
}

// checkRegister checks linearizability: a read returns no older value than any write or read that ended before it began.
func (w *world) checkRegister(report reporter, m *machine) {
	var out struct{ Value string }
	least := w.register.confirmed
	if m.catchUp() != nil || m.do("settings.get", input{"Name": registerSetting}, &out) != nil {
		return
	}
	value, _ := strconv.Atoi(out.Value)
	if value < least {
		report("loss.setting", "%s reads %d after %d was confirmed", m.Name, value, least)
	}
	w.register.confirmed = max(w.register.confirmed, value)
}

// checkReplicas compares the tables of all nodes, and each node's tables with its own digests and types.
func (w *world) checkReplicas(report reporter) {
	w.register.doubtful = false
	w.each("all", func(m *machine) { w.checkRegister(report, m) })
	for _, m := range w.machines() {
		err := m.Call(20*time.Second, func(ctx context.Context, n nodetest.Node) error {
			for _, g := range logsOf(n) {
				if !g.IsLeader() {
					continue
				}
				if r, err := g.CompareDigests(ctx); err != nil || !r.Equal || len(r.Missing) > 0 {
					return fmt.Errorf("the %s log differs: %.600s (%v)", g.Name(), fmt.Sprintf("%+v", r), err)
				}
			}
			return errors.Join(n.State().VerifyDigests(), n.MessageState().VerifyDigests(),
				fsmtest.CheckTypes(n.State()), fsmtest.CheckTypes(n.MessageState()))
		})
		if err != nil {
			report("state.digests", "%s: %v", m.Name, err)
		}
	}
}
