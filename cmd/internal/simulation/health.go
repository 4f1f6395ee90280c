package simulation

import (
	"fmt"
	"time"
)

const monitorPassword = "password of the monitor"

// How long a node may report that it is ready while no message commits there, after a fault began or ended.
const (
	probeInterval = time.Second
	readyLimit    = 5*time.Second + probeInterval + 3*time.Second // availability.md, and health.ready_delay
	diskLimit     = readyLimit + 10*time.Second                   // health.md: users fail over after ha.critical_service_delay
)

// probe is a client that stays on one node.
type probe struct {
	device  *device
	running bool
	good    time.Time // when the node was last not ready, or committed a message
	problem error
}

// checkReadiness checks that a ready node commits messages. It rests while there are no faults, so that logs can be idle.
func (w *world) checkReadiness(c *cluster, m *machine) {
	p, limit := &m.probe, readyLimit
	if time.Since(w.diskFault) < diskLimit {
		limit = diskLimit
	}
	resting := w.calmFor(2*probeInterval) && p.problem == nil && !p.running
	switch {
	case !m.ready || m.Witness || len(w.result.Played.Steps) == 0 || resting:
		p.good = time.Now()
	case time.Since(p.good) > limit && time.Since(w.changed) > limit:
		w.violate("health.ready", "%s has been ready for %v, but no message has committed there: %v", m.Name, time.Since(p.good), p.problem)
		p.good = time.Now()
	case !p.running && time.Since(p.good) >= probeInterval:
		p.running = true
		go func() {
			w.count("health probes")
			if p.problem = w.sendProbe(c, m); p.problem == nil {
				p.good = time.Now()
			} else {
				time.Sleep(probeInterval / 2)
			}
			p.running = false
		}()
	}
}

func (w *world) sendProbe(c *cluster, m *machine) error {
	p := &m.probe
	if p.device == nil {
		p.device = w.newDevice(nil, credentials{c.monitorName(), monitorPassword}, fmt.Sprint("probe-", m.Name))
	}
	d := p.device
	if d.stream == nil {
		d.forgetSession()
		if err := d.connect(m); err != nil {
			return err
		}
	}
	id := w.unique("probe")
	_, err := d.exchange(id, fmt.Sprintf("<message type='chat' id='%s' to='%s'><body>probe</body></message>", id, d.jid()))
	return err
}
