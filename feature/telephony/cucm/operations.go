package cucm

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm/cluster"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/internal/security/certs"
	"muster/log"
	"muster/router/secret"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](axlPassword, f.secretOwner),
		operation.New("sync.preflight", operation.HelpDesk, "Test the CUCM AXL connection and show each step's result and duration.", f.preflight),
		operation.New("sync.status", operation.Reader, "Show the progress and result of CUCM user synchronization.", f.status),
		operation.New("sync.config", operation.Reader, "Show the service profiles, LDAP hosts and presence redundancy groups read from CUCM.", f.showConfig),
		operation.New("sync.profile", operation.HelpDesk, "Show the CUCM service profile that applies to a user.", f.showProfile),
		operation.New("sync.now", operation.HelpDesk, "Start a full CUCM user synchronization.", f.now, operation.Changes),
		operation.New("sync.confirm", operation.Administrator, "Confirm the pending bulk disabling of users deprovisioned in CUCM. Their data is retained.", f.confirm, operation.Commits),
		operation.Assess(operation.New("sync.resolve", operation.Administrator, "Decide whether a user who was deleted and re-created in CUCM with the same user ID keeps the old account.", f.resolve, operation.Changes,
			operation.Destroys("This deletes the old account. After account.deleted_retention, its roster and messages are erased permanently.")), resolutionLoss),
		operation.Assess(operation.New("sync.forget", operation.Administrator, "List or delete users who have been deprovisioned in CUCM for a given number of days.", f.forget, operation.Changes,
			operation.Destroys("This deletes the deprovisioned users. After account.deleted_retention, their rosters and messages are erased permanently.")), forgetLoss),
		operation.New("sync.connect", operation.Administrator, "Add or change an additional CUCM cluster.", f.connect, operation.Changes),
		operation.New("sync.disconnect", operation.Administrator, "Remove an additional CUCM cluster. Its users are unchanged.", f.disconnect, operation.Changes),
	)
}

// noCallManager is what to do where there is none.
var noCallManager = textSyncOff.Text()

func (f *Feature) there() bool { return f.cm != nil && len(f.cm.All()) > 0 }

func (f *Feature) preflight(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	var steps []operation.Step
	if f.cm != nil {
		steps = f.cm.Examine(ctx)
	}
	if len(steps) == 0 {
		return &operation.TestReport{Text: noCallManager, Failed: true, Steps: []operation.Step{}}, nil
	}
	if _, err := f.checkDomain(f.r.Live().With(draft.Settings(ctx)).String(setDomain)); err != nil {
		steps = append(steps, operation.Step{Server: steps[0].Server, Step: "IM domain", Result: fault.Public(err)})
	}
	out := &operation.TestReport{Text: textSyncTestPassed.Text(), Steps: steps}
	for _, s := range out.Steps {
		if !s.OK {
			out.Failed = true
			out.Text = textSyncTestFailed.Text(s.Server, s.Step)
			break
		}
	}
	return out, nil
}

// Status is how the synchronisation is.
type Status struct {
	operation.Sentence
	State    string    `json:"state"`
	Server   string    `json:"server"`
	Release  string    `json:"release"`
	Node     string    `json:"node"`     // that synchronises
	Read     time.Time `json:"read"`     // when everybody was last read
	Last     time.Time `json:"last"`     // success
	Failed   time.Time `json:"failed"`   // when an attempt last failed
	Next     time.Time `json:"next"`     // time that it asks for changes
	People   int       `json:"people"`   // of the call manager
	Enabled  int       `json:"enabled"`  // of them, for IM and presence: users here
	Disabled int       `json:"disabled"` // users who were enabled there once
	Waiting  int       `json:"waiting"`  // users who are to be disabled, after a confirmation
	Problems []Problem `json:"problems"`

	CallManagers []Manager `json:"call_managers"` // each by itself
}

// IsFailing reports whether the synchronization fails.
func (s Status) IsFailing() bool { return s.State == StateFailing }

// Manager is how it is with one call manager.
type Manager struct {
	Name    string    `json:"name"` // "" for that of the settings
	State   string    `json:"state"`
	Server  string    `json:"server"`
	Release string    `json:"release"`
	People  int       `json:"people"`
	Enabled int       `json:"enabled"`
	Waiting int       `json:"waiting"`
	Last    time.Time `json:"last"`
	Text    string    `json:"text"`
}

// The states.
const (
	StateOff     = "no call manager"
	StateNobody  = "no node synchronises"
	StateFailing = "failing"
	StateWorking = "working"
	StateWaiting = "waiting for a confirmation"
	StateGood    = "up to date"
)

// Problem is somebody who is no user here, or will not be.
type Problem struct {
	User    string `json:"user"` // as the call manager writes it, or an address
	Problem string `json:"problem"`
}

// askTime is for the other nodes to say whether they synchronise.
const askTime = 3 * time.Second

// worker returns what the node that synchronises says of each call manager. This node is asked first: its router need not run for that.
func (f *Feature) worker(ctx context.Context) (all []progress, node uint32) {
	if all = f.all(); len(all) > 0 {
		return all, f.r.Node()
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for id, other := range f.r.CallNodes(ctx, askProgress, rpc.None{}) {
		if len(other) > 0 {
			return other, id
		}
	}
	return nil, 0
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	if !f.there() {
		return &Status{State: StateOff, Text: noCallManager, Problems: []Problem{}, CallManagers: []Manager{}}, nil
	}
	all, node := f.worker(ctx)
	var out *Status
	names := slices.Sorted(maps.Keys(f.cm.All()))
	managers := []Manager{}
	for _, name := range names {
		p := progress{Name: name}
		if i := slices.IndexFunc(all, func(p progress) bool { return p.Name == name }); i >= 0 {
			p = all[i]
		}
		one := f.statusOf(p)
		managers = append(managers, Manager{name, one.State, one.Server, one.Release, one.People, one.Enabled, one.Waiting, one.Last, one.Text})
		out = out.with(name, one)
	}
	if out.CallManagers = managers; len(names) > 1 && out.State == StateGood {
		out.Text = textSyncCurrentAll.Text(len(names))
	}
	if n, ok := cluster.NodeByID(f.r.State(), node); ok {
		out.Node = n.Name
	}
	return out, nil
}

// worse is the order in which the state of one call manager speaks for all.
var worse = []string{StateGood, StateWaiting, StateNobody, StateFailing, StateWorking}

// with adds what is said of another call manager.
func (s *Status) with(name string, o *Status) *Status {
	if s == nil {
		return o
	}
	if slices.Index(worse, o.State) > slices.Index(worse, s.State) {
		s.State, s.Text = o.State, name+": "+o.Text
	}
	earlier := func(a *time.Time, b time.Time) {
		if b.Before(*a) {
			*a = b
		}
	}
	earlier(&s.Read, o.Read)
	earlier(&s.Last, o.Last)
	earlier(&s.Next, o.Next)
	if o.Failed.After(s.Failed) {
		s.Failed = o.Failed
	}
	s.People, s.Enabled, s.Disabled, s.Waiting = s.People+o.People, s.Enabled+o.Enabled, s.Disabled+o.Disabled, s.Waiting+o.Waiting
	s.Problems = append(s.Problems, o.Problems...)
	return s
}

// statusOf tells how it is with one call manager.
func (f *Feature) statusOf(p progress) *Status {
	s, complete := state.GetStatus(f.r.State(), p.Name)
	out := &Status{State: StateGood, Text: textSyncCurrent.Text(), Server: p.Server, Release: s.Release, Read: p.Read, Last: p.Success, Failed: p.Failed, Next: p.Next,
		People: s.Read, Enabled: s.Enabled, Disabled: s.Disabled, Waiting: s.Losses, Problems: problems(s)}
	if p.Unread != "" {
		out.Problems = append(out.Problems, Problem{"", "lines and devices cannot be read and are unchanged: " + p.Unread})
	}
	if p.Homes != "" {
		out.Problems = append(out.Problems, Problem{"", p.Homes})
	}
	for _, text := range slices.Concat(p.Missing, p.Config) {
		out.Problems = append(out.Problems, Problem{"", text})
	}
	if p.DND != "" {
		out.Problems = append(out.Problems, Problem{"", "do not disturb is not written to CUCM: " + p.DND})
	}
	out.Problems = append(out.Problems, p.DNDRefused...)
	switch {
	case p.Doing != "" || p.Waits != "":
		out.State, out.Text = StateWorking, textSyncWorking.Text(p.text())
	case p.Error != "":
		out.State, out.Text = StateFailing, textSyncFailing.Text(p.Since.Local().Format("2006-01-02 15:04:05"), p.Error)
		if complete {
			out.Text = textSyncUnchanged.Text(out.Text)
		}
	case !p.Working:
		out.State, out.Text = StateNobody, textSyncNoLeader.Text()
	case !complete:
		out.State, out.Text = StateWorking, textSyncStarting.Text()
	case s.Losses > 0:
		out.State, out.Text = StateWaiting, textSyncPending.Text(plural.Count(s.Losses, "user is", "users are"))
	}
	return out
}

// called names a call manager within a sentence.
func called(name string) string {
	if name == "" {
		return "the default one"
	}
	return name
}

func problems(s state.Status) []Problem {
	out := []Problem{}
	for _, p := range s.Pairs {
		if p.UserSource != p.OtherSource {
			out = append(out, Problem{p.Other, "is enabled in two CUCM clusters, " + called(p.OtherSource) + " and " + called(p.UserSource) + ", whose user " + p.User + " holds the JID " + p.Address + ". Disable one of them for IM and Presence, or change a user ID"})
			continue
		}
		out = append(out, Problem{p.Other, "maps to the same JID as " + p.User + ", who keeps it: " + p.Address + ". Change one of the two user IDs in CUCM"})
	}
	if more := s.AllPairs - len(s.Pairs); more > 0 {
		out = append(out, Problem{"", fmt.Sprintf("and %d more pairs with the same JID", more)})
	}
	for _, r := range s.Refusals {
		out = append(out, Problem{r.UserID, r.Why})
	}
	if more := s.AllRefusals - len(s.Refusals); more > 0 {
		out = append(out, Problem{"", fmt.Sprintf("and %d more who cannot be imported", more)})
	}
	for _, address := range s.Lost {
		out = append(out, Problem{address, "will be disabled by muster cucm confirm"})
	}
	if more := s.Losses - len(s.Lost); more > 0 {
		out = append(out, Problem{"", fmt.Sprintf("and %d more who will be disabled", more)})
	}
	return out
}

// Done says what was done.
type Done struct {
	operation.Sentence
}

// wakeWorker has the node that synchronises do so at once; false if there is none.
func (f *Feature) wakeWorker(ctx context.Context, everything bool) bool {
	if f.wakeUp(rpc.Flag(everything)) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, woken := range f.r.CallNodes(ctx, askWake, rpc.Flag(everything)) {
		if woken {
			return true
		}
	}
	return false
}

// beginTime is for a node to begin after the settings were changed, or after there was an election.
const beginTime = 5 * time.Second

func (f *Feature) now(ctx context.Context, _ *operation.None) (*Done, error) {
	if !f.there() {
		return nil, fault.New(fault.NotFound, "sync.now", "", noCallManager)
	}
	for end := time.Now().Add(beginTime); !f.wakeWorker(ctx, true); {
		if ctx.Err() != nil || time.Now().After(end) {
			return nil, fault.New(fault.Unavailable, "sync.now", "", "no node is synchronizing with CUCM: try again when the cluster has a leader (muster status)")
		}
		time.Sleep(lookStep / 5)
	}
	return &Done{operation.Sentence{Text: textSyncStarted.Text()}}, nil
}

// confirmTime is for how long a confirmation holds.
const confirmTime = time.Hour

func (f *Feature) confirm(ctx context.Context, _ *operation.None) (*Done, error) {
	var entries []*log.Entry
	losses := 0
	if f.there() {
		for name := range f.cm.All() { // order: each by itself
			if s, _ := state.GetStatus(f.r.State(), name); s.Losses > 0 {
				entries = append(entries, state.ConfirmEntry(name, s.Losses, time.Now().Add(confirmTime)))
				losses += s.Losses
			}
		}
	}
	if losses == 0 {
		return nil, fault.New(fault.Conflict, "sync.confirm", "", "no deprovisioned users await confirmation")
	}
	ctx, cancel := context.WithTimeout(ctx, writeTime)
	defer cancel()
	if err := f.r.Propose(ctx, entries...); err != nil {
		return nil, err
	}
	f.wakeWorker(ctx, false) // else it notices at its next turn
	return &Done{operation.Sentence{Text: plural.Count(losses, "user is", "users are") + " being disabled. Their accounts and data are retained; delete them later with muster cucm forget."}}, nil
}

var axlPassword = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "cucm", Name: SecretName, About: "password of the CUCM application user for AXL"}},
	Field:   "password", FieldLabel: "AXL password", FieldHelp: "Password of the CUCM application user.",
	Instance: "callmanager", InstanceLabel: "CUCM cluster name", InstanceHelp: "Name of an additional CUCM cluster (default: the main CUCM cluster).",
	Set: secret.Action{Operation: "sync.password", Help: "Set the password of the CUCM application user for AXL.",
		Done: textSyncPasswordSet.Text()},
})

func (f *Feature) secretOwner(callManager string) secret.Owner {
	return secret.Owner{Router: f.r, Check: func(string) error {
		if f.cm == nil {
			return fault.New(fault.Unavailable, "sync.password", "", "this node cannot store secrets, because CUCM synchronization is not available on it")
		}
		if callManager != "" && !f.further(callManager) {
			return fault.New(fault.NotFound, "sync.password", callManager, "there is no additional CUCM cluster "+callManager+": add it with muster cucm connect")
		}
		return nil
	}}
}

func (f *Feature) further(name string) bool {
	return slices.ContainsFunc(state.Managers(f.r.State()), func(m state.Manager) bool { return m.Name == name })
}

// Further describes a call manager beside that of the settings.
type Further struct {
	Name        string `json:"name" label:"CUCM cluster name" arg:"" help:"Name for the CUCM cluster, such as berlin."`
	Servers     string `json:"servers" label:"CUCM servers" required:"" help:"CUCM servers, comma-separated, publisher first."`
	User        string `json:"user" label:"AXL username" required:"" help:"CUCM application user with the role Standard AXL API Access."`
	Certificate string `json:"certificate" label:"Tomcat or CA certificate" help:"CUCM Tomcat certificate or its CA certificate, in PEM format (default: tls.trusted_cas and the system's CAs)."`
}

func (f *Feature) connect(ctx context.Context, in *Further) (*Done, error) {
	m := state.Manager{Name: in.Name, Servers: in.Servers, User: in.User, Certificate: in.Certificate}
	if f.cm == nil {
		return nil, fault.New(fault.Unavailable, "sync.connect", in.Name, "CUCM synchronization is not available on this node")
	}
	if m.Certificate != "" {
		var err error
		if m.Certificate, err = certs.ReadTrust("the certificate", []byte(in.Certificate)); err != nil {
			return nil, fault.New(fault.NotAcceptable, "sync.connect", in.Name, fault.Public(err))
		}
	}
	if err := f.cm.Check(m); err != nil {
		return nil, fault.New(fault.NotAcceptable, "sync.connect", in.Name, err.Error())
	}
	if err := f.propose(ctx, state.ManagerEntry(m)); err != nil {
		return nil, err
	}
	return &Done{operation.Sentence{Text: textSyncConnected.Text(in.Name, in.Name)}}, nil
}

// Which names a further call manager.
type Which struct {
	Name string `json:"name" label:"CUCM cluster name" arg:"" help:"Name of the additional CUCM cluster."`
}

func (f *Feature) disconnect(ctx context.Context, in *Which) (*Done, error) {
	if err := f.propose(ctx, state.ManagerEntry(state.Manager{Name: in.Name}), cluster.SecretEntry(SecretOf(in.Name), nil)); err != nil {
		return nil, err
	}
	return &Done{operation.Sentence{Text: textSyncDisconnected.Text(in.Name)}}, nil
}
