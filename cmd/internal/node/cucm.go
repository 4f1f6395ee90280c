package node

import (
	"context"

	"muster/edges/axl"
	"muster/feature/clients/jabber"
	"muster/feature/identity/cucm/state"
	"muster/feature/telephony/cucm"
	"muster/internal/draft"
	"muster/internal/operation"
	"muster/monitor"
)

// phoneSystem is the company's call managers, as the synchronisation needs them.
type phoneSystem struct {
	first *axl.Manager // that of the settings
	vault
}

// each calls fn with all call managers that there are, the one of the settings first.
func (p phoneSystem) each(fn func(name string, m *axl.Manager)) {
	if p.first.Settings() != "" {
		fn("", p.first)
	}
	for _, m := range state.Managers(p.n.machine) {
		fn(m.Name, p.track(m.Name, p.further(m)))
	}
}

func (p phoneSystem) further(m state.Manager) *axl.Manager {
	m.Certificate = p.n.live.OrTrustStore(m.Certificate)
	return axl.NewFurther(m.Name, account(m), func() (string, error) { return p.Open(cucm.SecretOf(m.Name)) })
}

func account(m state.Manager) axl.Account {
	return axl.Account{Servers: m.Servers, User: m.User, Certificate: m.Certificate}
}

// All implements cucm.CallManager.
func (p phoneSystem) All() map[string]string {
	all := map[string]string{}
	p.each(func(name string, m *axl.Manager) { all[name] = m.Settings() })
	return all
}

// Check implements cucm.CallManager.
func (p phoneSystem) Check(m state.Manager) error { return account(m).Check() }

var _ cucm.CallManager = phoneSystem{}

// newPhoneSystem returns the call managers that the settings describe.
func (n *Node) newPhoneSystem() phoneSystem {
	p := phoneSystem{vault: vault{n}}
	p.first = p.track("", p.saved(""))
	return p
}

// SyncFacts implements monitor.Source.
func (s source) SyncFacts() monitor.SyncFacts {
	if f := part[interface{ SyncFacts() monitor.SyncFacts }](s.n); f != nil {
		return f.SyncFacts()
	}
	return monitor.SyncFacts{}
}

// Examine implements cucm.CallManager.
func (p phoneSystem) Examine(ctx context.Context) []operation.Step {
	steps := []operation.Step{}
	live := p.n.live.With(draft.Settings(ctx))
	p.first = p.track("", axl.New(live, func() (string, error) { return draft.Secret(ctx, cucm.SecretName, p.Open) }))
	p.each(func(_ string, m *axl.Manager) {
		steps = append(steps, m.Examine(ctx)...)
		if jabber.AcceptsTokens(live) {
			steps = append(steps, m.ExamineUDS(ctx)...)
		}
	})
	return steps
}

// Connect implements cucm.CallManager.
func (p phoneSystem) Connect(ctx context.Context, name string, busy func(string)) (cucm.Source, error) {
	manager := p.first
	p.each(func(its string, m *axl.Manager) {
		if its == name {
			manager = m
		}
	})
	c, err := manager.Connect(ctx, busy)
	if err != nil {
		return nil, err // not a connection to nobody
	}
	return c, nil
}
