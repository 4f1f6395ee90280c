package modules_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	files "muster/feature/filetransfer/files/state"
	move "muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/restore"
	"muster/fsm/token"
	"muster/fsm/user"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/log"
)

var (
	alice      = goldentest.Alice
	bob        = goldentest.Bob
	invitation = cluster.HashToken([]byte("token"))
	agent, _   = token.ParseAgent("d4565fa7-4d72-4749-b3d3-740edbf87770")
)

func verifier(size int) user.Verifier {
	return user.Verifier{
		Iterations: 10_000, Salt: bytes.Repeat([]byte{1}, 16),
		StoredKey: bytes.Repeat([]byte{2}, size), ServerKey: bytes.Repeat([]byte{3}, size),
	}
}

func member(name string) cluster.Member {
	return cluster.Member{
		Name: name, ClusterAddr: name + ":7300", Addrs: map[string]string{"client": name + ":5222", "https": name + ":8443"},
		Software: "muster 0.1", NewestVersion: 2,
	}
}

// script records each of the core's kinds of the control log. A feature's script is in its state package.
func script() []goldentest.Step {
	yes, email := true, "alice@example.com"
	until := fsmtest.Start.Add(time.Hour)
	return []goldentest.Step{
		goldentest.Record(cluster.InitEntry(cluster.Init{ID: "c-1", Name: "Test", CACert: []byte("PEM"), Version: 1, Node: member("n1")})),
		goldentest.Record(cluster.VersionEntry(2)),
		goldentest.Record(cluster.TokenEntry(invitation, until)),
		goldentest.Record(cluster.JoinEntry(invitation, member("n2"))),
		goldentest.Record(cluster.StartEntry(1, "muster 0.1", 2)),
		goldentest.Record(cluster.UpdateEntry(1, "n1:7301", map[string]string{"client": "n1:5222"})),
		goldentest.Record(cluster.GroupEntry(cluster.Group{Name: "east", Nodes: []uint32{2}, HA: true})),
		goldentest.Setup(cluster.GroupEntry(cluster.Group{Name: "empty"})),
		goldentest.Record(cluster.GroupRemoveEntry("empty")),
		goldentest.Record(cluster.ModeEntry(cluster.Balanced)),
		goldentest.Record(config.AddDomainEntry("example.com")),
		goldentest.Setup(config.AddDomainEntry("example.org")),
		goldentest.Record(config.RemoveDomainEntry("example.org")),
		goldentest.Record(config.SetEntry("roster.max_contacts", "500", 0)),
		goldentest.Record(config.ResetEntry("roster.max_contacts", 0)),
		goldentest.Record(user.CreateEntry(user.User{Name: alice.String(), IM: true, Presence: true, DisplayName: "Alice", SHA256: verifier(32), SHA1: verifier(20)})),
		goldentest.Setup(user.CreateEntry(user.User{Name: bob.String(), IM: true})),
		goldentest.Record(user.UpdateEntry(alice.String(), user.Update{Admin: &yes, Email: &email})),
		goldentest.Record(user.PasswordEntry(alice.String(), verifier(32), verifier(20))),
		goldentest.Record(cluster.AssignEntry([]string{alice.String()}, 2)),
		goldentest.Record(cluster.RebalanceEntry(10)),
		goldentest.Record(cluster.SecretEntry("auth", []byte("sealed"))),
		goldentest.Record(cluster.ServiceEntry(2, "presence", true)),
		goldentest.Record(cluster.OverrideEntry(2, until, "maintenance")),
		goldentest.Record(token.RevokeEntry(token.Revocation{User: alice.String(), Agent: agent, Before: token.DayOf(fsmtest.Start) + 1})),
		goldentest.Setup(cluster.GroupEntry(cluster.Group{Name: "east", Nodes: []uint32{2, 1}, HA: true})),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 2)),
		goldentest.Record(cluster.ServiceFailoverEntry(1, "client-connections: failed")),
		goldentest.Record(cluster.FallbackStepEntry(1, 128, cluster.Automatic)),
		goldentest.Record(cluster.BalanceEntry(true)),
		goldentest.Record(audit.Entry(audit.Event{Operation: "user.delete", Subject: bob.String(), Code: fault.NotFound, Text: "no such user"})),
		goldentest.Record(conditional()),
		goldentest.Record(cluster.PublisherEntry(2)),
		goldentest.Record(cluster.DownEntry(1, 5)),
		goldentest.Record(cluster.RemoveEntry(1)),
		goldentest.Record(user.EraseEntry(bob.String())),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 3)),
		goldentest.Setup(cluster.VersionEntry(3)),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 4)),
		goldentest.Setup(cluster.VersionEntry(4)),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 5)),
		goldentest.Setup(cluster.VersionEntry(5)),
		goldentest.Record(user.PurgedEntry(user.Tombstone{Name: bob.String(), Index: 7})),
		goldentest.Record(restore.RecordEntry(restore.Source{ClusterID: "c-0", Name: "Test", Taken: fsmtest.Start, Nodes: []uint32{1, 2}})),
		goldentest.Record(restore.ConfirmEntry()),
		goldentest.Record(restore.DeletedEntry(files.BucketSystem, "c-0/f1.a")),
		goldentest.Record(cluster.SiteEntry(2, "east")),
		goldentest.Record(user.RemoteEntry("remy@"+alice.Domain, "peer")),
		goldentest.Record(user.RotateSIPEntry(alice.String())),
		goldentest.Setup(user.CreateEntry(user.User{Name: "lea@" + alice.Domain, IM: true})),
		goldentest.Record(user.DirectoryEntry(user.User{Name: "lea@" + alice.Domain}, user.Directory{Status: user.DirectoryDisabled, ID: "1", PasswordSet: 2})),
		goldentest.Record(user.RenameEntry("lea@"+alice.Domain, "leah@"+alice.Domain)),
		goldentest.Record(user.RenamedEntry(user.Rename{From: "lea@" + alice.Domain, To: "leah@" + alice.Domain, Index: 7})),
		goldentest.Record(user.RemoteRenamesEntry("p1", []user.RemoteRename{{Position: 1, From: "remy@" + alice.Domain, To: "remi@" + alice.Domain, Contacts: []string{"leah@" + alice.Domain}}})),
		goldentest.Setup(move.StartEntry(1, "mo@"+alice.Domain, "p1", "north", true)),
		goldentest.Record(user.AdmitEntry("mo@"+alice.Domain, user.CreateEntry(user.User{IM: true, DisplayName: "Mo"}).Body)),
		goldentest.Record(user.DepartEntry(user.User{Name: "mo@" + alice.Domain})),
		goldentest.Setup(config.SetEntry("rooms.administrators", alice.String(), 0)),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 6)),
		goldentest.Setup(cluster.VersionEntry(6)),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 7)),
		goldentest.Setup(cluster.VersionEntry(7)),
		goldentest.Record(cluster.TimeRepairEntry(log.Control)),
		goldentest.Record(cluster.TimeConfirmEntry()),
		goldentest.Record(user.RevokeEntry(user.User{Name: "leah@" + alice.Domain, Directory: user.Directory{ID: "1"}, Epochs: user.Epochs{Login: 5, SIP: 6, Role: 7}})),
		goldentest.Setup(user.CreateEntry(user.User{Name: "dan@" + alice.Domain})),
		goldentest.Setup(log.New(log.UserDelete, &userpb.Delete{Name: "dan@" + alice.Domain, Retention: 1})),
		goldentest.Record(user.RestoreEntry("dan#deleted-2812f11f@"+alice.Domain, "daniel@"+alice.Domain)),
		goldentest.Setup(config.SetEntry("siem.server", "tls://siem.example.com", 0)),
		goldentest.Record(audit.BatchEntry(&auditpb.Batch{Node: 2, Id: "1", Lost: 1, Events: []*auditpb.Queued{
			{Class: auditpb.Queued_FAILED_LOGIN, Time: 1, User: bob.String(), From: "192.0.2.1", Reason: "wrong password", Client: "c", Mechanism: "PLAIN"}}})),
		goldentest.Record(audit.RemoveEntry(1)),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 8)),
		goldentest.Setup(cluster.VersionEntry(8)),
		goldentest.Setup(cluster.StartEntry(2, "muster 0.1", 11)),
		goldentest.Setup(cluster.VersionEntry(11)),
		goldentest.Record(cluster.PlainVariableEntry("upgrade.raise-time", "2027-01-18T09:00:00Z")),
	}
}

// conditional is a change of a setting that has its default.
func conditional() *log.Entry {
	e, err := fsm.If(config.SettingTable.Absent(config.SettingKey("ha.fallback_rate", 0)), config.SetEntry("ha.fallback_rate", "600", 0))
	if err != nil {
		panic(err)
	}
	return e
}

// TestGolden demands that the records which earlier releases wrote still
// decode and apply, and that today's constructors still write the same bytes.
func TestGolden(t *testing.T) {
	messages := []goldentest.Step{goldentest.Record(cluster.MessageVersionEntry(2)), goldentest.Setup(cluster.MessageVersionEntry(7)),
		goldentest.Record(cluster.TimeRepairEntry(log.Message))}
	goldentest.CheckComplete(t, append(script(), messages...), func(k log.KindInfo) bool { return !ofFeature(k) })
	goldentest.Replay(fsmtest.New(t, modules.Control()...), script()...)
	goldentest.Replay(fsmtest.NewMessage(t, modules.Message()...), messages...)
}

func ofFeature(k log.KindInfo) bool { return strings.HasPrefix(k.Owner, "feature/") }

// TestEveryFeatureHasAGoldenScript: the script in turn fails if it lacks one of the package's kinds.
func TestEveryFeatureHasAGoldenScript(t *testing.T) {
	for _, k := range log.Kinds() {
		if !ofFeature(k) {
			continue
		}
		call := map[log.Name]string{log.Control: "goldentest.Control", log.Message: "goldentest.Message"}[k.Log]
		if source, _ := os.ReadFile("../../../" + k.Owner + "/golden_test.go"); !bytes.Contains(source, []byte(call+"(")) && !bytes.Contains(source, []byte(call+"With(")) {
			t.Errorf("kind %s: %s/golden_test.go must call %s", k.Name, k.Owner, call)
		}
	}
}

// featureEntries returns the golden entries of the features' kinds in a log, in order of kind.
func featureEntries(tb testing.TB, name log.Name) (all []*log.Entry) {
	tb.Helper()
	for _, k := range log.Kinds() {
		if !ofFeature(k) || k.Log != name {
			continue
		}
		record, err := os.ReadFile(goldentest.File(tb, k.Kind))
		if err != nil {
			tb.Fatal(err)
		}
		entries, err := log.Decode(record)
		if err != nil {
			tb.Fatal(err)
		}
		all = append(all, entries...)
	}
	return all
}

// TestEveryGoldenFileHasAKind finds golden files that nothing reads.
func TestEveryGoldenFileHasAKind(t *testing.T) {
	known := map[string]bool{}
	for _, k := range log.Kinds() {
		known[filepath.Base(goldentest.File(t, k.Kind))] = true
	}
	files, err := filepath.Glob(filepath.Join(goldentest.Dir(t), "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, f := range files {
		if !known[filepath.Base(f)] {
			t.Errorf("%s belongs to no kind", f)
		}
	}
}

func TestEveryKindHasAHandler(t *testing.T) {
	for name, mods := range map[log.Name][]fsm.Module{log.Control: modules.Control(), log.Message: modules.Message()} {
		have := map[log.Kind]bool{}
		for _, m := range mods {
			for k := range m.Handlers {
				have[k] = true
			}
		}
		for _, k := range log.Kinds() {
			if k.Log == name && !have[k.Kind] {
				t.Errorf("nobody handles %s", k.Name)
			}
		}
	}
}
