package goldentest

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// The test users that Control creates before it runs a feature's test steps.
var (
	Alice = jid.MustParse("alice@example.com")
	Bob   = jid.MustParse("bob@example.com")
)

// Control tests a package's control log entries against their golden files (the encodings checked into
// testdata/golden). It applies the given steps in order. There must be a step built with Record for each entry type
// that the package owns. The cluster version starts at 2 and is raised when an entry type requires it.
//
// After every step, Control runs two checks on copies of the state. Deleting the test user Alice must remove all rows
// that contain her JID. Renaming her must move those rows.
func Control(t *testing.T, modules []fsm.Module, script ...Step) {
	t.Helper()
	ControlWith(t, nil, modules, script...)
}

// ControlWith is Control for modules that build on others, whose entry kinds the script need not cover.
func ControlWith(t *testing.T, others, modules []fsm.Module, script ...Step) {
	t.Helper()
	CheckComplete(t, script, ownedBy(modules))
	modules = slices.Concat(others, modules)
	hooks := user.HooksOf(modules...)
	all := append([]fsm.Module{cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(hooks)}, modules...)
	r := fsmtest.New(t, all...)
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: 2, Node: node}), config.AddDomainEntry(Alice.Domain),
		user.CreateEntry(user.User{Name: Alice.String(), IM: true, Presence: true}), user.CreateEntry(user.User{Name: Bob.String(), IM: true}))
	named := false
	for _, s := range script {
		kind, _ := s.Entry.Kind.Info()
		raise(r, kind.Since)
		Replay(r, s)
		named = named || slices.ContainsFunc(modules, func(m fsm.Module) bool { return NamesAlice(r, m) })
		for _, check := range []func(*fsmtest.Rig){CheckDeletion, CheckRename} {
			fork := fsmtest.Over(t, r.Store.Copy(), all...)
			raise(fork, log.NewestVersion)
			check(fork)
		}
	}
	if len(hooks.Delete) > 0 && !named {
		t.Errorf("the golden script stores nothing about %s, so UserDeleted is not tested", Alice)
	}
}

// Version returns a test step that raises the cluster version to v. Use it when an entry type exists in older versions,
// but the test needs the way that its handler behaves from version v on.
func Version(v log.ClusterVersion) Step { return Setup(cluster.VersionEntry(v)) }

func raise(r *fsmtest.Rig, to log.ClusterVersion) {
	if !cluster.AtLeast(r.M, to) {
		r.Must(cluster.VersionEntry(to))
	}
}

// Message runs the golden-file test for a package with state in the message log. The script must have a Record step for
// each entry kind that the package owns.
func Message(t *testing.T, modules []fsm.Module, script ...Step) {
	t.Helper()
	MessageWith(t, nil, modules, script...)
}

// MessageWith is Message for modules that build on others, whose entry kinds the script need not cover.
func MessageWith(t *testing.T, others, modules []fsm.Module, script ...Step) {
	t.Helper()
	CheckComplete(t, script, ownedBy(modules))
	Replay(fsmtest.NewMessage(t, slices.Concat(others, modules, []fsm.Module{cluster.MessageModule()})...), script...)
}

// ownedBy returns a filter for the entry types that a test of the given modules must cover. If the modules handle one
// of a package's entry types, the filter matches all of that package's types in the same Raft log. The test thus
// notices when the caller forgets to pass one of the package's modules.
func ownedBy(modules []fsm.Module) func(log.KindInfo) bool {
	return func(k log.KindInfo) bool {
		for _, other := range log.Kinds() {
			if other.Owner == k.Owner && other.Log == k.Log && slices.ContainsFunc(modules, func(m fsm.Module) bool { return m.Handlers[other.Kind] != nil }) {
				return true
			}
		}
		return false
	}
}

// rowsNaming returns, for each table that has one of some ends or no personal data, the number of rows with a JID.
func rowsNaming(r *fsmtest.Rig, name string, ends ...fsm.End) map[string]int {
	rows := map[string]int{}
	for _, t := range r.M.Tables() {
		if end := t.Personal().Ends; end != "" && !slices.Contains(ends, end) {
			continue
		}
		for key, value := range t.Bytes().All(r.M) {
			if bytes.Contains(key, []byte(name)) || bytes.Contains(value, []byte(name)) {
				rows[t.Name()]++
			}
		}
	}
	return rows
}

// ownRows is rowsNaming for the tables whose rows follow an account.
func ownRows(r *fsmtest.Rig, name string) map[string]int {
	return rowsNaming(r, name, fsm.WithAccount, fsm.WithPurge)
}

// NamesAlice reports whether any row in the module's tables contains the JID of the test user Alice.
func NamesAlice(r *fsmtest.Rig, m fsm.Module) bool {
	rows := ownRows(r, Alice.String())
	return slices.ContainsFunc(m.Tables, func(t fsm.AnyTable) bool { return rows[t.Name()] > 0 })
}

// CheckDeletion deletes the test user Alice and fails the test for each table that still contains her JID.
func CheckDeletion(r *fsmtest.Rig) {
	r.TB.Helper()
	r.Must(user.CreateEntry(user.User{Name: "zoe@" + Alice.Domain, IM: true, Admin: true})) // add an administrator, because Alice cannot be deleted if she is the last one
	r.Must(user.EraseEntry(Alice.String()))
	Settle(r)
	for table := range ownRows(r, Alice.String()) {
		r.TB.Errorf("%s still names %s after her deletion, against its declaration", table, Alice)
	}
	r.Verify()
}

// Settle reports all pending renames and purges of messages as done.
func Settle(r *fsmtest.Rig) {
	r.TB.Helper()
	for pending := user.PendingRenames(r.M); len(pending) > 0; pending = user.PendingRenames(r.M) {
		r.Must(user.RenamedEntry(pending[0]))
	}
	for _, t := range user.Tombstones(r.M, math.MaxInt) {
		r.Must(user.PurgedEntry(t))
	}
}
