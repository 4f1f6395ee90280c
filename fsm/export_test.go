package fsm

import "muster/log"

// SetKeyless makes the machine treat a kind as keyless, overriding the kind table.
func (m *Machine) SetKeyless(k log.Kind) { m.keyless[k] = true }

// Install makes the machine that of a release whose newest cluster version is v, as after a restart.
func (m *Machine) Install(v log.ClusterVersion) error {
	m.newest = v
	return m.Reload()
}
