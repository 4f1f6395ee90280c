package simulation

import (
	"slices"
	"strconv"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/network/heartbeat"
)

// disruption is what the simulation knows about present and past faults.
type disruption struct {
	impaired   bool          // a link, disk, clock or processor is faulty
	changed    time.Time     // when a fault last began or ended
	troubles   periods       // when the world was impaired, or had a node that was neither off nor ready
	diskFault  time.Time     // when a disk was last faulty
	shortage   time.Time     // when a machine was last short of CPU time
	rehomed    time.Time     // when a user was last seen to have a new home node
	wrongClock *machine      // the latest with a wrong clock
	clockFault time.Time     // when heal last corrected that clock
	smallSkew  time.Duration // twice the largest clock error within clockTolerance so far
	rebuilding *machine      // it has lost its logs since all nodes were last ready
}

func (d *disruption) calmFor(span time.Duration) bool {
	return !d.troubles.since(time.Now().Add(-span))
}

// calmAround reports whether no fault can have met a stanza that was sent between two times.
func (d *disruption) calmAround(from, until time.Time) bool {
	return !d.troubles.between(from.Add(-peerLag), until.Add(transitTime))
}

func (w *world) disturb() {
	w.changed = time.Now()
	w.noteTrouble()
}

func (w *world) noteTrouble() {
	w.troubles.note()
	w.postponeDeadlines()
}

// strike applies a momentary fault.
func (w *world) strike(nodes string, fault func(*machine)) bool {
	return w.each(nodes, func(m *machine) {
		w.disturb()
		fault(m)
	})
}

// impair applies a fault that lasts until heal.
func (w *world) impair(nodes string, fault func(*machine)) bool {
	return w.strike(nodes, func(m *machine) {
		w.impaired = true
		fault(m)
	})
}

// heal ends all faults, and starts the machines that the script has stopped.
func (w *world) heal([]string) bool {
	stopped := filter(w.machines(), func(m *machine) bool { return !m.enabled })
	if !w.impaired && len(stopped) == 0 {
		return false
	}
	w.repair()
	for _, m := range stopped {
		m.start()
	}
	return true
}

func (w *world) repair() {
	w.disturb()
	w.impaired = false
	if w.wrongClock != nil && w.wrongClock.clockIsWrong() {
		w.clockFault = time.Now()
	}
	w.Net.HealAll()
	w.setDelay(0, 0)
	for _, m := range w.machines() {
		m.SetDisk(nodetest.Disk{})
		m.setClock(0)
		m.setBusy(0)
	}
}

func (w *world) kill(args []string) bool { return w.strike(args[0], (*machine).kill) }

func (w *world) stop(args []string) bool { return w.strike(args[0], w.shutDown) }

// restartTime is how long a rolling restart waits for each node. Another fault may keep it from becoming ready.
const restartTime = 10 * time.Second

// restart stops and starts nodes gracefully, one after the other.
func (w *world) restart(args []string) bool {
	return w.each(args[0], func(m *machine) {
		w.shutDown(m)
		if !slices.Contains(w.machines(), m) { // it was removed meanwhile
			return
		}

		m.start()
		await(restartTime, func() bool {
			w.observe()
			return m.ready
		})
	})
}

func (w *world) start(args []string) bool {
	return slices.ContainsFunc(w.nodes(args[0]), func(m *machine) bool { return !m.enabled }) && w.strike(args[0], (*machine).start)
}

// powerOff takes the percentage of unsynchronized writes that survive.
func (w *world) powerOff(args []string) bool {
	keep, _ := strconv.Atoi(args[1])
	return w.each(args[0], func(m *machine) { w.unplug(m, keep) })
}

func (w *world) unplug(m *machine, keep int) {
	w.disturb()
	m.outages.note()
	m.crash = time.Now()
	m.powerOff(keep)
}

// isolate partitions a set of nodes from all other nodes. Clients still reach them.
func (w *world) isolate(args []string) bool {
	inside := w.nodes(args[0])
	return w.impair(args[0], func(m *machine) {
		for _, other := range w.machines() {
			if !slices.Contains(inside, other) {
				w.Net.Partition([]string{m.Address}, []string{other.Address})
			}
		}
	})
}

func (w *world) cut(args []string) bool {
	from, to := pick(w.nodes(args[0])), pick(w.nodes(args[1]))
	return to != nil && to != from && w.impair(args[0], func(*machine) {
		if w.Net.Cut(from.Address, to.Address); args[2] == "both" {
			w.Net.Cut(to.Address, from.Address)
		}
	})
}

// reset closes the TCP connections between two sets of nodes.
func (w *world) reset(args []string) bool {
	return w.strike(args[0], func(a *machine) {
		w.each(args[1], func(b *machine) { w.Net.ResetLink(a.Address, b.Address) })
	})
}

// delay adds latency, and as much jitter, to all links.
func (w *world) delay(args []string) bool {
	return w.impair("all", func(*machine) { w.setDelay(duration(args[0]), duration(args[0])) })
}

func (w *world) busy(args []string) bool {
	return w.impair(args[0], func(m *machine) { m.setBusy(duration(args[1])) })
}

func (m *machine) diskIsFaulty() bool { return m.Disk() != nodetest.Disk{} }

func (w *world) impairDisk(nodes string, fault func(*nodetest.Disk)) bool {
	return w.impair(nodes, func(m *machine) {
		disk := m.Disk()
		fault(&disk)
		m.SetDisk(disk)
	})
}

func (w *world) stall(args []string) bool {
	return w.impairDisk(args[0], func(d *nodetest.Disk) { d.Stalled = true })
}

func (w *world) slow(args []string) bool {
	return w.impairDisk(args[0], func(d *nodetest.Disk) { d.Latency = duration(args[1]) })
}

// fill takes the MiB that stay free.
func (w *world) fill(args []string) bool {
	return w.impairDisk(args[0], func(d *nodetest.Disk) { d.FreeMiB, _ = strconv.ParseUint(args[1], 10, 64) })
}

// clockMemory is how long the other nodes count the clock of a node that is silent (time.md), and some seconds.
const clockMemory = 65 * time.Second

// setClock makes one node's clock wrong. To the other nodes, no second one is wrong at the same time.
// A node that has not yet read a second clock trusts its own (time.md).
func (w *world) setClock(args []string) bool {
	m, last := pick(w.nodes(args[0])), w.wrongClock
	compared := filter(w.main.machines, func(m *machine) bool { return !m.joined.IsZero() && time.Since(m.joined) >= 2*heartbeat.Interval })
	if m == nil || len(compared) < 2 || last != nil && last != m && (last.clockIsWrong() || time.Since(w.clockFault) < clockMemory) {
		return false
	}
	return w.impair(args[0], func(m *machine) {
		w.wrongClock = m
		offset := duration(args[1])
		if m.setClock(offset); offset.Abs() <= clockTolerance {
			w.smallSkew = max(w.smallSkew, 2*offset.Abs())
		}
	})
}

// image takes a VM snapshot of every node.
func (w *world) image([]string) bool { return w.each("all", func(m *machine) { m.drive.takeImage() }) }

// revert rolls back one node of three or more. That loses nothing if it reaches the others when it starts (disaster-recovery.md).
func (w *world) revert(args []string) bool {
	w.awaitBackground()
	m := pick(w.nodes(args[0]))
	if m == nil || w.rebuilding != nil || len(w.main.machines) < 3 || w.impaired ||
		slices.ContainsFunc(w.main.machines, func(other *machine) bool { return other != m && !other.Running() }) || !m.revert() {
		return false
	}
	w.disturb()
	m.outages.note()
	w.rebuilding = m
	time.Sleep(time.Second)
	return true
}
