//go:build crash && linux

package postgres

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/feature/compliance/postgres/postgrestest"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/outside"
	"muster/internal/testutil/freeport"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// TestDatabase needs PostgreSQL, so it runs with `make crash`.
func TestDatabase(t *testing.T) {
	server := postgrestest.Start(t, freeport.Address(t))
	for _, c := range []struct {
		name string
		run  func(*testing.T, *rig)
	}{
		{"backfill and views", testViews},
		{"archives read the same after moving", testArchives},
		{"searches find the same", testSearches},
		{"text searches read a part", testSearchReadsPart},
		{"views omit stopped attempts", testStoppedAttempts},
		{"two exporters", testTwoExporters},
		{"rejected text", testRejectedText},
		{"deleted and renamed users", testEdits},
		{"rename onto a reused JID", testRenameTags},
		{"archive without the tag column", atVersion6(testArchiveBeforeTags)},
		{"moderation", testModeration},
		{"corrections", testCorrections},
		{"retention and holds", testRetention},
		{"expiry without a local party is a gap", testUnusualExpiry},
		{"deletion spares protected rows", testDeletionPaths},
		{"restored database", testRestoredDatabase},
		{"restored cluster", testRestoredCluster},
		{"restore keeps newer history", testNewerHistory},
		{"restore withholds the messages of other owners", atVersion6(testChangedOwners)},
		{"restore withholds the messages of another room", testRecreatedRoom},
		{"restore keeps the messages of the same room", testContinuedRoom},
		{"restore withholds renamed messages", atVersion6(testRenamedOwners)},
		{"restore withholds messages after unknown handovers", atVersion6(testUnknownHandovers)},
		{"restore withholds messages of an account that was renamed back", atVersion6(testRenamedBack)},
		{"restore withholds a backlog that was exported after a rename", atVersion6(testRenamedBacklog)},
		{"restore without messages withholds a possible backlog", atVersion6(testUnknownBacklog)},
		{"restore without messages ignores earlier handovers", atVersion6(testEarlierHandovers)},
		{"restore from before the database", atVersion6(testConfiguredAfterBackup)},
		{"restore without messages from before the database", atVersion6(testConfiguredAfterSmallBackup)},
		{"restore adopts records for the journal", testAdoptedForJournal},
		{"restore without messages", testRestoreWithoutMessages},
		{"restore adopts holds", testAdoptedHolds},
		{"restore adopts the held JIDs of the previous release", atVersion6(testUnnamedHolds)},
		{"restore of version 6 withholds the messages of another room", atVersion6(testRecreatedRoom)},
		{"restore of version 6 keeps the messages of the same room", atVersion6(testContinuedRoom)},
		{"rollback at version 6", atVersion6(testRollback)},
		{"searches at version 6", atVersion6(testSearches)},
		{"deleted and renamed users at version 6", atVersion6(testEdits)},
		{"recovery of a deleted user and a destroyed room", testRecoversOwners},
		{"recovery evicts accounts that are newer than the backup", testEvictsLaterAccounts},
		{"recovery of a re-dated room", testRecoversRedatedRoom},
		{"recovery after a mistaken retention period", testRecoversExpired},
		{"recovery beyond the restore window", testRecoversLocalCopies},
		{"recovery from the nodes alone after version 6", atVersion6(testRecoversAfterVersion6)},
		{"recovery of swapped JIDs", testRecoversSwap},
		{"recovery after a rollback", testRecoversAfterRollback},
		{"recovery of the history that a rollback superseded", testRestoreAfterRollback},
		{"recovery keeps earlier deletions", testEarlierDeletionsStay},
		{"recovery continues on another node", testRecoveryInSteps},
		{"recovery by a second restore", testSecondRestore},
		{"recovery from before the database", testRecoversBeforeDatabase},
		{"recovery of migrated rows", atVersion6(testMigratedRows)},
		{"owners during renames", testOwnersDuringRenames},
		{"explicit purge", testExplicitPurge},
		{"end of the restore window", testWindowEnds},
		{"hold protects linked files", testHoldOnFiles},
		{"hold protects linked files at version 6", atVersion6(testHoldOnFiles)},
		{"hold covers duty conversations", testHoldOnConversations},
		{"searches find duty conversations", testDutySearches},
		{"unjournaled records stay", testUnjournaledStay},
		{"searches by tenure", testSearchByTenure},
		{"rolled back cluster", testRollback},
		{"rollback is a gap", testRollbackGap},
		{"rollback journals the newer records", testRollbackJournal},
		{"a purged message is no rollback", testPurgeIsNoRollback},
		{"rows of the previous release are reindexed", testReindex},
		{"blocking mode", testBlocking},
		{"hold on private messages", testHoldOnPrivateMessages},
		{"refusals", testRefusals},
		{"one server rejects the password", testOneServerRejects},
		{"silent server", testSilentServer},
		{"Cisco's queries", testCiscoQueries},
		{"views of release 1.5.0", testViewsUpgrade},
		{"patterns on the transfer method", testMethodPatterns},
		{"patterns without ICU", testMethodPatternsWithoutICU},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, newRig(t, server)) })
	}
}

func testViews(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "before", false))
	r.now = r.now.Add(40 * day)
	r.put(groupchat(bob, "a &amp; b", true))
	for i, rec := range []compliance.Record{
		{Type: compliance.Chat, From: alice + "/desk", To: bob, XML: chatXML(alice, bob, "no-store")},
		{Type: compliance.Join, From: lobby + "/b", To: lobby, Room: lobby, RealFrom: bob + "/desk"},
		{Type: compliance.Upload, From: alice, Files: []string{"f1"}, Transfer: &compliance.Transfer{Name: "a.pdf", Size: 7, IP: "127.0.0.1"}},
	} {
		r.apply(compliance.RecordEntry(rec, []byte{byte(i)}))
	}
	r.change(rooms.SetEntry(rooms.Change{Room: jid.MustParse(lobby), Limit: 10, Config: &rooms.Config{Persistent: true, Password: "sesame"},
		People: []rooms.Person{{JID: alice, Affiliation: rooms.Owner}}}))
	r.drain()
	r.wantRows("before a & b no-store")
	r.wantSQL(`SELECT msg_type || from_jid FROM muster.jm ORDER BY sent_at`, "calice@example.com/desk gbob@example.com/desk calice@example.com/desk")
	r.wantSQL(`SELECT to_jid || body_string FROM muster.tc_msgarchive`, lobby+"a & b")
	r.wantSQL(`SELECT direction || real_jid FROM muster.tc_timelog`, "Ebob@example.com/desk")
	r.wantSQL(`SELECT concat(method, jid, real_filename, bytes_transferred) FROM muster.aft_log`, "Post"+alice+"a.pdf7")
	r.wantSQL(`SELECT concat(room_jid, creator_jid, config LIKE '%sesame%') FROM muster.tc_rooms`, lobby+alice+"f")
	r.wantSQL(`SELECT real_jid || affiliation FROM muster.tc_users`, alice+"owner")
	r.wantSQL(`SELECT count(DISTINCT tableoid) FROM muster.messages`, "2")
	if lag := r.lag(); lag != 0 {
		t.Errorf("lag %v", lag)
	}
	r.change(rooms.DestroyEntry(jid.MustParse(lobby)))
	r.drain()
	r.wantSQL(`SELECT room_jid FROM muster.tc_users`, "")
}

var vocabulary = strings.Fields("budget Meeting 合同 签署了 会议室 ÄRGER ｆｕｌｌ ok x quarterly 100% a_b")

// fill writes messages over 60 days, some at the same time, and returns the times.
func (r *rig) fill(random *rand.Rand, count int) (times []time.Time) {
	users := []string{alice, bob, carol}
	for i := 0; i < count; {
		var entries []*log.Entry
		for range 1 + random.IntN(4) {
			i++
			body := fmt.Sprintf("%s %s w%x", vocabulary[random.IntN(len(vocabulary))], vocabulary[random.IntN(len(vocabulary))], i*7919)
			put := chat(users[random.IntN(3)], users[random.IntN(3)], body, i%7 != 0)
			if put.KeepSent = i%5 != 0; i%11 == 0 {
				put.Limit = 1000
			}
			if i%4 == 0 {
				put = groupchat(put.From, body, i%7 != 0)
			}
			entries = append(entries, message.PutEntry(put))
		}
		r.now = r.now.Add(150 * day / time.Duration(count)).Truncate(time.Microsecond)
		r.apply(entries...)
		times = append(times, r.now)
	}
	return times
}

func testArchives(t *testing.T, r *rig) {
	random := rand.New(rand.NewPCG(1, 2))
	times := r.fill(random, 600)
	r.apply(message.PastEntry(message.Past{Owner: alice, Other: bob, ID: "imported", Time: times[20].Add(time.Second), XML: chatXML(bob, alice, "imported")}))
	original, offline := r.copy().messages, message.Queue(r.messages, bob)
	r.set("postgresql.local_retention", time.Since(times[len(times)*2/3]).String())
	r.drain()
	if moved, _ := message.Moved(r.messages); moved.Time.Before(times[len(times)/2]) || moved.Time.Equal(times[len(times)-1]) {
		t.Fatalf("moved until %v", moved.Time)
	}
	for _, n := range offline {
		if _, ok := message.ByNumber(r.messages, n); !ok {
			t.Fatalf("offline message %d is gone", n)
		}
	}
	for range 60 {
		q := message.Query{Owner: []string{alice, bob, lobby}[random.IntN(3)], Last: random.IntN(2) == 0, Max: []int{0, 1, 20, 250}[random.IntN(4)]}
		all, _ := message.Read(original, message.Query{Owner: q.Owner, Max: 1000})
		id := func() string { return all.Messages[random.IntN(len(all.Messages))].ID(q.Owner) }
		for _, restrict := range []func(){
			func() { q.With = []string{alice, carol}[random.IntN(2)] }, func() { q.After = id() }, func() { q.Before = id() },
			func() { q.Start = times[random.IntN(len(times))] }, func() { q.End = times[random.IntN(len(times))].Add(999) },
			func() { q.IDs = []string{id(), id()} },
		} {
			if random.IntN(5) == 0 {
				restrict()
			}
		}
		want, _ := message.Read(original, q)
		got, err := r.mam(q)
		if !got.Counted && q.Max > 0 {
			want.Counted, want.Count, want.Index, got.Count = false, 0, 0, 0
		}
		if err != nil || describePage(got, q.Owner) != describePage(want, q.Owner) {
			t.Fatalf("%+v: %v\n got %s\nwant %s", q, err, describePage(got, q.Owner), describePage(want, q.Owner))
		}
	}
	foreign, _ := message.Read(original, message.Query{Owner: lobby, Max: 1})
	if _, err := r.mam(message.Query{Owner: carol, IDs: []string{foreign.First}, Max: 1}); !fault.Is(err, fault.NotFound) {
		t.Errorf("the ID of another archive: %v", err)
	}

	r.set("postgresql.servers", freeport.Address(t))
	if page, err := r.mam(message.Query{Owner: alice, Last: true, Max: 5}); err != nil || len(page.Messages) != 5 {
		t.Errorf("recent messages without the database: %d, %v", len(page.Messages), err)
	}
	if _, err := r.mam(message.Query{Owner: alice, Last: true, Max: 250}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("old messages without the database: %v", err)
	}
	if _, err := r.Search(t.Context(), compliance.Query{Max: 1}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("a search without the database: %v", err)
	}
}

func describePage(p message.Page, owner string) string {
	var b strings.Builder
	fmt.Fprintln(&b, p.First, p.Last, p.Complete, p.Counted, p.Count, p.Index)
	for _, m := range p.Messages {
		fmt.Fprintln(&b, m.ID(owner), m.Time.UnixMicro(), m.From, m.To, string(m.XML))
	}
	return b.String()
}

func testSearches(t *testing.T, r *rig) {
	random := rand.New(rand.NewPCG(3, 4))
	var times []time.Time
	for range 3 {
		r.now = r.now.Add(-40 * day) // the log's time stands still meanwhile
		times = append(times, r.fill(random, 300)...)
		r.drain()
	}
	r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.Private, Time: times[130], From: lobby + "/a", To: lobby + "/b", Room: lobby,
		RealFrom: alice, RealTo: bob, XML: chatXML(alice, bob, "latecomer"), Preserved: true}, nil))
	r.drain()
	r.wantSQL(`SELECT count(*) > 2 FROM muster.text_blocks`, "t")
	words := append([]string{"合", "议室", "dge", "latecomer", "w1eef", "absent", "%", "ok x"}, vocabulary...)
	for i := range 200 {
		q := compliance.Query{Reverse: random.IntN(2) == 0, Max: 40 + random.IntN(200), Words: []string{compliance.Fold(words[i%len(words)])}}
		for _, restrict := range []func(){
			func() { q.Words = nil }, func() { q.Words = append(q.Words, "budget") }, func() { q.Room = lobby }, func() { q.With = bob },
			func() {
				q.Participant = []compliance.Party{{JID: alice}, {JID: carol, Until: times[random.IntN(len(times))]}}
			},
			func() { q.Start = times[random.IntN(len(times))] }, func() { q.End = times[random.IntN(len(times))] },
			func() {
				q.With, q.WithNames = bob, []compliance.Party{{JID: carol, Until: times[random.IntN(len(times))]}}
			},
			func() { q.Domain = []string{"conference.example.com", "example.com", "ample.com"}[random.IntN(3)] },
			func() {
				for _, n := range random.Perm(len(times) / 20)[:5] {
					q.Stays = append(q.Stays, compliance.Stay{Room: lobby, From: times[20*n], Until: times[20*n+15]})
				}
			},
			func() { q.Types = []compliance.Type{compliance.Groupchat, compliance.Private} },
		} {
			if i >= len(words) && random.IntN(4) == 0 {
				restrict()
			}
		}
		unpaged := q
		unpaged.Max = math.MaxInt
		want := compliance.Search(r.messages, unpaged, math.MaxInt).Records
		var got []compliance.Record
		for next := q; ; {
			page, err := r.Search(t.Context(), next)
			if err != nil {
				t.Fatalf("%+v: %v", next, err)
			}
			if got, next.After = append(got, page.Records...), page.Next; page.Next.IsZero() {
				break
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v: found %d records, want %d; the first:\n%+v\n%+v", q, len(got), len(want), got[:min(1, len(got))], want[:min(1, len(want))])
		}
	}
}

type partitioned struct{}

var errPartitioned = errors.New("no quorum")

func (partitioned) Propose(context.Context, ...*log.Entry) ([]fsm.Result, error) {
	return nil, errPartitioned
}

// Both start on an empty database, so both migrate. The second is a partitioned node whose proposals are lost.
func testTwoExporters(t *testing.T, r *rig) {
	r.fill(rand.New(rand.NewPCG(5, 6)), 50)
	r.apply(compliance.CursorEntry(target, 0), message.MoveEntry(0, 0))
	stale := r.copy()
	stale.log = partitioned{}
	r.put(chat(alice, bob, "later", true))
	var both sync.WaitGroup
	for _, node := range []*rig{r, stale} {
		both.Go(func() {
			if err := node.try(); err != nil && !errors.Is(err, errPartitioned) {
				t.Error(err)
			}
		})
	}
	both.Wait()
	stale.fails(errPartitioned.Error())
	r.drain()
	count := 0
	message.EachArchival(r.messages, 0, func(*message.Archival) bool { count++; return true })
	r.wantSQL(`SELECT count(*) || '/' || count(DISTINCT number) FILTER (WHERE NOT superseded) FROM muster.messages`, fmt.Sprint(count, "/", count))
	r.wantGaps()
}

func testRejectedText(t *testing.T, r *rig) {
	r.drain()
	r.exec(`ALTER TABLE muster.messages ADD CHECK (body NOT LIKE '%poison%')`)
	bodies := []string{"one", "nul\x00", "poison", "bad\xff", "two"}
	for _, body := range bodies {
		r.put(chat(alice, bob, body, true))
	}
	name := compliance.Record{Type: compliance.Upload, From: alice, Transfer: &compliance.Transfer{Name: "nul\x00.txt"}}
	r.apply(compliance.RecordEntry(name, nil))
	r.moveAll()
	r.wantArchive(bob, strings.Join(bodies, " "))
	r.wantFound(compliance.Query{Words: []string{"poison"}}, "poison")
	r.wantFound(compliance.Query{Words: []string{"nul"}}, "nul\x00 nul\x00.txt")
	r.wantSQL(`SELECT count(message_string) || '/' || count(body_string) FROM muster.jm`, "5/2")
	if n := r.counts.rawOnly.Load(); n != 1 {
		t.Errorf("%d rejections counted", n)
	}
}

func (r *rig) rename(from, to string) {
	r.change(user.RenameEntry(from, to))
	for pending := user.PendingRenames(r.control); len(pending) > 0; pending = user.PendingRenames(r.control) { // an eviction may come first
		r.apply(message.RenameEntry(pending[0], pending[0].From))
		r.change(user.RenamedEntry(pending[0]))
	}
}

func testEdits(t *testing.T, r *rig) {
	const robert = "robert@example.com"
	r.put(chat(alice, bob, "recorded", true))
	r.put(chat(bob, alice, "plain", false))
	r.put(chat(alice, alice, "note", false))
	r.put(groupchat(bob, "room", true))
	r.moveAll()
	id := r.wantArchive(bob, "recorded plain")[0].ID(bob)

	r.rename(bob, robert)
	if _, err := r.mam(message.Query{Owner: robert, Max: 10}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("before the rename is exported: %v", err)
	}
	r.put(chat(carol, alice, "successor", false))
	r.rename(carol, bob)
	r.moveAll()
	if m := r.wantArchive(robert, "recorded plain"); len(m) == 0 || m[0].ID(robert) != id || !strings.Contains(string(m[0].XML), `to="`+robert) {
		t.Errorf("after the rename: %+v", m)
	}
	r.wantArchive(bob, "successor")
	if page, err := r.mam(message.Query{Owner: alice, With: robert, Max: 10}); err != nil || len(page.Messages) != 2 {
		t.Errorf("with the new JID: %+v, %v", page, err)
	}
	if m := r.wantArchive(lobby, "room"); len(m) == 0 || m[0].From != bob {
		t.Errorf("the room's author: %+v", m)
	}

	for _, owner := range []string{alice, lobby} {
		r.apply(message.PurgeEntry(owner, message.Last(r.messages)+1, false))
		r.wantArchive(owner, "")
		r.drain()
		r.wantArchive(owner, "")
	}
	r.wantArchive(robert, "recorded plain")
	r.wantRows("recorded plain room successor")
	r.wantFound(compliance.Query{Participant: []compliance.Party{{JID: bob}}}, "recorded room")
}

func testCorrections(t *testing.T, r *rig) {
	for _, inner := range []string{`id="a"><body>secret</body>`, `id="b"><body>vault</body><replace xmlns="urn:xmpp:message-correct:0" id="a"/>`} {
		put := groupchat(bob, "", false)
		put.XML = fmt.Appendf(nil, `<message from="%[1]s/b" to="%[1]s" type="groupchat" %s</message>`, lobby, inner)
		r.put(put)
	}
	r.moveAll()
	r.wantSQL(`UPDATE muster.messages SET retraction = false WHERE retraction RETURNING body`, "vault") // as release 1.5 exported it
	err := r.ReadArchive(t.Context(), r.messages, lobby, func(_ context.Context, from fsm.Reader) error {
		page, err := message.Read(from, message.Query{Owner: lobby, Max: 1})
		if got := revision.RoomHistory(from, lobby, page.Messages, nil); len(got) != 1 || !strings.Contains(string(got[0].XML), "vault") {
			t.Errorf("history: %+v", got)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func testModeration(t *testing.T, r *rig) {
	spam, _ := message.ByNumber(r.messages, r.put(groupchat(bob, "spam", true)))
	r.put(groupchat(bob, "fine", true))
	r.moveAll()
	notice := groupchat(alice, "", false)
	notice.XML = fmt.Appendf(nil, `<message from="%[1]s" to="%[1]s" type="groupchat"><retract xmlns="%s" id="%s"/></message>`, lobby, "urn:xmpp:message-retract:1", spam.ID(lobby))
	r.put(notice)
	for _, where := range []string{"on the node", "moved"} {
		err := r.ReadArchive(t.Context(), r.messages, lobby, func(_ context.Context, from fsm.Reader) error {
			page, err := message.Read(from, message.Query{Owner: lobby, Max: 2})
			if left := revision.RoomHistory(from, lobby, page.Messages, nil); len(left) != 1 || left[0].Number == spam.Number {
				t.Errorf("with the notice %s: %+v", where, left)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		r.moveAll()
	}
}

func testRetention(t *testing.T, r *rig) {
	r.put(chat(alice, alice, "expires", true))
	r.put(chat(bob, bob, "held", true))
	r.put(chat(bob, bob, "moved", false))
	r.moveAll()
	local := chat(bob, bob, "local", false)
	n := r.put(local)
	at := r.now
	r.now = r.now.Add(90 * day)
	r.put(chat(alice, alice, "recent", true))
	r.drain()

	r.change(compliance.PlaceEntry("case", "", alice, []string{bob}))
	r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.Chat, Time: at, From: bob, To: bob, XML: local.XML, Archive: n, Preserved: true}, nil))
	r.secure()
	r.set("compliance.retention", "720h")
	r.drain()
	r.wantFound(compliance.Query{}, "held moved local recent")
	r.wantArchive(alice, "expires recent")

	r.set("archive.max_age", "720h")
	r.wantArchive(alice, "recent")
	r.drain()
	r.set("archive.max_age", "0s")
	r.wantArchive(alice, "recent")
	r.wantRows("held moved local recent")

	r.change(compliance.ReleaseEntry("case"))
	r.drain()
	r.wantRows("recent")
	r.wantSQL(`SELECT count(*) FROM pg_inherits WHERE inhparent = 'muster.messages'::regclass`, "1")
}

func testUnusualExpiry(t *testing.T, r *rig) {
	r.Feature.change = func(_ context.Context, entries ...*log.Entry) error {
		r.change(entries...)
		return nil
	}
	r.put(chat("x@removed.test", "y@removed.test", "expires", true))
	r.put(chat(alice, bob, "stays", true))
	r.moveAll()
	r.now = r.now.Add(90 * day)
	r.put(chat(alice, bob, "recent", true))
	r.change(compliance.RuleEntry(compliance.Rule{Scope: compliance.Domain, Name: "example.com"}))
	r.set("compliance.retention", "720h")
	r.drain()
	r.wantFound(compliance.Query{}, "stays recent")
	if gaps := compliance.Gaps(r.control, compliance.RecordsExpired); len(gaps) != 1 {
		t.Errorf("stored gaps: %v", gaps)
	}
}

func testRestoredDatabase(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "one", true))
	r.drain()
	r.exec(`CREATE TEMP TABLE saved AS SELECT * FROM muster.export`)
	r.put(chat(alice, bob, "two", true))
	for _, damage := range []string{
		`DELETE FROM muster.messages WHERE body = 'two'; DELETE FROM muster.export; INSERT INTO muster.export SELECT * FROM saved`,
		`TRUNCATE muster.messages`, `TRUNCATE muster.export`, `DROP SCHEMA muster CASCADE`,
	} {
		r.drain()
		r.exec(damage)
		if _, err := r.Search(t.Context(), compliance.Query{Max: 1}); !fault.Is(err, fault.Unavailable) {
			t.Errorf("a search after %s: %v", damage, err)
		}
		r.drain()
		r.wantRows("one two")
	}

	r.moveAll()
	r.exec(`TRUNCATE muster.messages`)
	n := r.put(chat(alice, bob, "three", true))
	r.fails("accept-loss")
	if _, err := r.mam(message.Query{Owner: bob, Max: 10}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("an incomplete archive: %v", err)
	}
	r.apply(message.TrimEntry(n+1), message.MoveEntry(n+1, 0), compliance.DropEntry(n+1))
	if _, err := r.acceptLoss(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	r.drain()
	r.wantRows("three")
	r.wantArchive(bob, "three")
	page, err := r.Search(t.Context(), compliance.Query{Max: 1})
	stored := compliance.Gaps(r.control, compliance.AcceptedLoss)
	if err != nil || len(stored) != 1 || !stored[0].End.Equal(page.Records[0].Time) || len(page.Gaps) != 1 || !page.Gaps[0].End.Equal(stored[0].End) {
		t.Errorf("stored gaps %v, in the database %v: %v", stored, page.Gaps, err)
	}
}

// restored returns the cluster that a backup of this moment becomes.
func (r *rig) restored(id string) *rig {
	next := r.copy()
	next.now = next.now.Add(day)
	next.change(cluster.InitEntry(cluster.Init{ID: id, Name: "acme", Version: log.NewestVersion, Node: firstNode, Replaces: "c-1"}),
		restore.RecordEntry(restore.Source{ClusterID: "c-1", Taken: r.now}))
	return next
}

func testRestoredCluster(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "moved", true))
	r.moveAll()
	r.put(chat(alice, bob, "shared", true))
	next := r.restored("c-2")
	r.put(chat(alice, bob, "lost", true))
	r.drain()
	if err := r.admit("k", "pending"); err != nil {
		t.Fatal(err)
	}

	next.put(chat(alice, bob, "new", true))
	next.fails("confirm-restore")
	if next.admit("k2", "trial") == nil {
		t.Error("a trial cluster wrote to the database")
	}
	next.wantArchive(bob, "moved shared new")
	next.change(restore.ConfirmEntry())
	next.moveAll()
	next.wantRows("moved shared lost new pending")
	next.wantFound(compliance.Query{With: bob}, "moved shared lost new pending")
	next.wantArchive(bob, "moved shared new")
	r.fails("has taken over")
}

func testRollback(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "shared", true))
	r.drain()
	snapshot := r.copy()
	for _, body := range []string{"lost1", "lost2"} {
		r.put(chat(alice, bob, body, true))
	}
	r.drain()
	snapshot.now = r.now.Add(time.Hour)
	snapshot.drain()
	snapshot.put(chat(alice, bob, "new", true))
	snapshot.moveAll()
	snapshot.wantRows("shared lost1 lost2 new")
	snapshot.wantArchive(bob, "shared new")
	snapshot.set("compliance.retention", "24h")
	snapshot.drain()
	snapshot.wantRows("shared lost1 lost2 new") // until archive.max_age
}

func (r *rig) admitTo(g *gate, key string, xml []byte) error {
	p, err := stanza.ParsePacket(xml)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	_, err = g.Admit(ctx, router.Submission{Message: p, Key: key})
	return err
}

func (r *rig) admit(key, body string) error {
	return r.admitTo(&gate{f: r.Feature}, key, chatXML(alice, bob, body))
}

func testBlocking(t *testing.T, r *rig) {
	if err := r.admit("early", "early"); !fault.Is(err, fault.Unavailable) {
		t.Errorf("without a schema: %v", err)
	}
	r.drain()
	r.now = time.Now()
	r.exec(`ALTER TABLE muster.pending ADD CHECK (body <> 'm7')`)
	g, puts := &gate{f: r.Feature}, make([]message.Put, 100)
	var all sync.WaitGroup
	for i := range puts {
		key := fmt.Sprint("m", i)
		puts[i] = chat(alice, bob, key, false)
		puts[i].Record = compliance.Attachment(compliance.Record{Type: compliance.Chat, From: alice + "/desk", To: bob, Key: key})
		for range 2 {
			all.Go(func() {
				if err := r.admitTo(g, key, puts[i].XML); err != nil {
					t.Error(err)
				}
			})
		}
	}
	all.Wait()
	r.wantSQL(`SELECT count(*) FROM muster.jm`, "100")
	r.wantSQL(`SELECT count(DISTINCT xmin::text) < 50 FROM muster.pending`, "t")
	for _, put := range puts {
		r.put(put)
	}
	r.drain()
	r.wantSQL(`SELECT count(*) FROM muster.pending`, "0")

	if err := errors.Join(r.admitTo(g, "resent", puts[0].XML), r.admit("bounces", "bounces")); err != nil {
		t.Fatal(err)
	}
	r.wantSQL(`SELECT count(*) FROM muster.jm`, "101")
	r.exec(`UPDATE muster.pending SET sent_at = sent_at - interval '2 min'`)
	r.drain()
	r.wantSQL(`SELECT count(*) FROM muster.pending`, "0")
	r.wantSQL(`SELECT count(*) FROM muster.jm`, "100")

	r.set("postgresql.blocking", "true")
	defer r.stopped.Store(true)
	r.exec(`BEGIN; LOCK muster.pending`)
	first, second := r.admitTo(g, "hung1", puts[0].XML), r.admitTo(g, "hung2", puts[1].XML)
	if first == nil || second == nil || errors.Unwrap(first) != errors.Unwrap(second) || len(r.Alarms()) != 1 {
		t.Errorf("the second message must fail by the first one's timeout, with an alarm: %v, %v, %v", first, second, r.Alarms())
	}
	r.exec(`COMMIT`)
	for limit := time.Now().Add(time.Minute); len(r.Alarms()) > 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatalf("without a further message, the alarm stays: %v", r.Alarms())
		}
	}
	if err := r.admitTo(g, "recovered", puts[2].XML); err != nil {
		t.Error(err)
	}
	r.wantSQL(`SELECT key FROM muster.pending WHERE key NOT LIKE 'hung%'`, "recovered")

	r.set("postgresql.servers", "")
	if got := r.Alarms(); len(got) != 1 || got[0].Name != alarmFailed.Name {
		t.Errorf("blocking mode without a server: %v", got)
	}
}

func testHoldOnPrivateMessages(t *testing.T, r *rig) {
	for _, body := range []string{"unrecorded", "recorded"} {
		xml := fmt.Appendf(nil, `<message from="%s/desk" to="%s/b" type="chat"><body>%s</body><x xmlns="%s"/></message>`, alice, lobby, body, stanza.NSMUCUser)
		if body == "recorded" {
			r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.Private, From: lobby + "/a", To: lobby + "/b", Room: lobby, RealFrom: alice, RealTo: bob, XML: xml}, nil))
		}
		r.put(message.Put{From: alice, To: lobby, XML: xml, SenderID: rand.Uint64(), RecipientID: rand.Uint64(), KeepSent: true})
	}
	r.moveAll()
	r.change(compliance.PlaceEntry("case", "", carol, []string{alice}))
	r.drain()
	r.wantFound(compliance.Query{}, "unrecorded recorded")
	r.wantRows("unrecorded recorded")
}

func testRefusals(t *testing.T, r *rig) {
	refused := func(r *rig, want string) {
		t.Helper()
		r.fails(want)
		if report, err := r.test(t.Context(), nil); err != nil || !report.Failed || !strings.Contains(fmt.Sprint(report.Steps), want) {
			t.Errorf("the connection test says %+v, %v; want %q", report, err, want)
		}
	}
	standby := newDatabase(t, r.server, "ENCODING 'LATIN1' TEMPLATE template0")
	r.set("postgresql.database", standby)
	refused(r, "LATIN1")
	r.exec("ALTER DATABASE " + standby + " SET default_transaction_read_only = on")
	refused(r, "standby")
	r.set("postgresql.database", postgrestest.Name)

	r.set("postgresql.authorities", "")
	refused(r, "not trusted")
	r.set("postgresql.authorities", r.server.Certificate())

	r.set("postgresql.servers", freeport.Address(t)+" "+r.server.Address)
	r.put(chat(alice, bob, "second", true))
	r.drain()
	r.wantRows("second")

	other := rigOver(t, r.server, fsmtest.NewStore(), fsmtest.NewStore(), r.now)
	other.found("c-9")
	refused(other, "another cluster")
	if other.admit("k", "foreign") == nil {
		t.Error("another cluster wrote to the database")
	}

	r.set("postgresql.servers", r.server.Address)
	r.exec(`CREATE OR REPLACE FUNCTION muster.schema_version() RETURNS integer LANGUAGE sql AS 'SELECT 99'`)
	refused(r, "schema version 99")

	r.vault = fixedVault("wrong")
	r.fails("password authentication failed")
	if state := r.client.system.Status().State; state != outside.Suspended {
		t.Errorf("after a wrong password: %s", state)
	}
}
