package simulation

import (
	"slices"
	"time"
)

// period is a span of true time.
type period struct{ from, until time.Time }

// periods lists when a condition held, in order.
type periods []period

// note records that the condition holds now. Consecutive observations form one period.
func (p *periods) note() {
	now := time.Now()
	if last := len(*p) - 1; last >= 0 && now.Sub((*p)[last].until) < 2*watchInterval {
		(*p)[last].until = now
		return
	}
	*p = append(*p, period{now, now})
}

func (p periods) between(from, until time.Time) bool {
	return slices.ContainsFunc(p, func(one period) bool { return !one.until.Before(from) && !one.from.After(until) })
}

func (p periods) since(from time.Time) bool { return p.between(from, time.Now()) }

// noteOutages records which nodes cannot be relied on to commit an acknowledgement or to hand over a session now.
func (w *world) noteOutages(c *cluster) {
	if c.hasQuorum() || !slices.ContainsFunc(c.machines, (*machine).Running) {
		c.quorate = time.Now()
	}
	stuck := time.Since(c.quorate) > quorumLoss || c.commitsSlowly()

	for _, m := range filter(c.machines, (*machine).Running) {
		if stuck || m.slow() || w.partitioned(m) {
			m.outages.note()
		}
	}

	for _, m := range c.machines {
		if !m.ready {
			m.absences.note()
		}
	}
}

func (m *machine) slow() bool { return m.isBusy() || m.diskIsFaulty() }

// commitsSlowly reports whether every commit needs a slow machine.
func (c *cluster) commitsSlowly() bool {
	slow := filter(c.machines, (*machine).slow)
	sound := filter(c.machines, func(m *machine) bool { return m.Running() && !m.slow() })
	return len(slow) > 0 && 2*len(sound) <= len(c.machines) || slices.ContainsFunc(slow, func(m *machine) bool { return m.leader })
}

// partitioned reports whether a machine has lost its link to a node that is in service.
func (w *world) partitioned(m *machine) bool {
	return slices.ContainsFunc(m.cluster.machines, func(other *machine) bool {
		return (other.ready || other.leader) && (w.Net.IsCut(m.Address, other.Address) || w.Net.IsCut(other.Address, m.Address))
	})
}

// logged receives the nodes' log events.
func (w *world) logged(event, node string) {
	switch event {
	case "process_exited", "log_begins_anew", "isolated", "node_fenced":
		for _, m := range filter(w.machines(), func(m *machine) bool { return m.Name == node }) {
			m.outages.note()
			if event == "process_exited" {
				m.crash = time.Now()
			}
		}
	}
}

// host is a node that had a session, or may have had it.
type host struct {
	*machine
	period // until is zero while that lasts
}

// mayMoveTo notes that a node may have the session from now on, without the client's knowledge.
func (s *session) mayMoveTo(m *machine) {
	s.hosts = append(s.hosts, &host{m, period{from: time.Now()}})
}

// movedTo notes that only one node has the session.
func (s *session) movedTo(m *machine) {
	for _, h := range s.hosts {
		if h.until.IsZero() {
			h.until = time.Now()
		}
	}
	s.mayMoveTo(m)
}

func (s *session) mayBeAt(m *machine) bool {
	return slices.ContainsFunc(s.hosts, func(h *host) bool { return h.machine == m && h.until.IsZero() })
}

// outageBetween reports whether a node crashed or was unreachable while it had the session.
func (s *session) outageBetween(from, until time.Time) bool {
	return slices.ContainsFunc(s.hosts, func(h *host) bool {
		first, last := from, until
		if h.from.After(first) {
			first = h.from
		}
		if !h.until.IsZero() && h.until.Before(last) {
			last = h.until
		}
		return !first.After(last) && h.outages.between(first.Add(-watchInterval), last)
	})
}

// crashed reports whether every node that may have had the session last has crashed since.
func (s *session) crashed() bool {
	return !slices.ContainsFunc(s.hosts, func(h *host) bool { return h.until.IsZero() && !h.crash.After(h.from) })
}

func (s *session) outageSince(from time.Time) bool { return s.outageBetween(from, time.Now()) }

// shutDown stops a node gracefully, which moves its sessions to any other node. The last node keeps them on its disk,
// where the others cannot reach them.
func (w *world) shutDown(m *machine) {
	c := m.cluster
	others := filter(c.machines, func(other *machine) bool { return other != m && !other.Witness })
	if len(c.machines) > 1 && (!c.hasQuorum() || !slices.ContainsFunc(others, func(other *machine) bool { return other.ready })) {
		m.outages.note()
	}

	for _, s := range filter(w.sessions, func(s *session) bool { return s.mayBeAt(m) }) {
		for _, other := range others {
			s.mayMoveTo(other)
		}
	}

	w.disturb()
	m.stop()
	m.stops.note()
	w.disturb()
}
