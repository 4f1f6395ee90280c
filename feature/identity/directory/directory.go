// Package directory integrates the LDAP directory: it provides the administrative operations for LDAP authentication,
// synchronizes accounts and their status, and synchronizes LDAP groups. Package node provides the
// LDAP client, which the c2s edge also uses.
//
// Invariants: the search account's password is encrypted before it is written to the log, and appears in no response.
//
// Scenario tests are in feature/identity/directory/testdata and cmd/internal/scenarios/directory_test.go.
package directory

import (
	"context"
	"strings"
	"sync/atomic"

	"muster/feature/identity/directory/state"
	"muster/feature/identity/groups"
	"muster/feature/identity/peers"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/directoryapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
	"muster/router/secret"
)

// SecretName is where the sealed password stands among the cluster's secrets.
const SecretName = "ldap.bind"

// Client is the directory as the node knows it.
type Client interface {
	// Examine goes the way of a log-in, as far as user (the zero address: nobody) and password allow.
	Examine(ctx context.Context, user jid.JID, password string) []operation.Step
	// GroupsWanted returns what decides which groups are read, as a text that changes with it; "" for none.
	GroupsWanted() string
	// ReadGroups returns these groups with their people in IM domains, as far as they changed or all anew; tell hears how many people and groups were read.
	ReadGroups(ctx context.Context, domains []string, anew bool, tell func(people, groups int)) ([]person.Group, error)
}

// Connections is the pool of LDAP connections.
type Connections interface {
	// Reconnect makes the next search bind again, and thus use rights that were just granted.
	Reconnect()
}

// Feature has the operations.
type Feature struct {
	router     *router.Router
	mesh       peers.Mesh
	userGroups *groups.Feature
	dependents Dependents
	client     Client
	explorer   Explorer
	reading    reading
	accounts   AccountReader
	lister     AccountLister
	polling    polling
	users      UserReader
	syncing    syncing
	confirmed  confirmations

	registering chan struct{} // see maxRegistering

	preparing preparation
	newcomers atomic.Bool // there are accounts that the last reading did not know
	reused    atomic.Bool // one of them has a JID that the client's cache may attribute to an earlier holder

	connections Connections
	withheldIDs atomic.Pointer[bool] // see idsWithheld
}

var (
	_ health.Reporter = (*Feature)(nil)
	_ metric.Source   = (*Feature)(nil)
)

// Dependents are the parts of other features that decide what is read from LDAP.
type Dependents struct {
	Walls     []fsm.AnyTable            // a change may alter which members of groups are stored
	PushUsers func(fsm.Reader) []string // returns the users who receive messages without a session
}

// New returns the feature.
func New(mesh peers.Mesh, userGroups *groups.Feature, dependents Dependents) *Feature {
	return &Feature{mesh: mesh, userGroups: userGroups, dependents: dependents, reading: reading{wake: jobs.NewSignal()},
		preparing: preparation{turn: make(chan struct{}, 1)}, confirmed: confirmations{slots: make(chan struct{}, maxConfirming)},
		registering: make(chan struct{}, maxRegistering)}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.client, f.accounts = router.Part[Client](reg.Env()), router.Part[AccountReader](reg.Env())
	f.users, f.router = router.Part[UserReader](reg.Env()), reg.Router()
	f.lister = router.Part[AccountLister](reg.Env())
	f.explorer = router.Part[Explorer](reg.Env())
	f.connections = router.Part[Connections](reg.Env())
	methodAccounts.Handle(f.mesh, f.serveAccounts)
	reg.OnCallNode(callUserSync, f.answerUserSync)
	reg.Schedule(f.groupsJob())
	reg.Schedule(f.accountsJob())
	reg.Schedule(f.detailsJob())
	reg.OnCallNode(callSessions, f.unavailableUsers)
	reg.OnCallNode(callUnknown, f.answerUnknown)
	reg.OnCallNode(callIDsWithheld, f.answerIDsWithheld)
	reg.OnCallNode(askReading, f.answerReading)
	reg.Watch(user.Table, f.accountChanged)
	for _, t := range append([]fsm.AnyTable{cluster.InfoTable}, f.dependents.Walls...) { // they decide which members are stored
		reg.Watch(t, f.readSoon)
	}
	reg.Watch(user.Table, func(c fsm.Change) {
		if c.After == nil {
			f.confirmed.byUser.Delete(user.Table.KeyOf(c))
		}
	})
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](bindPassword, f.secretOwner),
		directoryapi.OpConnect.Handle(f.connect),
		directoryapi.OpRule.Handle(f.rule),
		operation.New("directory.test", operation.HelpDesk, "Test LDAP authentication and show each step's result and duration.", f.test),
		operation.New("directory.groups", operation.HelpDesk, "List the synchronized LDAP groups and their synchronization status.", f.groups),
		operation.New("directory.sync", operation.Administrator, "Synchronize LDAP groups now. For users, run muster ldap sync-users.", f.sync, operation.Changes),
		operation.New("directory.preview", operation.Administrator, "Show what LDAP user synchronization would change, without changing anything.", f.preview),
		operation.New("directory.sync-users", operation.Administrator, "Synchronize users from LDAP now.", f.syncUsersNow, operation.Changes),
		operation.New("directory.users", operation.HelpDesk, "Show the progress or last result of LDAP user synchronization.", f.userStatus),
		operation.New("directory.suspended", operation.HelpDesk, "List users who are suspended because their LDAP entry is disabled, missing or replaced.", f.listSuspended),
		operation.New("directory.poll", operation.Administrator, "Poll LDAP for disabled accounts and changed passwords now.", f.pollNow, operation.Changes),
		operation.New("directory.accept", operation.Administrator, "Reactivate a user whose LDAP entry was deleted and re-created, or whose account state is unreadable. The account keeps its data and role.", f.accept, operation.Commits),
	)
}

// Query says how far to go.
type Query struct {
	User     string `json:"user" label:"User" arg:"" optional:"" account:"" also:"new" help:"User name to look up, or a JID if the cluster has several domains."`
	Password string `json:"password" label:"Password" secret:"" help:"Also test a bind with the user's password."`
}

// Audited implements operation.Auditable: trying a password bypasses the lockout.
func (q *Query) Audited() bool { return q.Password != "" }

func (f *Feature) test(ctx context.Context, q *Query) (*operation.TestReport, error) {
	who, err := f.person(q.User)
	if err != nil {
		return nil, err
	}
	if f.client == nil {
		return nil, errNoLDAP
	}
	out := &operation.TestReport{Steps: f.client.Examine(ctx, who, q.Password)}
	works := map[string]bool{}
	restricted := false
	for _, s := range out.Steps {
		if s.Step == person.AccessStep {
			restricted = true
			continue
		}
		works[s.Server] = s.OK // the last step decides
	}
	good := 0
	for _, ok := range works { // order: counted
		if ok {
			good++
		}
	}
	out.Failed = good == 0 || good < len(works)
	switch {
	case len(works) == 0:
		out.Text = textDirectoryOff.Text()
	case good == len(works) && restricted:
		out.Text = textUnknownTested.Text()
	case good == len(works):
		out.Text = textDirectoryTestPassed.Text()
	case good == 0:
		out.Text = textDirectoryTestFailed.Text()
	default:
		out.Text = textDirectoryTestPartial.Text()
	}
	return out, nil
}

// person reads whom to look for; the zero address for nobody.
func (f *Feature) person(name string) (jid.JID, error) {
	if name == "" {
		return jid.JID{}, nil
	}
	if !strings.Contains(name, "@") {
		domains := config.Domains(f.router.State())
		if len(domains) != 1 {
			return jid.JID{}, fault.New(fault.BadRequest, "directory.test", name, "the cluster does not have exactly one domain: use the form name@domain")
		}
		name += "@" + domains[0]
	}
	who, err := jid.Parse(name)
	if err != nil || who.Local == "" || !who.IsBare() {
		return who, fault.New(fault.BadRequest, "directory.test", name, jid.ExplainUser(name))
	}
	return who, nil
}

// Done says what was done.
type Done struct {
	operation.Sentence
}

var bindPassword = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "ldap", Name: SecretName, About: "bind password of the LDAP search account"}},
	Field:   "password", FieldLabel: "Bind password", FieldHelp: "Password of the LDAP search account.",
	Set: secret.Action{Operation: "directory.password", Help: "Set the bind password of the LDAP search account.",
		Done: textDirectoryPasswordSet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner { return secret.Owner{Router: f.router} }
