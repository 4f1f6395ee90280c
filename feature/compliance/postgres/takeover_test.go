//go:build crash && linux

package postgres

import (
	"slices"
	"testing"
	"time"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// renumbered is restored for a message log that begins far ahead, as muster restore has it.
func (r *rig) renumbered(id string) *rig {
	next := r.restored(id)
	next.journals.M.Skip(1 << 30)
	return next
}

// withoutMessages is renumbered for a backup with --no-messages.
func (r *rig) withoutMessages(id string) *rig {
	next := rigOver(r.t, r.server, r.restored(id).controls.Store, fsmtest.NewStore(), r.now.Add(day))
	next.journals.M.Skip(1 << 30)
	next.apply(cluster.MessageVersionEntry(log.NewestVersion))
	return next
}

func (r *rig) confirm() {
	r.t.Helper()
	r.change(restore.ConfirmEntry())
	r.drain()
}

func withFile(from, to, body, id string) message.Put {
	put := chat(from, to, body, false)
	put.Record = compliance.Attachment(compliance.Record{Type: compliance.Chat, From: from + "/desk", To: to, Files: []string{id}})
	return put
}

func (r *rig) wantFileKept(id string, want compliance.Reason) {
	r.t.Helper()
	if got := compliance.NewGuard(r.control, r.messages, time.Now()).Keeps(compliance.Item{Kind: compliance.File, File: id}, compliance.Removal); got != want {
		r.t.Errorf("file %s: %q, want %q", id, got, want)
	}
}

func testNewerHistory(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "exported", true))
	r.drain()
	r.put(chat(alice, bob, "shared", true))
	next := r.renumbered("c-2")
	r.put(chat(alice, bob, "newer", false))
	r.put(withFile(alice, bob, "link", "f1"))
	r.drain()

	next.put(chat(alice, bob, "new", true))
	next.wantFileKept("f1", compliance.Adopting)
	next.confirm()
	const all = "exported shared newer link new"
	next.wantRows(all)
	next.wantArchive(bob, all)
	next.wantFileKept("f1", compliance.Attached)
	next.wantFileKept("f2", compliance.Deletable)
	next.wantSQL(`SELECT count(*) FROM muster.messages WHERE superseded`, "0")
	r.fails("has taken over")
}

func testRestoreWithoutMessages(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "old", false))
	r.moveAll()
	for range adoptRecords + 1 {
		r.put(withFile(carol, carol, "link", "f1"))
	}
	r.put(withFile(carol, carol, "link", "f2"))
	r.drain()

	next := r.withoutMessages("c-2")
	next.confirm()
	next.put(chat(alice, bob, "new", false))
	next.apply(message.PurgeEntry(alice, message.Last(next.messages)+1, false))
	next.drain()
	next.wantArchive(bob, "old new")
	next.wantArchive(alice, "")
	next.wantFileKept("f2", compliance.Attached)
	next.wantSQL(`SELECT count(*) FROM muster.messages`, "68")
}

func (r *rig) wantHolds(want ...string) {
	r.t.Helper()
	var got []string
	for _, h := range compliance.Holds(r.control) {
		got = append(append(got, h.Name), h.JIDs...)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("holds %q, want %q", got, want)
	}
}

func testAdoptedHolds(t *testing.T, r *rig) {
	r.put(chat(alice, alice, "held", true))
	r.put(chat(bob, bob, "added", true))
	r.put(chat(carol, carol, "free", true))
	r.moveAll()
	r.change(compliance.PlaceEntry("again", "", carol, []string{carol}), compliance.ReleaseEntry("again"), compliance.PlaceEntry("grows", "", carol, []string{lobby}))
	r.set("archive.max_age", "24h")
	r.set("compliance.retention", "24h")
	next := r.renumbered("c-2")
	r.now = r.now.Add(time.Hour)
	r.change(compliance.PlaceEntry("again", "litigation", carol, []string{alice}), compliance.PlaceEntry("grows", "", carol, []string{bob}))
	r.drain()

	next.confirm()
	next.wantHolds("again", alice, "grows", bob, lobby)
	next.secure()
	next.drain()
	next.wantRows("held added")
	next.change(compliance.ReleaseEntry("again"))
	next.drain()
	next.wantHolds("grows", bob, lobby)
	next.wantRows("added")
	next.wantSQL(`SELECT name FROM muster.holds`, "grows")
}

func testUnnamedHolds(t *testing.T, r *rig) {
	r.put(chat(alice, alice, "held", true))
	r.drain()
	next := r.renumbered("c-2")
	r.useReleasedSchema()
	r.exec(`INSERT INTO muster.held VALUES ('` + alice + `')`)
	next.confirm()
	next.wantHolds(unnamedHold, alice)
}

const dave = "dave@example.com"

func testChangedOwners(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "first", true))
	r.drain()
	next := r.renumbered("c-2")
	r.now = r.now.Add(time.Hour)
	r.apply(message.PurgeEntry(bob, message.Last(r.messages)+1, false))
	r.put(chat(alice, bob, "second", true))
	r.put(chat(alice, dave, "hired", true))
	r.put(groupchat(alice, "room", true))
	r.drain()

	next.confirm()
	next.wantArchive(alice, "first second hired")
	next.wantArchive(bob, "first")
	next.wantArchive(dave, "")
	next.wantArchive(lobby, "")
	next.wantFound(compliance.Query{With: alice}, "first second hired room")
	next.put(chat(alice, bob, "new", true))
	next.moveAll()
	next.wantArchive(bob, "first new")
}

func testRecreatedRoom(t *testing.T, r *rig) {
	create := func() {
		r.change(rooms.SetEntry(rooms.Change{Room: jid.MustParse(lobby), Limit: 10, Config: &rooms.Config{Persistent: true},
			People: []rooms.Person{{JID: alice, Affiliation: rooms.Owner}}}))
	}
	create()
	r.drain()
	first := r.renumbered("c-2")
	r.now = r.now.Add(time.Hour)
	r.change(rooms.DestroyEntry(jid.MustParse(lobby)))
	create()
	r.drain()
	r.put(groupchat(alice, "second", true))
	r.drain()
	first.confirm()
	first.wantArchive(lobby, "")
	first.wantFound(compliance.Query{With: alice}, "second")
}

func testContinuedRoom(t *testing.T, r *rig) {
	r.change(rooms.SetEntry(rooms.Change{Room: jid.MustParse(lobby), Limit: 10, Config: &rooms.Config{Persistent: true},
		People: []rooms.Person{{JID: alice, Affiliation: rooms.Owner}}}))
	r.drain()
	next := r.renumbered("c-2")
	r.put(groupchat(alice, "newer", true))
	r.drain()
	next.confirm()
	next.wantArchive(lobby, "newer")
}

// renamedAfterBackup returns a restored cluster whose predecessor has given bob's JID to carol.
func renamedAfterBackup(r *rig) *rig {
	r.put(chat(alice, carol, "private", true))
	r.put(chat(alice, alice, "note", true))
	r.moveAll()
	next := r.renumbered("c-2")
	r.now = r.now.Add(time.Hour)
	r.apply(message.PurgeEntry(bob, message.Last(r.messages)+1, false))
	r.change(user.EraseEntry(bob))
	r.change(user.PurgedEntry(user.Tombstones(r.control, 1)[0]))
	r.rename(carol, bob)
	r.put(chat(alice, bob, "later", true))
	r.moveAll()
	r.wantArchive(bob, "private later")
	return next
}

func testRenamedOwners(t *testing.T, r *rig) {
	next := renamedAfterBackup(r)
	next.wantArchive(bob, "")
	next.confirm()
	next.wantArchive(bob, "")
	next.wantArchive(alice, "private note later")
}

func testUnknownHandovers(t *testing.T, r *rig) {
	next := renamedAfterBackup(r)
	r.useReleasedSchema()
	next.wantArchive(bob, "")
	next.confirm()
	next.wantArchive(bob, "")
	next.wantArchive(alice, "private note")
	next.wantRows("private note later")
}

// useReleasedSchema, at cluster version 6, leaves the database as cluster version 5 writes it.
func (r *rig) useReleasedSchema() {
	r.exec(`DROP TABLE muster.holds, muster.handovers;
		CREATE OR REPLACE FUNCTION muster.schema_version() RETURNS integer LANGUAGE sql AS 'SELECT 1'`)
}

// testRenamedBack: the backup has carol under bob's JID, and bob gets it back afterwards.
func testRenamedBack(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "received", true))
	r.put(chat(bob, alice, "sent", true))
	r.moveAll()
	r.rename(bob, dave)
	r.rename(carol, bob)
	r.now = r.now.Add(time.Hour)
	r.put(chat(alice, bob, "own", true))
	r.moveAll()
	r.wantArchive(bob, "own")
	next := r.renumbered("c-2")
	r.now = r.now.Add(time.Hour)
	r.rename(bob, carol)
	r.rename(dave, bob)
	r.drain()
	r.useReleasedSchema()

	next.wantArchive(bob, "")
	next.confirm()
	next.wantArchive(bob, "")
	next.wantArchive(alice, "received sent own")
	next.wantFound(compliance.Query{With: bob}, "received sent own")
}

// testRenamedBacklog: a message from before the backup is exported only after its owner has taken bob's JID.
func testRenamedBacklog(t *testing.T, r *rig) {
	r.put(chat(alice, alice, "note", false))
	r.moveAll()
	r.put(chat(alice, carol, "private", false))
	r.now = r.now.Add(time.Hour)
	next := r.renumbered("c-2")
	r.rename(bob, dave)
	r.rename(carol, bob)
	r.drain()
	r.useReleasedSchema()

	next.confirm()
	next.moveAll()
	next.wantArchive(bob, "")
	next.wantArchive(alice, "note private")
}

// testUnknownBacklog is testRenamedBacklog for a backup that does not tell which messages were unexported.
func testUnknownBacklog(t *testing.T, r *rig) {
	r.change(rooms.SetEntry(rooms.Change{Room: jid.MustParse(lobby), Limit: 10, Config: &rooms.Config{Persistent: true},
		People: []rooms.Person{{JID: alice, Affiliation: rooms.Owner}}}))
	r.drain()
	r.put(chat(alice, carol, "received", false))
	r.put(chat(carol, alice, "sent", false))
	r.put(chat(alice, carol, "recorded", true))
	r.put(groupchat(alice, "room", false))
	r.now = r.now.Add(time.Hour)
	next := r.withoutMessages("c-2")
	r.rename(bob, dave)
	r.rename(carol, bob)
	r.drain()
	r.useReleasedSchema()

	next.wantArchive(bob, "")
	next.confirm()
	next.wantArchive(bob, "")
	next.wantArchive(alice, "recorded")
	next.wantArchive(lobby, "room")
	next.wantFound(compliance.Query{With: carol}, "recorded")
	next.set("compliance.retention", "24h") // its sweep deletes the rows that are in no archive
	next.set("retention.grace", "0s")
	next.put(chat(alice, bob, "new", false))
	next.moveAll()
	next.wantArchive(bob, "new")
	next.wantRows("received sent recorded room new")
}

// testEarlierHandovers: what changed hands before the backup withholds nothing.
func testEarlierHandovers(t *testing.T, r *rig) {
	r.put(chat(alice, carol, "first", false))
	r.drain()
	r.rename(carol, dave)
	r.put(chat(alice, dave, "second", false))
	r.now = r.now.Add(time.Hour)
	next := r.withoutMessages("c-2")
	r.put(chat(alice, dave, "newer", false))
	r.drain()
	r.useReleasedSchema()

	next.confirm()
	next.wantArchive(alice, "first second newer")
	next.wantArchive(dave, "first second newer")
}

// configuredAfterBackup returns the restored copy of a cluster that gave bob's JID to carol, and only then got its database.
func configuredAfterBackup(r *rig, restore func(*rig, string) *rig, beforeBackup ...message.Put) *rig {
	info, _ := cluster.Get(r.control)
	r = rigOver(r.t, r.server, fsmtest.NewStore(), fsmtest.NewStore(), r.now)
	r.installAt("c-1", info.Version)
	for _, put := range beforeBackup {
		r.put(put)
	}
	r.now = r.now.Add(time.Hour)
	next := restore(r, "c-2")
	r.now = r.now.Add(time.Hour)
	r.rename(bob, dave)
	r.rename(carol, bob)
	r.put(chat(alice, bob, "later", true))
	r.configure()
	r.drain()
	next.configure()
	next.confirm()
	return next
}

func testConfiguredAfterBackup(t *testing.T, r *rig) {
	next := configuredAfterBackup(r, (*rig).renumbered, chat(alice, alice, "note", false))
	next.wantArchive(bob, "")
	next.wantArchive(alice, "note")
	next.wantFound(compliance.Query{With: alice}, "later")
}

func testConfiguredAfterSmallBackup(t *testing.T, r *rig) {
	next := configuredAfterBackup(r, (*rig).withoutMessages, chat(alice, carol, "private", false))
	next.wantArchive(bob, "")
	next.wantRows("private later")
}

func testAdoptedForJournal(t *testing.T, r *rig) {
	r.apply(compliance.SwitchJournalEntry(true))
	r.put(chat(alice, bob, "old", true))
	r.drain()
	next := r.renumbered("c-2")
	want := []string{"old"}
	for range 2*adoptRecords + 1 {
		r.put(chat(alice, bob, "newer", true))
		want = append(want, "newer")
	}
	r.put(chat(alice, bob, "unrecorded", false))
	r.drain()

	next.confirm()
	var got []string
	compliance.Each(next.messages, compliance.JournalOf(next.messages).Next, func(rec *compliance.Record) bool {
		got = append(got, rec.Body())
		return true
	})
	if !slices.Equal(got, want) || compliance.AwaitsAdoption(next.control) {
		t.Errorf("the journal has %q to send, want %q", got, want)
	}
	next.wantSQL(`SELECT count(*) FROM muster.messages WHERE body = 'old' OR superseded`, "1")
}
