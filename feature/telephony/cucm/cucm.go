// Package cucm synchronizes users from Cisco Unified CM (CUCM) and polls for changes. It runs on the control log's
// leader. Package node provides the CUCM client.
//
// Every CUCM user who is enabled for IM and Presence gets an account. A deprovisioned user is disabled, and the
// account's data is retained. The synchronizing node holds all CUCM users in memory, so it evaluates each change
// against the complete set.
//
// Invariants: nothing changes while CUCM cannot be read; a run that finds no changes writes nothing; bulk disabling of
// users requires confirmation.
//
// Scenario tests are in cmd/internal/scenarios/sip_lines_test.go.
package cucm

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/feature/identity/groups"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/model/cucm"
	"muster/internal/operation"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/monitor"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

var (
	setInterval = config.Duration("cucm.interval", 45*time.Second, 5*time.Second, 24*time.Hour, config.Cluster,
		"Interval at which CUCM is polled for changes.")
	setDomain = config.String("cucm.domain", "", nil, config.Cluster,
		"Default domain: the IM domain of CUCM users when im.address_scheme is user-id. Empty: the cluster's only domain.").Domains()
)

// SecretName is where the sealed password stands among the cluster's secrets.
const SecretName = "callmanager.password"

// SecretOf is the name of the password of a further call manager; that of the settings has no name.
func SecretOf(callManager string) string {
	if callManager == "" {
		return SecretName
	}
	return SecretName + "." + callManager
}

// The records of the call manager.
type (
	// Person is an end user.
	Person = cucm.Person
	// Line is a line or a device of an end user.
	Line = cucm.Line
	// Position is a place in the change queue.
	Position = cucm.Position
)

// Source is a connection to the call manager.
type Source interface {
	About() (server, release, schema string)
	Count(ctx context.Context) int // of people, about; 0: unknown
	People(ctx context.Context, fn func([]Person) error) error
	Person(ctx context.Context, uuid string) (Person, bool, error)
	// Lines calls fn with lines and devices of people: all, or those by some UUIDs. Fault NotAcceptable: it does not answer such queries.
	Lines(ctx context.Context, by string, ids []string, fn func([]Line) error) error
	LinesOf(ctx context.Context, person string) ([]Line, error)
	Missing() []string                                                                 // the columns and tables that Lines had to do without
	Servers(ctx context.Context) ([]string, error)                                     // for IM and presence
	Assigned(ctx context.Context, userid string, fn func(userid, server string)) error // "": everybody's
	Assign(ctx context.Context, userid, server string) error
	// Profiles returns the service profiles, except those that it passes to refused.
	Profiles(ctx context.Context, refused func(uuid, name string, err error)) ([]cucm.Profile, error)
	SearchBases(ctx context.Context) (map[string][]string, error) // by the profile's UUID
	LDAP(ctx context.Context) (cucm.LDAP, error)
	Groups(ctx context.Context) ([]cucm.Group, error)
	UserGroups(ctx context.Context, names []string) ([]cucm.UserGroup, error)
	SetDND(ctx context.Context, uuid string, on bool) error // fault NotAcceptable: refused for this user
	Position(ctx context.Context) (Position, error)
	Changes(ctx context.Context, from Position) (cucm.Changes, error) // fault Gone: everybody has to be read again
	Close()
}

// CallManager is the call manager that the settings describe, and the further ones.
type CallManager interface {
	All() map[string]string // by name a text that changes with the settings; "" names that of the settings
	Connect(ctx context.Context, name string, busy func(why string)) (Source, error)
	Polling(name string) (stop func()) // declares that this node is expected to reach it regularly
	Examine(ctx context.Context) []operation.Step
	Resume(name string)          // ends a suspension after rejected credentials
	Check(m state.Manager) error // what is wrong with a further one
}

// Feature synchronises.
type Feature struct {
	r  *router.Router
	cm CallManager

	userGroups *groups.Feature
	ldap       LDAP     // may be nil
	presence   Presence // nil: do not disturb is not written back

	mu      sync.Mutex
	running map[string]*follower // by call manager, while this node synchronises

	deciding sync.Mutex              // guards the people of followers, who decide one after the other
	claims   atomic.Pointer[[]claim] // of the last plan
}

// follower synchronises with one call manager.
type follower struct {
	*Feature
	name string
	book *book // nil: not read yet; guarded by deciding

	unfinished bool // the last plan has renames that wait, so the next poll plans again
	config     configReader
	dnd        dndQueue

	mu         sync.Mutex
	progress   progress
	everything bool // somebody wants everybody to be read again
	wake       chan struct{}
}

var _ health.Reporter = (*Feature)(nil)

// New returns the feature.
func New(userGroups *groups.Feature) *Feature {
	return &Feature{userGroups: userGroups, running: map[string]*follower{}}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.OnCallNode(askProgress, func(rpc.None) progressList { return f.all() })
	f.watchDND(reg)
	reg.OnCallNode(askReused, f.pendingClaims)
	reg.OnCallNode(askWake, f.wakeUp)
	if f.cm = router.Part[CallManager](reg.Env()); f.cm != nil {
		reg.Schedule(router.Job{Name: "sync", Where: jobs.ControlLeader, Run: f.run, OwnAlarm: true})
		reg.Schedule(router.Job{Name: "sync-groups", Where: jobs.ControlLeader, Every: configEvery, Delayed: true, Step: f.retireUserGroups})
	}
	return nil
}

// lookStep is how often a node looks what it is to synchronise with.
const lookStep = 2 * pause.Grid

// run synchronises with each call manager until ctx ends.
func (f *Feature) run(ctx context.Context) {
	with, ends := map[string]string{}, map[string]func(){}
	defer func() {
		for _, end := range ends { // order: each by itself
			end()
		}
	}()
	for ok := true; ok; ok = pause.UntilTick(ctx, lookStep) == nil {
		now := map[string]string{}
		for name, settings := range f.cm.All() { // order: each by itself
			now[name] = settings + "\x00" + f.r.Live().String(setDomain)
		}
		for name, end := range ends { // order: each by itself
			if now[name] != with[name] {
				end()
				delete(ends, name)
			}
		}
		for name := range now { // order: each by itself
			if ends[name] == nil {
				ends[name] = f.begin(ctx, name)
			}
		}
		if with = now; len(now) == 0 {
			f.reportJob(ctx)
		}
	}
}

// reportJob reports the outcome of a poll: the job fails while any call manager does.
func (f *Feature) reportJob(ctx context.Context) {
	var err error
	for _, p := range f.all() {
		if p.Error != "" {
			err = fault.New(fault.Code(p.Code), "sync.run", p.Name, p.Error)
		}
	}
	jobs.Report(ctx, err)
}

// begin synchronises with a call manager in the background, until end is called.
func (f *Feature) begin(ctx context.Context, name string) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	one := &follower{Feature: f, name: name, wake: make(chan struct{}, 1), progress: progress{Name: name, Working: true}}
	f.mu.Lock()
	f.running[name] = one
	f.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer f.cm.Polling(name)()
		var writer sync.WaitGroup
		writer.Go(func() { one.writeDND(ctx) })
		one.follow(ctx)
		writer.Wait()
	}()
	return func() {
		cancel()
		<-done
		f.mu.Lock()
		delete(f.running, name)
		f.mu.Unlock()
	}
}

// SyncFacts is what the data monitor wants to know: services of a new cluster wait for the first complete synchronisation.
func (f *Feature) SyncFacts() monitor.SyncFacts {
	if !f.there() {
		return monitor.SyncFacts{}
	}
	out := monitor.SyncFacts{Configured: true}
	for name := range f.cm.All() { // order: any
		_, done := state.GetStatus(f.r.State(), name)
		out.Done = out.Done || done
	}
	for _, p := range f.all() {
		if out.Problem = p.text(); out.Problem != "" {
			break
		}
	}
	return out
}
