package goldentest

import (
	"slices"
	"strings"
	"testing"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// The users that exist when a feature's script starts.
var (
	Alice = jid.MustParse("alice@example.com")
	Bob   = jid.MustParse("bob@example.com")
)

// Control checks a state package of the control log. The script must record each of the package's
// kinds. The cluster version starts at 2 and is raised when a kind requires it.
// After every step, deleting Alice must delete all rows that name her, and renaming her must move them.
func Control(t *testing.T, modules []fsm.Module, script ...Step) {
	t.Helper()
	CheckComplete(t, script, ownedBy(modules))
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

// Version is the step that raises the control log's cluster version, for an older kind that needs a newer handler.
func Version(v log.ClusterVersion) Step { return Setup(cluster.VersionEntry(v)) }

func raise(r *fsmtest.Rig, to log.ClusterVersion) {
	if info, _ := cluster.Get(r.M); info.Version < to {
		r.Must(cluster.VersionEntry(to))
	}
}

// Message checks a state package of the message log. The script must record each of the package's kinds.
func Message(t *testing.T, modules []fsm.Module, script ...Step) {
	t.Helper()
	CheckComplete(t, script, ownedBy(modules))
	Replay(fsmtest.NewMessage(t, append(slices.Clone(modules), cluster.MessageModule())...), script...)
}

// ownedBy selects the kinds of the modules' packages and log, including those of a module that the caller left out.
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

// auditTables record who did what. They outlive the users that they name and have a retention of their own.
var auditTables = []string{"audit.notes", "files.trail", "reports.kept", "idempotency",
	"compliance.holds", "compliance.members", "compliance.renames", "compliance.exports", "move.finished", "move.renames", "move.successors"}

// peerTables list the users of other clusters, who may have the same JID as a local user.
var peerTables = []string{"peering.users", "peering.names", "user.remote"}

// aliceRows returns the key of a row that names Alice, by table.
func aliceRows(r *fsmtest.Rig) map[string]string {
	rows := map[string]string{}
	for k, v := range r.Store.Rows() {
		table, key, _ := strings.Cut(k, "\x00")
		if k[0] != '!' && !slices.Contains(auditTables, table) && !slices.Contains(peerTables, table) && (strings.Contains(key, Alice.String()) || strings.Contains(v, Alice.String())) {
			rows[table] = key
		}
	}
	return rows
}

// NamesAlice reports whether a row of the module names Alice.
func NamesAlice(r *fsmtest.Rig, m fsm.Module) bool {
	rows := aliceRows(r)
	return slices.ContainsFunc(m.Tables, func(t *fsm.Table) bool { return rows[t.Name()] != "" })
}

// CheckDeletion deletes Alice and fails the test for each table that still names her.
func CheckDeletion(r *fsmtest.Rig) {
	r.TB.Helper()
	r.Must(user.CreateEntry(user.User{Name: "zoe@" + Alice.Domain, IM: true, Admin: true})) // the last administrator cannot be deleted
	r.Must(user.PurgedEntry(user.Tombstone{Name: Alice.String(), Index: r.Must(user.DeleteEntry(Alice.String())).Index}))
	for table, key := range aliceRows(r) {
		r.TB.Errorf("%s still has %q after %s was deleted", table, key, Alice)
	}
	r.Verify()
}
