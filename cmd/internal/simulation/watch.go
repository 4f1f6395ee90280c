package simulation

import (
	"fmt"
	"slices"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/fsmpb"
	"muster/internal/jid"
	"muster/log"
	"muster/replication"
)

const watchInterval = 250 * time.Millisecond

// The time that a confirmed change may take to reach all nodes while there is no fault.
const (
	localLag = 50 * time.Millisecond
	peerLag  = 3 * time.Second
)

// quorumLoss is the two seconds without a quorum after which messages may be repeated (messages.md), less the time that a
// leader takes to notice.
const quorumLoss = 1500 * time.Millisecond

// hasQuorum reports whether the cluster has a leader, and a majority of nodes that can store messages.
func (c *cluster) hasQuorum() bool {
	const leastFreeMiB = 128 // half of disk.reserve
	writing := filter(c.machines, func(m *machine) bool {
		return m.Running() && !m.Disk().Stalled && (m.Disk().FreeMiB == 0 || m.Disk().FreeMiB >= leastFreeMiB)
	})
	return 2*len(writing) > len(c.machines) && slices.ContainsFunc(writing, func(m *machine) bool { return m.leader })
}

func logsOf(n nodetest.Node) [2]*replication.Group {
	return [2]*replication.Group{n.Group(), n.Messages()}
}

// watch runs the checks that apply at all times.
func (w *world) watch() {
	for {
		time.Sleep(watchInterval)
		w.observe()
		w.noteMoments()
		for _, c := range w.clusters() {
			w.checkElections(c)
			for _, m := range c.machines {
				w.checkReadiness(c, m)
			}
		}
		for _, d := range w.devices {
			d.supervise()
			d.checkPresenceLag()
			if d.session != nil {
				d.session.noteCalm()
			}
		}
	}
}

// observe updates the state of all machines, and what the model derives from it.
func (w *world) observe() {
	steady := !w.impaired
	for _, c := range w.clusters() {
		for _, m := range c.machines {
			if m.ready, m.reason = m.health(); m.ready && m.joined.IsZero() {
				m.joined = time.Now()
			}
			m.leader = false
			m.inspect(func(n nodetest.Node) { w.observeNode(c, m, n) })
			steady = steady && (m.ready || m.leaving || !m.enabled && !m.Running())
			if m.diskIsFaulty() {
				w.diskFault = time.Now()
			}
			if m.isBusy() {
				w.shortage = time.Now()
			}
		}
		steady = steady && len(c.serving()) > 0
		w.noteOutages(c)
	}
	if !steady {
		w.noteTrouble()
	}
	w.expireTokens()
	lag := localLag
	if w.peer != nil {
		lag = peerLag
	}
	for _, next := range w.inForce()[1:] {
		if next.confirmed.IsZero() || time.Since(next.confirmed) < lag || !w.calmFor(max(lag, time.Second)) {
			break
		}
		w.oldest++
	}
	for _, t := range w.tokens {
		if t.index == 0 && !t.acked.IsZero() && (!t.crossing || t.delivered) {
			t.index = w.main.committed[messageLog]
		}
	}
}

func (w *world) observeNode(c *cluster, m *machine, n nodetest.Node) {
	m.leader = n.Group().IsLeader()
	for i, g := range logsOf(n) {
		m.applied[i], c.committed[i] = g.Applied(), max(c.committed[i], g.Commit())
		if m.applied[i] <= c.counted[i] {
			continue
		}
		// The error says that a snapshot has replaced the records, which are then not counted.
		_ = g.ReadCommitted(max(c.counted[i]+1, g.Status().FirstLog), m.applied[i], func(r replication.Record) bool {
			w.countKinds(r.Data)
			if i == controlLog {
				c.noteApplied(n.State(), r.Data)
			}
			return true
		})
		c.counted[i] = m.applied[i]
	}
	if isolated, _ := n.Router().Isolated(); isolated {
		m.outages.note() // a withdrawal lasts until the node rejoins, and logged sees only its start
	} else if m.ready && len(w.inForce()) == 1 {
		w.checkHomes(c, m, n)
	}
}

func (w *world) countKinds(record []byte) {
	entries, _ := log.Decode(record) // Raft's own records have none
	for _, e := range entries {
		if e.IsProbe() {
			continue
		}
		w.result.Kinds[e.Kind.String()]++
		if wrapped := new(fsmpb.If); e.Kind == log.ChangeIf && e.Unmarshal(wrapped) == nil {
			w.countKinds(wrapped.Changes)
		}
	}
}

// checkHomes checks that no two nodes are an account's home node in the same epoch.
func (w *world) checkHomes(c *cluster, m *machine, n nodetest.Node) {
	for _, a := range filter(w.accounts, w.facts().enabled) {
		if home, ok := n.Router().HomeOf(jid.MustParse(w.jid(a))); ok && w.clusterOf(a) == c && home.Node == n.Identity().NodeID && home.Epoch != 0 {
			key := fmt.Sprintf("account %d in epoch %d", a.number, home.Epoch)
			if other := c.homes[key]; other != nil && other != m {
				w.violate("state.home", "both %s and %s are the home node of %s", other.Name, m.Name, key)
			} else if other == nil {
				w.rehomed = time.Now()
			}
			c.homes[key] = m
		}
	}
}
