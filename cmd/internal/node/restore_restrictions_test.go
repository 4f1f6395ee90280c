package node

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	groups "muster/feature/identity/groups/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/storage/backupstore"
	"muster/internal/testutil/slow"
	"muster/replication/backup"
	"muster/router"
)

func (l *lab) operate(name, input string) { l.admin("POST", "/operations/"+name, input) }

func TestRestoreRepeatsRestrictions(t *testing.T) {
	slow.Test(t)
	for name, undo := range map[string]bool{"repeated": false, "undone": true} {
		t.Run(name, func(t *testing.T) {
			nodetest.Run(t, func(t *testing.T) { testRestoreRepeatsRestrictions(t, undo) })
		})
	}
}

func testRestoreRepeatsRestrictions(t *testing.T, undo bool) {
	l, store := newLab(t, "local"), backupstore.Directory{Path: t.TempDir()}
	for name := range strings.FieldsSeq("tom rita nils maiden mistake joiner leaver returner erika dora deleted earlier ivan") {
		l.createWithEmail(name+"@x.test", "")
	}
	l.operate("wall.add-members", `{"group":"Trading","users":["tom@x.test"]}`)
	l.operate("wall.add-members", `{"group":"Research","users":["rita@x.test"]}`)
	l.operate("usergroup.add", `{"group":"Desk","users":["leaver@x.test","returner@x.test","deleted@x.test"]}`)
	l.operate("wall.set", `{"name":"deal","side_a":["group:Trading","group:Desk"],"side_b":["group:Research"]}`)
	l.operate("room.create", `{"room":"`+labRoom+`","owner":"bob@x.test"}`)
	l.operate("room.add-group", `{"room":"`+labRoom+`","group":"Desk"}`)
	l.operate("usergroup.add", `{"group":"Ops","users":["ivan@x.test"]}`)
	l.operate("room.add-group", `{"room":"`+labRoom+`","group":"Ops"}`)
	l.commit(user.DeleteEntry(l.machine, "earlier@x.test"))
	l.set("backup.folder", store.Path)
	l.scheduleBackups(labPassphrase)
	base, until := l.archived(store, "")

	desk := groups.LocalID("Desk")
	l.operate("user.rename", `{"user":"maiden@x.test","to":"married"}`)
	l.operate("room.remove-group", `{"room":"`+labRoom+`","group":"Ops"}`)
	l.operate("wall.add-members", `{"group":"Trading","users":["married@x.test"]}`)
	l.operate("wall.add-members", `{"group":"Trading","users":["nils@x.test","mistake@x.test"]}`)
	l.operate("wall.remove-members", `{"group":"Trading","users":["mistake@x.test","tom@x.test"]}`)
	l.commit(groups.Update{ID: desk, Remove: []string{"leaver@x.test", "returner@x.test"}}.Entry())
	l.commit(groups.Update{ID: desk, Put: groups.Plain("joiner@x.test", "returner@x.test")}.Entry())
	l.commit(user.DeleteEntry(l.machine, "dora@x.test"), user.DeleteEntry(l.machine, "deleted@x.test"))
	l.createWithEmail("dora@x.test", "")
	l.operate("user.purge", `{"user":"dora@x.test"}`)
	l.operate("user.purge", `{"user":"earlier@x.test"}`)
	l.operate("user.purge", `{"user":"erika@x.test","delete":true}`)
	l.commit(cluster.SecretEntry("partner", []byte("top secret")))
	if l.router.Propose(t.Context(), user.RenameEntry("rita@x.test", "bob@x.test")) == nil {
		t.Fatal("a rename took another user's JID")
	}
	l.archived(store, "")

	conf := l.elsewhere()
	options := restoreOptions(conf, backup.Input{Path: filepath.Join(store.Path, base), Replay: backup.ReplayRequired, Until: until})
	options.UndoRevocations = undo
	report, _, err := backup.Restore(t.Context(), options)
	l.check(err)
	l.restart(conf)

	logsIn := func(name string) bool {
		return strings.Contains(l.loginAs(name, "PLAIN", "\x00"+name+"\x00"+labPassword), "<success")
	}
	reachesRita := func(name string) bool {
		return l.router.May(jid.MustParse(name+"@x.test"), router.Route, jid.MustParse("rita@x.test"))
	}
	inRoom := func(name string) bool {
		return strings.Contains(fmt.Sprint(rooms.Everybody(l.machine, jid.MustParse(labRoom), 100)), name+"@x.test")
	}
	expect := func(what string, has func(string) bool, want map[string]bool) {
		for name := range want {
			if has(name) != want[name] {
				t.Errorf("%s %s: %v", name, what, !want[name])
			}
		}
	}
	expect("crosses the wall", reachesRita,
		map[string]bool{"nils": undo, "maiden": undo, "joiner": undo, "mistake": true, "tom": false, "leaver": false})
	expect("is in the room", inRoom, map[string]bool{"leaver": undo, "ivan": undo, "returner": true, "deleted": true, "joiner": false})
	expect("logs in", logsIn, map[string]bool{"erika": undo, "dora": undo, "deleted": true, "earlier": false})
	l.commit(user.UpdateEntry("erika@x.test", user.Update{IM: new(true)}))
	expect("logs in once enabled", logsIn, map[string]bool{"erika": true})

	list := fmt.Sprint(report.Log.Undone, report.Log.Changes)
	t.Log(strings.ReplaceAll(list, "} {", "\n"))
	expect("is listed", func(text string) bool { return strings.Contains(list, text) }, map[string]bool{
		"nils@x.test the user joined the group Trading": true, "leaver@x.test the user left the group Desk": true,
		"erika@x.test the account was disabled by a purge": true, "earlier@x.test the account was purged": true,
		"wall.remove-members": true, "partner secret.put": true, "except for its revocation": !undo,
		"room.remove-group, except": !undo, "[married@x.test] wall.add-members, except": !undo, "room.set": false,
		"top secret": false, "rita@x.test": false, "room.add-group": false,
	})
}
