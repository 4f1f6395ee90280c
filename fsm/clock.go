package fsm

import (
	"encoding/binary"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/log"
)

// MinJump is the shortest gap between two entries that counts as a jump. Probes keep a running cluster's gaps far shorter.
const MinJump = time.Hour

// minIdleJump replaces MinJump until a log's first probe: under earlier releases, it could be idle for days.
const minIdleJump = 7 * 24 * time.Hour

const maxJumps = 32 // older jumps are merged

// metaJumps is the key of the jumps, as pairs of Unix nanoseconds. It exists from the first probe or jump on.
// Earlier releases do not write it, so it has no digest and handlers cannot read it.
var metaJumps = []byte("!jumps")

// Clock is the replicated time of a log.
type Clock struct {
	Now   time.Time // the latest timestamp of any applied entry
	Jumps []Jump    // oldest first; callers must not modify them
}

// Jump is a gap in the replicated time: the cluster was stopped, or its clocks were set forward.
type Jump struct{ From, To time.Time }

// Capped returns the earlier of a node's clock and the replicated time, so that a timeout ends only when both have passed it.
func (c Clock) Capped(local time.Time) time.Time {
	if c.Now.Before(local) {
		return c.Now
	}
	return local
}

// Settled returns the replicated time without the jumps that the cluster has not outlasted by the grace period.
func (c Clock) Settled(grace time.Duration) time.Time {
	settled := c.Now
	for _, j := range c.Pending(grace) {
		settled = settled.Add(-j.To.Sub(j.From))
	}
	return settled
}

// Pending returns the jumps that Settled leaves out. One jump does not count toward the grace period of another.
func (c Clock) Pending(grace time.Duration) []Jump {
	var running time.Duration
	until := c.Now
	for i, j := range slices.Backward(c.Jumps) {
		if running += max(until.Sub(j.To), 0); running >= grace {
			return c.Jumps[i+1:]
		}
		until = j.From
	}
	return c.Jumps
}

// Clock implements Reader.
func (m *Machine) Clock() Clock {
	c := Clock{Now: time.Unix(0, m.now.Load()).UTC()} // before the jumps, which advanceClock stores first
	if jumps := m.jumps.Load(); jumps != nil {
		c.Jumps = *jumps
	}
	return c
}

// Clock implements Reader.
func (v *View) Clock() Clock {
	stored, _ := load(v.snap, metaJumps)
	return Clock{v.now, decodeJumps(stored)}
}

// Clock implements Reader. It has no jumps, because they may differ between nodes.
func (tx *Tx) Clock() Clock { return Clock{Now: tx.time} }

// SetClock sets the replicated time back to t if the entry is accepted, and forgets the jumps that end later. Only the
// handler that has removed all later timestamps from the tables may call it.
func (tx *Tx) SetClock(t time.Time) { tx.rewound = t }

// ForgetJumps empties Clock.Jumps if the entry is accepted.
func (tx *Tx) ForgetJumps() { tx.forgetsJumps = true }

// advanceClock raises the replicated time to an entry's, and records a jump.
func (m *Machine) advanceClock(e *log.Entry) {
	before, after := m.now.Load(), m.later(e.Time)
	jumps, least := m.jumps.Load(), MinJump
	if jumps == nil {
		least = minIdleJump
	}
	switch {
	case before != 0 && time.Duration(after-before) >= least:
		all := append(slices.Clone(m.Clock().Jumps), Jump{time.Unix(0, before).UTC(), time.Unix(0, after).UTC()})
		if len(all) > maxJumps {
			all[1].From = all[1].From.Add(-all[0].To.Sub(all[0].From))
			all = all[1:]
		}
		m.setJumps(all)
	case jumps == nil && e.IsProbe():
		m.setJumps(nil)
	}
	m.now.Store(after)
}

// changeClock carries out an accepted entry's calls of SetClock and ForgetJumps.
func (m *Machine) changeClock(tx *Tx) {
	rewinds := !tx.rewound.IsZero() && tx.rewound.Before(tx.time)
	if rewinds {
		m.now.Store(tx.rewound.UnixNano())
	}
	if jumps := m.jumps.Load(); jumps != nil && (rewinds || tx.forgetsJumps) {
		m.setJumps(slices.DeleteFunc(slices.Clone(*jumps), func(j Jump) bool { return tx.forgetsJumps || j.To.After(tx.rewound) }))
	}
}

func (m *Machine) setJumps(jumps []Jump) {
	m.jumps.Store(&jumps)
	m.jumpsChanged = true
}

func (m *Machine) loadJumps() error {
	stored, ok, err := m.store.Get(metaJumps)
	if err != nil {
		return fault.Wrap(err, fault.Internal, "fsm.open", string(metaJumps))
	}
	if m.jumpsChanged = false; ok {
		m.jumps.Store(new(decodeJumps(stored)))
	} else {
		m.jumps.Store(nil)
	}
	return nil
}

func encodeJumps(jumps []Jump) []byte {
	b := []byte{}
	for _, j := range jumps {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(j.From.UnixNano())), uint64(j.To.UnixNano()))
	}
	return b
}

func decodeJumps(b []byte) (jumps []Jump) {
	for ; len(b) >= 16; b = b[16:] {
		jumps = append(jumps, Jump{timeAt(b), timeAt(b[8:])})
	}
	return jumps
}

func timeAt(b []byte) time.Time { return time.Unix(0, int64(binary.BigEndian.Uint64(b))).UTC() }
