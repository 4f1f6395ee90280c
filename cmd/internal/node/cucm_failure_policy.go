package node

import (
	"time"

	"muster/edges/axl"
	"muster/feature/identity/cucm/state"
	"muster/feature/telephony/cucm"
	"muster/internal/outside"
)

// saved returns a CUCM cluster as it is configured now; nil if it was disconnected.
func (p phoneSystem) saved(name string) *axl.Manager {
	if name == "" {
		return axl.New(p.n.live, func() (string, error) { return p.Open(cucm.SecretName) })
	}
	for _, m := range state.Managers(p.n.machine) {
		if m.Name == name {
			return p.further(m)
		}
	}
	return nil
}

// track puts a CUCM cluster under the node's failure policy.
func (p phoneSystem) track(name string, m *axl.Manager) *axl.Manager {
	return m.Track(p.n.outside, name, func() (c outside.Config) {
		if now := p.saved(name); now != nil {
			c = now.Config()
			c.MaxAge = max(5*time.Minute, 3*cucm.Interval(p.n.live))
		}
		return c
	})
}

// Polling implements cucm.CallManager.
func (p phoneSystem) Polling(name string) (stop func()) {
	if m := p.saved(name); m != nil {
		return p.track(name, m).Polling()
	}
	return func() {}
}

// Resume implements cucm.CallManager.
func (p phoneSystem) Resume(name string) {
	if m := p.saved(name); m != nil {
		p.track(name, m).Resume()
	}
}
