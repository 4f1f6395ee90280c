package node

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	bots "muster/feature/identity/bots/state"
	roles "muster/feature/identity/roles/state"
	"muster/fsm/user"
	"muster/internal/operation"
	"muster/internal/storage/backupstore"
	"muster/internal/testutil/slow"
	"muster/replication/backup"
)

func TestRestoreRepeatsRevocations(t *testing.T) {
	slow.Test(t)
	for _, mode := range []string{"point in time", "full backup only", "undone"} {
		t.Run(mode, func(t *testing.T) {
			nodetest.Run(t, func(t *testing.T) { testRestoreRepeatsRevocations(t, mode) })
		})
	}
}

func testRestoreRepeatsRevocations(t *testing.T, mode string) {
	l, store := newLab(t, "local"), backupstore.Directory{Path: t.TempDir()}
	for _, name := range []string{"leaver", "renamed", "deleted", "paused", "officer"} {
		l.createWithEmail(name+"@x.test", "")
	}
	l.commit(roles.SetEntry("officer@x.test", operation.Compliance), roles.SetEntry("deleted@x.test", operation.Auditor))
	revoked, kept := l.tokenOf("bob@x.test", "robot"), l.tokenOf("bob@x.test", "monitor")
	l.createWithEmail("mailed@x.test", "m@mail.test")
	l.commit(user.CreateEntry(user.User{Name: "replaced@x.test", IM: true, Directory: user.Directory{ID: "1", Status: user.DirectoryReplaced}}))
	l.seedBot()
	l.set("backup.folder", store.Path)
	l.scheduleBackups(labPassphrase)
	base, until := l.archived(store, "")

	setIM := func(name string, on bool) { l.commit(user.UpdateEntry(name+"@x.test", user.Update{IM: &on})) }
	setIM("leaver", false)
	setIM("paused", false)
	setIM("paused", true)
	l.setPassword("a later password")
	l.commit(roles.RevokeEntry("robot"), roles.SetEntry("officer@x.test", ""), user.EraseEntry("deleted@x.test"))
	l.admin("POST", "/operations/bot.revoke", `{"bot":"ci-bot@x.test"}`)
	l.commit(bots.RevokeEntry(bots.Naming(l.machine, labUser.String())[0].Id))
	l.asAdministrator("user.rename", map[string]string{"user": "renamed@x.test", "to": "married"}, nil)
	setIM("married", false)
	l.createWithEmail("deleted@x.test", "") // the successor's changes are not the restored account's
	setIM("deleted", false)
	l.commit(user.UpdateEntry("leaver@x.test", user.Update{Admin: new(true)}))
	l.commit(user.UpdateEntry("mailed@x.test", user.Update{Email: new("")}), user.DirectoryEntry(user.User{Name: "replaced@x.test"}, user.Directory{}))
	l.archived(store, "")

	conf := l.elsewhere()
	options := restoreOptions(conf, backup.Input{Path: filepath.Join(store.Path, base)})
	if options.UndoRevocations = mode == "undone"; mode != "full backup only" {
		options.Input.Replay, options.Input.Until = backup.ReplayRequired, until
	}
	report, _, err := backup.Restore(t.Context(), options)
	l.check(err)
	if got := report.Log.RevocationsOnly; got != (mode == "full backup only") {
		t.Errorf("the log was read only for revocations: %v", got)
	}
	l.restart(conf)

	logsIn := func(name, password string) bool {
		return strings.Contains(l.loginAs(name, "PLAIN", "\x00"+name+"\x00"+password), "<success")
	}
	for what, valid := range map[string]bool{
		"a disabled user":              logsIn("leaver", labPassword),
		"a renamed and disabled user":  logsIn("renamed", labPassword),
		"a withdrawn email address":    logsIn("m@mail.test", labPassword),
		"a replaced password":          logsIn("lea", labPassword),
		"a revoked API token":          l.gets("/api/users", "Authorization", revoked)(),
		"a removed role":               roles.Get(l.machine, "officer@x.test") != "",
		"a revoked webhook":            len(bots.Naming(l.machine, labUser.String())) > 0,
		"a revoked bot token":          bots.TokenOf(l.machine, "ci-bot@x.test") != nil,
		"the lack of the new password": !logsIn("lea", "a later password"),
	} {
		if valid != options.UndoRevocations {
			t.Errorf("%s is back: %v", what, valid)
		}
	}
	leaver, _ := user.Get(l.machine, "leaver@x.test")
	if replaced, _ := user.Get(l.machine, "replaced@x.test"); replaced.Live() {
		t.Error("the restore repeated the lifting of a suspension")
	}
	if !logsIn("deleted", labPassword) || roles.Get(l.machine, "deleted@x.test") != operation.Auditor || !logsIn("paused", labPassword) ||
		!l.gets("/api/users", "Authorization", kept)() || leaver.Admin {
		t.Error("the restore changed access that was not revoked")
	}
	for _, change := range []string{"renamed@x.test the account was disabled ", "the webhook for lea@x.test was revoked "} {
		if want := fmt.Sprint(change, !options.UndoRevocations); !strings.Contains(fmt.Sprint(report.Log.Undone), want) {
			t.Errorf("%q is not in %v", want, report.Log.Undone)
		}
	}
}
