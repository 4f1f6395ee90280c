package node

import (
	"context"

	"muster/edges/axl"
	callmanager "muster/feature/sync"
	"muster/feature/sync/state"
	"muster/internal/draft"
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
	return axl.NewFurther(m.Name, account(m), func() (string, error) { return p.Open(callmanager.SecretOf(m.Name)) })
}

func account(m state.Manager) axl.Account {
	return axl.Account{Servers: m.Servers, User: m.User, Certificate: m.Certificate}
}

// All implements callmanager.CallManager.
func (p phoneSystem) All() map[string]string {
	all := map[string]string{}
	p.each(func(name string, m *axl.Manager) { all[name] = m.Settings() })
	return all
}

// Check implements callmanager.CallManager.
func (p phoneSystem) Check(m state.Manager) error { return account(m).Check() }

var _ callmanager.CallManager = phoneSystem{}

// openCallManager makes the call manager that the settings describe.
func (n *Node) openCallManager() {
	for _, f := range n.o.Features {
		if s, ok := f.(*callmanager.Feature); ok {
			p := phoneSystem{vault: vault{n}}
			p.first = p.track("", p.saved(""))
			s.Use(p)
			n.sync = s
		}
	}
}

// synchronise follows the call manager while this node leads the control log. It begins before the services, which may wait for it.
func (n *Node) synchronise() {
	if n.sync != nil {
		n.sync.Run(n.ctx, func() bool { return n.group.IsLeader() && n.group.LeaderContact() == 0 })
	}
}

// SyncFacts implements monitor.Source.
func (s source) SyncFacts() monitor.SyncFacts {
	if s.n.sync == nil {
		return monitor.SyncFacts{}
	}
	return s.n.sync.SyncFacts()
}

// Examine implements callmanager.CallManager.
func (p phoneSystem) Examine(ctx context.Context) []callmanager.Step {
	steps := []callmanager.Step{}
	p.first = p.track("", axl.New(p.n.live.With(draft.Settings(ctx)), func() (string, error) { return draft.Secret(ctx, callmanager.SecretName, p.Open) }))
	p.each(func(_ string, m *axl.Manager) {
		for _, s := range m.Examine(ctx) {
			steps = append(steps, callmanager.Step{Server: s.Server, Step: s.Step, OK: s.OK, Milliseconds: s.Took.Milliseconds(), Result: s.Result})
		}
	})
	return steps
}

// Connect implements callmanager.CallManager.
func (p phoneSystem) Connect(ctx context.Context, name string, busy func(string)) (callmanager.Source, error) {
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
	return phoneSource{c}, nil
}

// phoneSource is a connection in the words of the synchronisation.
type phoneSource struct{ *axl.Client }

// About implements callmanager.Source.
func (s phoneSource) About() (server, release, schema string) {
	return s.Server, s.Release, s.Schema
}

// People implements callmanager.Source.
func (s phoneSource) People(ctx context.Context, fn func([]callmanager.Person) error) error {
	return s.Client.People(ctx, func(page []axl.Person) error {
		out := make([]callmanager.Person, len(page))
		for i, p := range page {
			out[i] = personOf(p)
		}
		return fn(out)
	})
}

func personOf(p axl.Person) callmanager.Person {
	return callmanager.Person{UUID: p.UUID, UserID: p.UserID, Name: p.Name, Email: p.Email, URI: p.URI, Profile: p.Profile, Enabled: p.Enabled, Home: p.Home, Active: p.Active}
}

// Person implements callmanager.Source.
func (s phoneSource) Person(ctx context.Context, uuid string) (callmanager.Person, bool, error) {
	p, ok, err := s.Client.Person(ctx, uuid)
	return personOf(p), ok, err
}

// Lines implements callmanager.Source.
func (s phoneSource) Lines(ctx context.Context, by string, ids []string, fn func([]callmanager.Line) error) error {
	return s.Client.Lines(ctx, by, ids, func(page []axl.Line) error { return fn(linesOf(page)) })
}

// LinesOf implements callmanager.Source.
func (s phoneSource) LinesOf(ctx context.Context, person string) ([]callmanager.Line, error) {
	all, err := s.Client.LinesOf(ctx, person)
	return linesOf(all), err
}

func linesOf(page []axl.Line) []callmanager.Line {
	out := make([]callmanager.Line, len(page))
	for i, l := range page {
		out[i] = callmanager.Line(l)
	}
	return out
}

// Position implements callmanager.Source.
func (s phoneSource) Position(ctx context.Context) (callmanager.Position, error) {
	at, err := s.Client.Position(ctx)
	return callmanager.Position(at), err
}

// Changes implements callmanager.Source.
func (s phoneSource) Changes(ctx context.Context, from callmanager.Position) (callmanager.Changes, error) {
	got, err := s.Client.Changes(ctx, axl.Position(from))
	return callmanager.Changes{People: got.People, Devices: got.Devices, Numbers: got.Numbers, Homes: got.Homes, Config: got.Config, Next: callmanager.Position(got.Next), More: got.More}, err
}
