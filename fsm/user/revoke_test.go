package user_test

import (
	"testing"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

const lea = "lea@example.com"

var userList = config.String("test.users", "", nil, config.Cluster, "JIDs.").Users()

func rigAt(t *testing.T, v log.ClusterVersion, hooks ...fsm.RevokeHook) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.Hooks{Revoke: hooks}))
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: v,
		Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}), config.AddDomainEntry("example.com"))
	return r
}

// TestRevocation: the event is the same at versions 4 and 5, but only version 5 writes epochs and runs hooks.
func TestRevocation(t *testing.T) {
	no, name, other := false, "Lea", verifier(32)
	other.StoredKey[0]++
	for _, tt := range []struct {
		name   string
		entry  *log.Entry
		cause  user.Cause
		rights fsm.Rights
		epochs user.Epochs
	}{
		{"rename", user.UpdateEntry(lea, user.Update{DisplayName: &name}), 0, 0, user.Epochs{}},
		{"same verifiers", user.PasswordEntry(lea, verifier(32), verifier(20)), 0, 0, user.Epochs{}},
		{"password", user.PasswordEntry(lea, other, verifier(20)), user.CausePassword, user.AllRights, user.Epochs{Login: 1, SIP: 1, Role: 1}},
		{"keep sessions", user.PasswordEntryRetaining(lea, other, verifier(20), user.Retained{Sessions: true}), user.CauseRotated, user.RightSIP, user.Epochs{SIP: 1}},
		{"disable", user.UpdateEntry(lea, user.Update{IM: &no}), user.CauseDisabled, user.AllRights, user.Epochs{Login: 1, SIP: 1, Role: 1}},
		{"demote", user.UpdateEntry(lea, user.Update{Admin: &no}), user.CauseRole, user.RightRole, user.Epochs{Role: 1}},
	} {
		for _, version := range []log.ClusterVersion{4, 5} {
			var hooked fsm.Rights
			r := rigAt(t, version, func(_ *fsm.Tx, _ string, lost fsm.Rights, _ string) { hooked = lost })
			r.Must(user.CreateEntry(user.User{Name: "boss@example.com", IM: true, Admin: true}),
				user.CreateEntry(user.User{Name: lea, IM: true, Admin: true, SHA256: verifier(32), SHA1: verifier(20)}), tt.entry)
			if got, _ := user.RevocationOf(r.Changes[0]); got.Cause != tt.cause || got.Rights != tt.rights {
				t.Errorf("%s at version %d: event %+v", tt.name, version, got)
			}
			epochs, rights := tt.epochs, tt.rights
			if version == 4 {
				epochs, rights = user.Epochs{}, 0
			}
			if u, _ := user.Get(r.M, lea); u.Epochs != epochs || hooked != rights {
				t.Errorf("%s at version %d: epochs %+v, hook called with %b", tt.name, version, u.Epochs, hooked)
			}
		}
	}
}

func TestDisabledBeforeUpgradeRevivesNothing(t *testing.T) {
	r, yes, no := rigAt(t, 4), true, false
	r.Must(user.CreateEntry(user.User{Name: lea, IM: true}), user.UpdateEntry(lea, user.Update{IM: &no}),
		cluster.VersionEntry(5), user.UpdateEntry(lea, user.Update{IM: &yes}))
	if u, _ := user.Get(r.M, lea); u.Epochs != (user.Epochs{Login: 1, SIP: 1, Role: 1}) {
		t.Errorf("epochs %+v", u.Epochs)
	}
}

func TestDeletedUserLeavesSettings(t *testing.T) {
	const list = "Lea@Example.com clea@example.com"
	for version, want := range map[log.ClusterVersion]string{4: list, 5: "clea@example.com"} {
		r := rigAt(t, version)
		r.Must(user.CreateEntry(user.User{Name: lea}), config.SetEntry("test.users", list, 0), user.EraseEntry(lea))
		if got := userList.Get(r.M, 0); got != want {
			t.Errorf("version %d: %q, want %q", version, got, want)
		}
	}
}

func TestDirectoryObservations(t *testing.T) {
	r := rigAt(t, 5)
	r.Must(user.CreateEntry(user.User{Name: lea, IM: true}))
	first, _ := user.Get(r.M, lea)
	for _, step := range []struct {
		name  string
		seen  user.Directory
		want  user.DirectoryStatus
		epoch uint64
	}{
		{"never seen", user.Directory{Status: user.DirectoryMissing}, user.DirectoryActive, 0},
		{"first read, without a time", user.Directory{ID: "b"}, user.DirectoryActive, 0},
		{"new password", user.Directory{ID: "b", PasswordSet: fsmtest.Start.Unix() + 1000}, user.DirectoryActive, 1},
		{"lagging replica", user.Directory{ID: "b", PasswordSet: 10}, user.DirectoryActive, 1},
		{"disabled", user.Directory{Status: user.DirectoryDisabled}, user.DirectoryDisabled, 2},
		{"disabled, then re-created between two polls", user.Directory{ID: "c"}, user.DirectoryReplaced, 2},
		{"original still disabled", user.Directory{ID: "b", Status: user.DirectoryDisabled}, user.DirectoryDisabled, 2},
		{"enabled", user.Directory{ID: "b"}, user.DirectoryActive, 2},
		{"deleted", user.Directory{Status: user.DirectoryMissing}, user.DirectoryMissing, 3},
		{"another entry", user.Directory{ID: "c"}, user.DirectoryReplaced, 3},
		{"still that entry", user.Directory{ID: "c"}, user.DirectoryReplaced, 3},
		{"original restored", user.Directory{ID: "b"}, user.DirectoryActive, 3},
		{"reset", user.Directory{ID: "b", PasswordSet: user.MustChangePassword}, user.DirectoryActive, 4},
		{"re-created between two polls", user.Directory{ID: "c"}, user.DirectoryReplaced, 5},
	} {
		u, _ := user.Get(r.M, lea)
		r.Must(user.DirectoryEntry(u, u.Directory.Observe(step.seen)))
		if u, _ = user.Get(r.M, lea); u.Directory.Status != step.want || u.Epochs.Login != step.epoch {
			t.Fatalf("%s: %+v, %+v", step.name, u.Directory, u.Epochs)
		}
	}
	r.Refused(user.DirectoryEntry(first, user.Directory{}), fault.Stale)
	r.Refused(user.DirectoryEntry(user.User{Name: lea}, user.Directory{Status: 9}), fault.BadRequest)
}
