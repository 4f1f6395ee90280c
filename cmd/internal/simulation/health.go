package simulation

import (
	"fmt"
	"time"

	"muster/monitor"
)

const monitorPassword = "password of the monitor"

// How long a node may report that it is ready while no message commits there, after a fault began or ended.
const (
	probeInterval = time.Second
	readyLimit    = 5*time.Second + probeInterval + 3*time.Second // availability.md, and health.ready_delay
	diskLimit     = readyLimit + 10*time.Second                   // health.md: users fail over after ha.critical_service_delay
	shortageLimit = readyLimit + 32*time.Second                   // health.md: during a CPU shortage, failures are detected later
	shortageHold  = monitor.ShortageHold + 5*time.Second          // and for so long after it
)

// probe is a client that stays on one node.
type probe struct {
	name    string // tells it from other probes on the node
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
	if time.Since(w.shortage) < shortageHold+shortageLimit {
		limit = shortageLimit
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
			if p.problem = p.send(w, c, m); p.problem == nil {
				p.good = time.Now()
			} else {
				time.Sleep(probeInterval / 2)
			}
			p.running = false
		}()
	}
}

func (p *probe) send(w *world, c *cluster, m *machine) error {
	if p.device == nil {
		p.device = w.newDevice(nil, credentials{c.monitorName(), monitorPassword}, fmt.Sprint("probe-", p.name, m.Name))
	}
	d := p.device
	if d.stream == nil {
		d.forgetSession()
		if err := d.connect(m); err != nil {
			return err
		}
	}
	id := w.unique("probe")
	_, err := d.exchange(id, fmt.Sprintf("<message type='chat' id='%s' to='%s'><body>probe</body></message>", id, d.session.jid))
	return err
}

// resumeLimit is how soon after a storage pause chat resumes (health.md).
const resumeLimit = 5 * time.Second

// pause stalls disks in a healthy cluster, and checks that a message commits soon after they return.
func (w *world) pause(args []string) bool {
	if !w.settle() || !w.stall(args[:1]) {
		return false
	}
	w.wait(args[1:])
	w.repair()
	ended, committed := time.Now(), false
	for _, m := range filter(w.main.machines, func(m *machine) bool { return !m.Witness }) {
		go func() {
			p := &probe{name: w.unique("resumed-")}
			await(resumeLimit, func() bool { // a node that refuses the login or the message gets a new client
				if committed = committed || p.send(w, w.main, m) == nil; p.device.stream != nil {
					p.device.stream.write("</stream:stream>")
					p.device.forgetSession()
				}
				return committed
			})
		}()
	}
	if !await(resumeLimit, func() bool { return committed }) {
		w.violate("health.resume", "no node has committed a message in the %v since the storage pause ended", time.Since(ended))
	}
	return true
}
