package scenarios_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/compliance"
	record "muster/feature/compliance/state"
	directory "muster/feature/directory/state"
	files "muster/feature/files/state"
	retention "muster/feature/message"
	message "muster/feature/message/state"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/log"
	"muster/monitor"
	"muster/router/jobs"
)

// The kinds of data in a deletionWorld. Nothing protects the plain ones.
const (
	plainMessage    = "plain message"
	plainRoom       = "plain room message"
	plainRecord     = "plain record"
	plainFile       = "plain file"
	offlineMessage  = "undelivered message"
	heldMessage     = "held message from before recording"
	heldRoom        = "held room message from before recording"
	heldRecord      = "held record"
	heldFile        = "file of a held user"
	heldAttachment  = "attachment of a held record"
	ruledRecord     = "record under a longer rule"
	ruledAttachment = "attachment of a retained record"
	plainAttachment = "attachment of a plain record"
)

const testGrace = 10 * time.Minute

// deletionWorld has every kind of data. hal is under a legal hold, and tara's records are retained forever.
type deletionWorld struct {
	*world
	exists map[string]func() bool
	rooms  []jid.JID
}

func at(name string) string { return name + "@" + domain }

func withDeletionWorld(t *testing.T, test func(*deletionWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &deletionWorld{world: newCluster(t, 1, withPart(hugeArchive{})), exists: map[string]func() bool{}}
		defer w.close()
		for _, name := range []string{"ann", "ben", "hal", "tara", "otto"} {
			w.addUser(name, false)
		}
		w.startRecording(false)
		w.must(config.SetEntry("retention.grace", testGrace.String(), 0))
		w.fill()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		runner := jobs.NewRunner(w.machine, w.router.Logger())
		runner.Add(retention.NewRetention(retention.RetentionConfig{Control: w.machine, ControlLog: w.router.Proposer(), Messages: w.messages, Keeper: keeper{w.world},
			CatchUp: func(context.Context) error { return nil }, DiskUsage: hugeArchive{}.ArchiveSize, Logger: slog.New(slog.DiscardHandler),
			Holder: func(owner string) (time.Time, bool) {
				return time.Time{}, user.Exists(w.machine, owner) || !strings.HasSuffix(owner, "@"+domain)
			},
			Gone: func(uint32, uint64) (time.Time, bool) { return time.Time{}, false }}).Job())
		go runner.Run(ctx, func(jobs.Placement) bool { return true })
		time.Sleep(time.Minute)
		test(w)
	})
}

type hugeArchive struct{}

func (hugeArchive) ArchiveSize() uint64 { return 1 << 40 }

func (w *deletionWorld) compliance() *compliance.Feature {
	for _, f := range w.features {
		if c, ok := f.(*compliance.Feature); ok {
			return c
		}
	}
	return nil
}

func (w *deletionWorld) write(e *log.Entry) []byte {
	results, err := keeper{w.world}.Propose(context.Background(), e)
	if err != nil || results[0].Err != nil {
		w.t.Fatal(err, results)
	}
	return results[0].Value
}

func (w *deletionWorld) fill() {
	recorded := func(text string) func() bool {
		return func() bool {
			return slices.ContainsFunc(w.recorded(0), func(line string) bool { return strings.HasSuffix(line, " "+text) })
		}
	}
	stanza := func(from, to, text string) []byte {
		return []byte("<message type='chat' from='" + from + "/x' to='" + to + "'><body>" + text + "</body></message>")
	}
	store := func(kind, from, to string, queue int) {
		n, _ := message.PutResult(w.write(message.PutEntry(message.Put{From: from, To: to, XML: stanza(from, to, kind), KeepSent: strings.HasSuffix(to, "@"+domain), KeepReceived: true, Limit: queue})))
		w.exists[kind] = func() bool { _, ok := message.ByNumber(w.messages, n); return ok || recorded(kind)() }
	}
	upload := func(kind, owner string) string {
		id := strings.ReplaceAll(kind, " ", "-")
		w.must(files.PutEntry(files.File{ID: id, Owner: owner, Name: "a.pdf", Size: 1, Digest: bytes.Repeat([]byte{1}, 32), Copy: id + ".x", Holders: []uint32{1}}))
		w.exists[kind] = func() bool { _, ok := files.Get(w.machine, id); return ok }
		return id
	}
	link := func(kind, to, file string) {
		w.write(record.RecordEntry(record.Record{Type: record.Chat, From: at("ann"), To: to, XML: stanza(at("ann"), to, kind), Files: []string{upload(file, at("ann"))}}, []byte(kind)))
		w.exists[kind] = recorded(kind)
	}
	store(offlineMessage, at("ann"), at("otto"), 10)
	store(plainMessage, at("ann"), at("ben"), 0)
	store(heldMessage, at("ann"), at("hal"), 0)
	for kind, author := range map[string]string{plainRoom: "ann", heldRoom: "hal"} {
		room := jid.MustParse(author + "@conference." + domain)
		w.run("room.create", map[string]any{"room": room.String(), "owner": at(author)})
		store(kind, at(author), room.String(), 0)
		w.rooms = append(w.rooms, room)
	}
	link(plainRecord, at("ben"), plainAttachment)
	link(heldRecord, at("hal"), heldAttachment)
	link(ruledRecord, at("tara"), ruledAttachment)
	upload(plainFile, at("ann"))
	upload(heldFile, at("hal"))
	w.must(directory.ChangeEntry("g1", "Traders", []string{at("tara")}, nil))
	w.mustOfficer("retain", map[string]any{"scope": "group", "name": "Traders", "period": "forever"}, nil)
	w.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{at("hal")}}, nil)
}

func (w *deletionWorld) call(name string, in map[string]any, out any) error {
	return w.router.Executor().Call(operation.As(context.Background(), operation.Caller{Name: at("root"), Role: operation.Administrator}), name, in, out)
}

func (w *deletionWorld) run(name string, in map[string]any) {
	w.t.Helper()
	if err := w.call(name, in, nil); err != nil {
		w.t.Fatalf("%s: %v", name, err)
	}
}

func (w *deletionWorld) wantDeleted(when string, want ...string) {
	w.t.Helper()
	for kind, exists := range w.exists {
		if deleted := !exists(); deleted != slices.Contains(want, kind) {
			w.t.Errorf("%s: %s: deleted is %v", when, kind, deleted)
		}
	}
}

func (w *deletionWorld) alarmed() bool {
	return slices.ContainsFunc(w.compliance().Alarms(), func(a monitor.Alarm) bool { return a.Name == "retention-pending" })
}

func (w *deletionWorld) eachFile(fn func(id string)) {
	var ids []string
	files.Each(w.machine, "", func(f files.File) bool { ids = append(ids, f.ID); return true })
	for _, id := range ids {
		fn(id)
	}
}

// deletionPaths are the ways in which data on the nodes is deleted. Each deletes exactly what it lists.
// feature/postgres has the same table for the database.
var deletionPaths = []struct {
	name, value string // of a limit
	age         time.Duration
	run         func(*deletionWorld)
	counted     int64 // by the preview
	deletes     []string
}{
	{name: "archive.max_age", value: "1s", counted: 5, deletes: []string{plainMessage, plainRoom, offlineMessage}},
	{name: "archive.max_bytes", value: "1", counted: 4, deletes: []string{plainMessage, plainRoom}},
	{name: "compliance.retention", value: "1s", counted: 1, deletes: []string{plainRecord}},
	{name: "files.expiry", value: "1h", age: time.Hour, counted: 3, deletes: []string{plainFile}},
	{name: "domain:" + domain, deletes: []string{plainRecord}, run: func(w *deletionWorld) {
		w.must(record.RuleEntry(record.Rule{Scope: record.Domain, Name: domain, Period: time.Second}))
	}},
	{name: "deleting all users", deletes: []string{plainMessage, offlineMessage, plainFile}, run: func(w *deletionWorld) {
		for _, name := range []string{"ann", "ben", "hal", "tara", "otto"} {
			w.must(user.DeleteEntry(at(name)))
		}
	}},
	{name: "destroying all rooms", deletes: []string{plainRoom}, run: func(w *deletionWorld) {
		for _, room := range w.rooms {
			w.run("room.destroy", map[string]any{"room": room.String()})
		}
	}},
	{name: "deleting all files", deletes: []string{plainFile}, run: func(w *deletionWorld) {
		w.eachFile(func(id string) {
			err := w.call("file.delete", map[string]any{"files": []string{id}}, nil)
			if f, _ := files.Get(w.machine, id); strings.Contains(id, "held") != (err != nil) || err == nil && f.ID != "" && !f.Orphan {
				w.t.Errorf("deleting %s: %v, %+v", id, err, f)
			}
		})
	}},
}

func TestEveryDeletionSparesProtectedData(t *testing.T) {
	for _, path := range deletionPaths {
		t.Run(path.name, func(t *testing.T) {
			t.Parallel()
			withDeletionWorld(t, func(w *deletionWorld) {
				time.Sleep(path.age)
				run := path.run
				if run == nil {
					var preview compliance.Deletions
					err := w.call("retention.preview", map[string]any{"name": path.name, "value": path.value}, &preview)
					if d := preview.Deletions; err != nil || len(d) != 1 || d[0].Count != path.counted || !d[0].Complete {
						t.Errorf("preview: %+v, %v; want %d", preview, err, path.counted)
					}
					run = func(w *deletionWorld) { w.must(config.SetEntry(path.name, path.value, 0)) }
				}
				if !strings.Contains(path.name, " ") { // a limit
					run(w)
					time.Sleep(testGrace / 2)
					if w.wantDeleted("in the grace period"); !w.alarmed() {
						t.Error("no alarm announces the deletion")
					}
					w.run("retention.cancel", map[string]any{"name": path.name})
					time.Sleep(testGrace)
					w.wantDeleted("after canceling")
					run(w)
					time.Sleep(testGrace - time.Minute)
					w.wantDeleted("in the second grace period")
				} else {
					run(w)
				}
				time.Sleep(5 * time.Minute)
				if w.wantDeleted("at the end", path.deletes...); w.alarmed() {
					t.Error("the alarm stays")
				}
			})
		})
	}
}

// TestAttachmentsEndWithTheirRecords: the files of a deleted user go when their records expire or their hold is released.
func TestAttachmentsEndWithTheirRecords(t *testing.T) {
	withDeletionWorld(t, func(w *deletionWorld) {
		w.must(user.DeleteEntry(at("ann")))
		w.must(config.SetEntry("compliance.retention", "1s", 0))
		time.Sleep(testGrace + 5*time.Minute)
		gone := []string{plainFile, plainRecord, plainAttachment}
		w.wantDeleted("after retention", gone...)

		w.mustOfficer("release", map[string]any{"name": "case", "reason": "settled"}, nil)
		w.mustOfficer("retain", map[string]any{"scope": "group", "name": "Traders", "period": "default"}, nil)
		time.Sleep(testGrace / 2)
		gone = append(gone, heldRecord, heldAttachment)
		w.wantDeleted("while the removed rule applies", gone...)
		time.Sleep(testGrace)
		w.wantDeleted("at the end", append(gone, ruledRecord, ruledAttachment)...)
	})
}

// TestHarmlessRetentionChanges: a change that deletes nothing takes effect at once, and a restore starts a grace period.
func TestHarmlessRetentionChanges(t *testing.T) {
	withDeletionWorld(t, func(w *deletionWorld) {
		w.must(config.SetEntry("compliance.retention", "20m", 0))
		time.Sleep(15 * time.Minute)
		if w.alarmed() {
			t.Error("an alarm, although nothing was old enough")
		}
		w.must(restore.RecordEntry(restore.Source{ClusterID: "c-0"}))
		time.Sleep(testGrace - 2*time.Minute)
		if w.wantDeleted("after the restore"); !w.alarmed() {
			t.Error("no alarm announces that retention resumes")
		}
		time.Sleep(5 * time.Minute)
		w.wantDeleted("at the end", plainRecord)
	})
}
