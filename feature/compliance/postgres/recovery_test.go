//go:build crash && linux

package postgres

import (
	"fmt"
	"testing"
	"time"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// atVersion6 runs a test on a cluster that writes the database as release 1.6 does.
func atVersion6(test func(*testing.T, *rig)) func(*testing.T, *rig) {
	return func(t *testing.T, r *rig) {
		r = rigOver(t, r.server, fsmtest.NewStore(), fsmtest.NewStore(), r.now)
		r.installAt("c-1", 6)
		r.configure()
		test(t, r)
	}
}

// provision changes accounts, and does the work that this leaves to the message log.
func (r *rig) provision(entries ...*log.Entry) {
	r.change(entries...)
	for pending := user.PendingRenames(r.control); len(pending) > 0; pending = user.PendingRenames(r.control) {
		for _, archive := range []string{pending[0].From, alice} {
			r.apply(message.RenameEntry(pending[0], archive))
		}
		r.change(user.RenamedEntry(pending[0]))
	}
	for _, dead := range user.Tombstones(r.control, 100) {
		if !dead.KeepMessages {
			r.apply(message.PurgeAccountEntry(dead, message.Last(r.messages)+1))
		}
		r.change(user.PurgedEntry(dead))
	}
}

func hire(name string) *log.Entry { return user.CreateEntry(user.User{Name: name, IM: true}) }

// backup returns the restored copy of this moment, and lets an hour pass.
func (r *rig) backup(id string) *rig {
	next := r.renumbered(id)
	r.now = r.now.Add(time.Hour)
	return next
}

// expireAll deletes everything but a new message.
func (r *rig) expireAll() {
	r.t.Helper()
	r.set("archive.max_age", "720h")
	r.set("compliance.retention", "720h")
	r.now = time.Now().Add(-2 * day)
	r.put(chat(carol, carol, "recent", true))
	r.drain()
	r.wantRows("recent")
}

// age makes the deletions so far older.
func (r *rig) age(days int) {
	r.exec(fmt.Sprintf(`UPDATE muster.deletions SET at = at - %[1]s; UPDATE muster.owners SET ended_at = ended_at - %[1]s;
		UPDATE muster.restore_window SET until = until - %[1]s`, fmt.Sprintf("interval '%d days'", days)))
}

func (r *rig) wantConversation(owner, with string, want int) {
	r.t.Helper()
	if page, err := r.mam(message.Query{Owner: owner, With: with, Max: 100}); err != nil || len(page.Messages) != want {
		r.t.Errorf("%s has %d messages with %s, %v; want %d", owner, len(page.Messages), with, err, want)
	}
}

func testRecoversOwners(t *testing.T, r *rig) {
	r.change(rooms.SetEntry(rooms.Change{Room: jid.MustParse(lobby), Limit: 10, Config: &rooms.Config{Persistent: true},
		People: []rooms.Person{{JID: alice, Affiliation: rooms.Owner}}}))
	r.put(chat(alice, bob, "moved", false))
	r.put(chat(bob, bob, "note", false))
	r.put(groupchat(bob, "room", false))
	r.moveAll()
	r.put(chat(bob, alice, "local", false))
	r.put(chat(bob, bob, "unexported", false))
	id := r.wantArchive(bob, "moved note local unexported")[1].ID(bob)
	next := r.backup("c-2")
	r.provision(user.EraseEntry(bob), rooms.DestroyEntry(jid.MustParse(lobby)))
	r.apply(message.PurgeEntry(lobby, message.Last(r.messages)+1, false))
	r.provision(hire(bob))
	r.put(chat(alice, bob, "successor", false))
	r.moveAll()
	r.wantArchive(bob, "successor")
	r.wantRows("moved local successor")

	next.wantArchive(bob, "local unexported")
	next.confirm()
	next.moveAll()
	if m := next.wantArchive(bob, "moved note local unexported"); len(m) > 1 && m[1].ID(bob) != id {
		t.Error("the stanza ID has changed")
	}
	next.wantArchive(lobby, "room")
	next.wantArchive(alice, "moved local successor")
	next.wantConversation(alice, bob, 2)
}

// testRecoversRedatedRoom: a time repair changes a room's creation time, from which its ID derives.
func testRecoversRedatedRoom(t *testing.T, r *rig) {
	r.change(rooms.SetEntry(rooms.Change{Room: jid.MustParse(lobby), Limit: 10, Config: &rooms.Config{Persistent: true},
		People: []rooms.Person{{JID: alice, Affiliation: rooms.Owner}}}))
	r.put(groupchat(bob, "room", false))
	r.moveAll()
	r.exec(`UPDATE muster.owners SET id = 'before' WHERE jid = '` + lobby + `'; UPDATE muster.messages SET recipient_owner = 'before'`)
	next := r.backup("c-2")
	next.confirm()
	next.moveAll()
	next.wantArchive(lobby, "room")
}

// testEvictsLaterAccounts: the restored cluster does not know that these JIDs were ever in use.
func testEvictsLaterAccounts(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "before", false))
	r.moveAll()
	next := r.backup("c-2")
	stayed, left := "stayed."+bob, "left."+bob
	r.provision(hire(stayed), hire(left))
	r.put(chat(stayed, alice, "stayed", false))
	r.put(chat(left, alice, "left", false))
	r.moveAll()
	r.provision(user.EraseEntry(left))
	r.drain()

	next.confirm()
	next.moveAll()
	next.provision(hire(stayed), hire(left))
	next.wantArchive(alice, "before stayed left")
	next.wantConversation(alice, stayed, 0)
	next.wantConversation(alice, left, 0)
}

// expiredAfterBackup returns a restored cluster that has one message on its nodes, and had one in the database.
func expiredAfterBackup(r *rig) *rig {
	r.put(chat(alice, bob, "moved", true))
	r.moveAll()
	r.put(chat(alice, bob, "local", true))
	r.drain()
	next := r.backup("c-2")
	r.expireAll()
	r.drain()
	r.wantFound(compliance.Query{}, "recent")
	if gaps := next.gaps(); len(gaps) != 1 || gaps[0].Kind != compliance.RecordsExpired {
		r.t.Errorf("gaps before the recovery: %v", gaps)
	}
	next.now = r.now
	return next
}

func testRecoversExpired(t *testing.T, r *rig) {
	next := expiredAfterBackup(r)
	next.confirm()
	next.wantArchive(bob, "moved local")
	next.wantRows("moved local recent")
	next.wantFound(compliance.Query{Words: []string{"moved"}}, "moved")
	next.wantGaps()
	next.wantSQL(`SELECT number FROM muster.deletions UNION SELECT number FROM muster.deleted_messages`, "")
	if gaps := compliance.Gaps(next.control, compliance.RecordsExpired); len(gaps) > 0 {
		t.Errorf("stored gaps: %v", gaps)
	}
}

func testRecoversLocalCopies(t *testing.T, r *rig) {
	r.window = 0
	next := expiredAfterBackup(r)
	next.confirm()
	next.moveAll()
	next.wantArchive(bob, "local")
	next.wantFound(compliance.Query{Words: []string{"local"}}, "local")
	if gaps := compliance.Gaps(next.control, compliance.RecordsExpired); len(gaps) != 1 {
		t.Errorf("stored gaps: %v", gaps)
	}
}

func testRecoversAfterVersion6(_ *testing.T, r *rig) {
	r.put(chat(alice, bob, "shared", false))
	r.put(chat(bob, bob, "note", false))
	r.put(chat(alice, carol, "private", false))
	r.drain()
	next := r.backup("c-2")
	r.provision(user.EraseEntry(bob))
	r.rename(carol, bob)
	r.put(chat(alice, bob, "later", false))
	r.drain()

	next.confirm()
	next.moveAll()
	next.wantArchive(bob, "shared note")
	next.wantArchive(carol, "private")
}

func (r *rig) swapBobAndCarol() {
	r.rename(bob, dave)
	r.rename(carol, bob)
	r.rename(dave, carol)
}

func testRecoversSwap(_ *testing.T, r *rig) {
	r.put(chat(alice, bob, "b1", true))
	r.put(chat(carol, alice, "c1", false))
	r.moveAll()
	r.put(chat(alice, carol, "c2", false))
	next := r.backup("c-2")
	r.swapBobAndCarol()
	r.put(chat(alice, bob, "c3", false))
	r.put(chat(alice, dave, "nobody", false))
	r.drain()

	next.wantArchive(bob, "")
	next.rename(carol, dave) // before the takeover
	next.confirm()
	next.wantArchive(bob, "b1")
	next.wantArchive(carol, "")
	next.wantArchive(dave, "c1 c2 c3")
	next.wantConversation(alice, bob, 1)
}

func testRecoversAfterRollback(_ *testing.T, r *rig) {
	r.put(chat(bob, bob, "moved", false))
	r.put(chat(carol, carol, "private", false))
	r.moveAll()
	snapshot := r.copy()
	r.put(chat(bob, bob, "lost", false))
	r.drain()
	r.provision(user.EraseEntry(bob))
	r.rename(carol, bob)
	r.put(chat(alice, bob, "later", false))
	r.drain()

	snapshot.now = r.now.Add(time.Hour)
	snapshot.drain()
	snapshot.put(chat(bob, bob, "new", false))
	snapshot.moveAll()
	snapshot.wantArchive(bob, "moved new")
	snapshot.wantArchive(carol, "private")
}

func testRestoreAfterRollback(t *testing.T, first *rig) {
	for _, others := range []int{1, 20} { // the rolled-back cluster stays below the backup's numbers, or passes them
		r := newRig(t, first.server)
		r.put(chat(alice, bob, "shared", true))
		r.drain()
		snapshot := r.copy()
		r.put(chat(alice, bob, "moved", true))
		r.moveAll()
		r.put(chat(alice, bob, "local", true))
		r.drain()
		r.put(chat(alice, bob, "unexported", true))
		next := r.backup("c-2")
		r.drain()
		snapshot.now = r.now
		for range others {
			snapshot.put(chat(alice, bob, "other", true))
		}
		snapshot.drain()

		next.confirm()
		next.moveAll()
		next.wantArchive(bob, "shared moved local unexported")
		next.wantSQL(`SELECT count(*) FROM muster.jm`, fmt.Sprint(4+others))
	}
}

func testEarlierDeletionsStay(_ *testing.T, r *rig) {
	r.put(chat(alice, bob, "expired", true))
	r.moveAll()
	r.expireAll()
	r.age(3)
	r.set("archive.max_age", "0s")
	r.set("compliance.retention", "0s")
	r.put(chat(bob, bob, "deleted", false))
	r.moveAll()
	r.provision(user.EraseEntry(bob))
	r.provision(hire(bob))
	next := r.backup("c-2")
	r.drain() // the database repeats the deletion only after the backup

	next.confirm()
	next.wantRows("recent")
	next.wantArchive(bob, "")
}

func testRecoveryInSteps(t *testing.T, r *rig) {
	const users, each = 2*refiledOwners + 1, batchRows/refiledOwners/2 + 1
	name := func(i int) string { return fmt.Sprintf("u%d@example.com", i) }
	for i := range users {
		r.change(hire(name(i)))
	}
	for _, export := range []func(){r.moveAll, r.drain} {
		for i := range users {
			var entries []*log.Entry
			for range each {
				entries = append(entries, message.PutEntry(chat(name(i), name(i), "old", false)))
			}
			r.apply(entries...)
		}
		export()
	}
	next := r.backup("c-2")
	for i := range users {
		r.rename(name(i), "x"+name(i))
	}
	r.expireAll()
	boundary, _ := message.Moved(next.messages)
	r.exec(fmt.Sprintf(`DELETE FROM muster.deletions WHERE number >= %[1]d; DELETE FROM muster.deleted_messages WHERE number >= %[1]d`, boundary.Number))

	next.change(restore.ConfirmEntry())
	next.set("postgresql.local_retention", "1h")
	texts, refused := map[string]bool{}, 0
	for compliance.AwaitsAdoption(next.control) {
		if _, err := next.newExporter().round(t.Context()); err != nil {
			t.Fatal(err)
		}
		texts[next.describeRecovery(*next.recovery.Load())] = true
		if page, err := next.mam(message.Query{Owner: name(users - 1), Max: 1000}); fault.Is(err, fault.Unavailable) {
			refused++
		} else if err != nil || len(page.Messages) != 2*each {
			t.Fatalf("the archive has %d messages, %v", len(page.Messages), err)
		}
		if now, _ := message.Moved(next.messages); now != boundary {
			t.Fatal("messages left the nodes during the recovery")
		}
	}
	if len(texts) < 4 || refused == 0 {
		t.Errorf("progress %v, %d incomplete reads refused", texts, refused)
	}
	next.wantSQL(`SELECT count(*) FROM muster.messages WHERE body = 'old' AND in_recipient_archive AND archive_to IS NULL`, fmt.Sprint(2*users*each))
}

// The first restore goes back too far.
func testSecondRestore(_ *testing.T, r *rig) {
	r.put(chat(alice, bob, "first", false))
	r.put(chat(bob, bob, "note", false))
	r.now = r.now.Add(time.Hour)
	r.moveAll()
	early := r.backup("c-2")
	r.provision(user.EraseEntry(bob))
	r.provision(hire(bob))
	r.put(chat(bob, bob, "successor", false))
	r.moveAll()
	late := r.backup("c-3")

	early.confirm()
	early.wantArchive(bob, "first note")
	early.wantRows("first note successor")
	late.wantArchive(bob, "")
	late.confirm()
	late.wantArchive(bob, "successor")
	late.wantRows("first successor")
	late.wantConversation(alice, bob, 0)
}

func testRecoversBeforeDatabase(_ *testing.T, r *rig) {
	next := configuredAfterBackup(r, (*rig).withoutMessages, chat(alice, carol, "private", false))
	next.wantArchive(bob, "")
	next.wantArchive(carol, "private later")
}

func testMigratedRows(_ *testing.T, r *rig) {
	const erin = "erin@example.com"
	r.put(chat(alice, bob, "b1", true))
	r.put(chat(carol, carol, "c1", false))
	r.put(chat(alice, alice, "a1", false))
	r.moveAll()
	r.wantSQL(`SELECT muster.schema_version()`, "4") // nodes of release 1.6 refuse a later one
	r.exec(`CREATE TEMP TABLE written AS SELECT number, xmin::text AS by FROM muster.messages`)
	r.rename(alice, erin) // the database repeats it after the migration
	r.change(cluster.VersionEntry(log.NewestVersion))
	r.apply(cluster.MessageVersionEntry(log.NewestVersion))
	r.exec(`BEGIN; SELECT FROM muster.jm`)
	r.fails("locked")
	r.wantArchive(carol, "c1")
	r.exec(`COMMIT`)
	r.drain()
	r.wantSQL(`SELECT body FROM muster.messages m JOIN written w USING (number) WHERE m.xmin::text = w.by`, "c1")
	check := func(r *rig) {
		r.wantArchive(bob, "b1")
		r.wantArchive(carol, "c1")
		r.wantArchive(erin, "b1 a1")
		r.wantFound(compliance.Query{With: bob}, "b1")
	}
	check(r)
	next := r.backup("c-2")
	check(next)
	r.provision(user.EraseEntry(bob), user.EraseEntry(erin))
	r.rename(carol, bob)
	r.drain()
	r.wantArchive(bob, "c1")

	next.wantArchive(bob, "")
	next.confirm()
	check(next)
}

// The control log is ahead of the messages, by an eviction and a rename onto the same JID.
func testOwnersDuringRenames(_ *testing.T, r *rig) {
	r.drain()
	r.put(chat(bob, bob, "b1", false))
	r.put(chat(carol, carol, "c1", false))
	r.set("account.deleted_retention", "720h")
	r.provision(user.DeleteEntry(r.control, bob))
	r.change(user.RenameEntry(carol, bob))
	r.moveAll()
	r.wantSQL(`SELECT count(DISTINCT recipient_owner) FROM muster.messages`, "2")
	r.provision(hire(carol))
	r.provision(user.RestoreEntry(user.DeletedWith(r.control, bob)[0].Alias, dave))
	r.drain()
	r.wantArchive(bob, "c1")
	r.wantArchive(carol, "")
	r.wantArchive(dave, "b1")
}

func testExplicitPurge(_ *testing.T, r *rig) {
	r.put(chat(bob, bob, "expired", false))
	r.put(chat(alice, bob, "shared", false))
	r.moveAll()
	next := r.backup("c-2")
	r.expireAll()
	r.put(chat(bob, bob, "note", false))
	r.drain()
	r.provision(user.PurgeEntry(bob), hire(bob))
	r.drain()
	r.wantSQL(`SELECT body FROM muster.messages UNION SELECT body FROM muster.deleted_messages ORDER BY 1`, "recent shared")

	next.confirm()
	next.wantArchive(bob, "")
	next.wantArchive(alice, "shared")
}

func testWindowEnds(_ *testing.T, r *rig) {
	r.put(chat(alice, bob, "shared", false))
	r.put(chat(bob, bob, "note", false))
	r.moveAll()
	r.provision(user.EraseEntry(bob))
	r.drain()
	r.age(10)
	r.provision(user.EraseEntry(alice))
	r.drain()
	r.window = 0 // the schedule is turned off
	for _, left := range []string{"shared note", "shared", "shared", ""} {
		r.drain()
		r.wantSQL(`SELECT body FROM muster.deleted_messages ORDER BY number`, left)
		r.age(5)
	}
	r.wantSQL(`SELECT part FROM muster.deletions UNION SELECT jid FROM muster.owners UNION SELECT seconds::text FROM muster.restore_window`, "0")
}
