package simulation

import (
	"context"
	"errors"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
)

func (w *world) assign(args []string) bool {
	return w.holder(args[0]) != nil && w.each(args[1], func(m *machine) {
		_ = w.do(w.main, "assign.user", input{"body": input{"users": []string{userJID(args[0])}, "node": m.Name}}, nil)
	})
}

// failover orders a node's failover or, with "no", its fallback.
func (w *world) failover(args []string) bool {
	return w.each(args[0], func(m *machine) {
		_ = w.do(w.main, either(args[1], "ha.failover", "ha.fallback"), input{"Node": m.Name}, nil)
	})
}

func either[T any](answer string, yes, no T) T {
	if answer == "yes" {
		return yes
	}
	return no
}

func (w *world) drain(args []string) bool {
	return w.each(args[0], func(m *machine) {
		m.drained = true
		_ = w.do(w.main, "node.drain", input{"Name": m.Name}, nil)
	})
}

// lead transfers the leadership of both logs to a node.
func (w *world) lead(args []string) bool {
	var id uint32
	w.each(args[0], func(m *machine) { m.inspect(func(n nodetest.Node) { id = n.Identity().NodeID }) })
	return id != 0 && w.strike("leader", func(m *machine) {
		w.notef("leadership transfer: %v", m.Call(5*time.Second, func(ctx context.Context, n nodetest.Node) error {
			return errors.Join(n.Group().TransferLeadershipTo(ctx, id), n.Messages().TransferLeadershipTo(ctx, id))
		}))
	})
}

// snapshot compacts both logs.
func (w *world) snapshot(args []string) bool {
	return w.each(args[0], func(m *machine) {
		w.notef("snapshot: %v", m.Call(5*time.Second, func(ctx context.Context, n nodetest.Node) error {
			return errors.Join(n.Group().Snapshot(ctx), n.Messages().Snapshot(ctx))
		}))
	})
}

func (w *world) add([]string) bool {
	return len(w.main.machines) < maxNodes && w.joinNode(false) != errNotTried
}

func (w *world) joinNode(witness bool) error {
	member := w.balance(w.main, "join")
	if member == nil {
		return errNotTried
	}
	m := w.newMachine(w.main)
	m.Witness = witness
	if err := member.Admit(m.Host); err != nil {
		w.notef("%s did not join: %v", m.Name, err)
		if w.settle() { // the cluster may have admitted it
			w.change(func() error { return w.removeNode(m) }, func(facts) {})
		}
		return err
	}
	w.disturb()
	w.main.machines, w.rebuilding = append(w.main.machines, m), m
	m.start()
	return nil
}

func (w *world) removeNode(m *machine) error {
	return tolerate(fault.NotFound, w.do(w.main, "node.remove", input{"Name": m.Name}, nil))
}

// remove ends a node's membership and switches it off.
func (w *world) remove(args []string) bool {
	m, members := pick(w.nodes(args[0])), w.main.machines
	successor := pick(filter(w.main.serving(), func(other *machine) bool { return other != m }))
	if m == nil || successor == nil || len(members) < 4 {
		return false
	}
	_ = w.do(w.main, "publisher.move", input{"Name": successor.Name}, nil) // otherwise the removal may be refused
	w.disturb()
	m.leaving = true
	if w.change(func() error { return w.removeNode(m) }, func(facts) {}) {
		w.main.machines = filter(members, func(other *machine) bool { return other != m })
		w.main.removal = len(w.versions) - 1
		w.unplug(m, 100)
	}
	m.leaving = false
	return true
}

// refill stops a node and marks it for resynchronization. It stays off until start or heal.
func (w *world) refill(args []string) bool {
	m := pick(w.nodes(args[0]))
	if m == nil || w.rebuilding != nil || len(w.main.machines) < 3 {
		return false
	}
	w.awaitBackground()
	w.shutDown(m)
	err := m.refill()
	if w.notef("refill %s: %v", m.Name, err); err == nil {
		w.rebuilding = m
	}
	return true
}
