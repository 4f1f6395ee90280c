package scenarios_test

import (
	"fmt"
	"io"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/compliance/deletiontest"
	uploads "muster/feature/filetransfer/files"
	files "muster/feature/filetransfer/files/state"
	directory "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/operations/migration"
	"muster/feature/peering"
	record "muster/feature/records/state"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/testutil/simnet"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
)

// deletionPaths are the rows for deletiontest.Paths. Each deletes exactly what it lists.
// feature/compliance/postgres has the same table for the database.
var deletionPaths = []struct {
	name, value string // of a limit
	files       fileSetup
	run         func(*deletionWorld)
	counted     int64 // by the preview
	deletes     []string
}{
	{name: "archive.max_age", value: "1s", counted: 10, deletes: []string{plainMessage, plainRoom, offlineMessage, plainFile}},
	{name: "archive.max_bytes", value: "1", counted: 4, deletes: []string{plainMessage, plainRoom}},
	{name: "compliance.retention", value: "1s", counted: 1, deletes: []string{plainRecord}},
	{name: "files.expiry", value: "1h", files: fileSetup{age: time.Hour}, counted: 5, deletes: []string{plainFile}},
	{name: "domain:" + domain, deletes: []string{plainRecord}, run: func(w *deletionWorld) {
		w.must(record.RuleEntry(record.Rule{Scope: record.Domain, Name: domain, Period: time.Second}))
	}},
	{name: "members:Interns", deletes: []string{plainRecord}, run: func(w *deletionWorld) {
		everyone := []string{at("ann"), at("ben"), at("hal"), at("tara")}
		w.must(directory.RosterEntry("g2", "Interns", nil, everyone))
		time.Sleep(time.Second)
		w.must(directory.RosterEntry("g2", "Interns", everyone, nil))
	}},
	{name: "deleting all users", deletes: []string{plainMessage, offlineMessage, plainFile}, run: (*deletionWorld).deleteUsers},
	{name: "the end of account.deleted_retention", deletes: []string{plainMessage, offlineMessage}, run: func(w *deletionWorld) {
		w.must(config.SetEntry("account.deleted_retention", "1h", 0))
		for _, name := range deletionUsers {
			w.must(user.DeleteEntry(w.machine, at(name)))
		}
		if err := w.call("user.purge", map[string]any{"user": "ann", "delete": true}, nil); !fault.Is(err, fault.NotFound) {
			w.t.Errorf("repeating user delete --purge: %v", err)
		}
		time.Sleep(time.Hour - time.Minute)
		w.wantDeleted("while the users can be restored")
		time.Sleep(3 * time.Minute)
		if err := w.call("user.purge", map[string]any{"user": "hal"}, nil); !fault.Is(err, fault.NotAllowed) || len(user.DeletedWith(w.machine, at("hal"))) != 1 {
			w.t.Errorf("purging a held user: %v", err)
		}
	}},
	{name: "importing over deleted users", deletes: []string{plainMessage, offlineMessage}, run: importOverDeletedUsers},
	{name: "moving all users to a peer", deletes: []string{plainMessage, offlineMessage}, run: moveUsers},
	{name: "destroying all rooms", deletes: []string{plainRoom}, run: func(w *deletionWorld) {
		for _, room := range w.rooms {
			w.run("room.destroy", map[string]any{"room": room.String()})
		}
	}},
	{name: "erasing the askers of a duty", deletes: []string{plainConversation}, run: eraseAskers},
	{name: "erasing the messages of all files", deletes: []string{plainFile}, run: eraseFileMessages},
	{name: "deleting all files", deletes: []string{plainFile}, run: func(w *deletionWorld) {
		for _, kind := range fileKinds {
			err := w.call("file.delete", map[string]any{"files": []string{keyOf(kind)}}, nil)
			if f, _ := files.Get(w.machine, keyOf(kind)); strings.Contains(kind, "held") != (err != nil) || err == nil && f.ID != "" && !f.Orphan {
				w.t.Errorf("deleting %s: %v, %+v", kind, err, f)
			}
		}
	}},
	{name: "the end of a quarantine", files: fileSetup{age: 7 * 24 * time.Hour}, deletes: []string{plainFile}, run: func(w *deletionWorld) {
		for _, kind := range fileKinds {
			w.must(files.JudgeEntry(keyOf(kind), files.Refused, "a virus"))
		}
	}},
	{name: "orphans on disk", files: fileSetup{rowless: true}, deletes: []string{plainFile}, run: func(w *deletionWorld) {
		w.must(config.SetEntry("files.orphan_retention", "10m", 0))
		time.Sleep(15 * time.Minute)
	}},
	{name: bucketSweep, files: fileSetup{rowless: true}, deletes: []string{plainFile}, run: func(w *deletionWorld) {
		w.must(config.SetEntry("files.bucket_key", w.bucket.Key, 0))
		w.must(config.SetEntry("files.bucket", w.bucket.Address, 0))
	}},
}

const bucketSweep = "the bucket sweep"

func importOverDeletedUsers(w *deletionWorld) {
	accounts, history := map[string]string{}, regexp.MustCompile(`(?s)<archive.*</archive>|<offline-messages.*</offline-messages>`)
	for _, name := range deletionUsers {
		accounts[name] = history.ReplaceAllString(w.whole(at(name)), "")
	}
	reimport := func(name string) error {
		w.must(user.EraseEntry(at(name)))
		_, err := w.tryOperation("user.import", &migration.Piece{User: at(name), XML: accounts[name], Recreate: true})
		return err
	}
	for _, name := range deletionUsers {
		if err := reimport(name); err != nil {
			w.t.Errorf("importing %s: %v", name, err)
		}
	}
}

func moveUsers(w *deletionWorld) {
	w.peer.must(config.SetEntry("peering.accept_moves_from", "a", 0))
	for _, name := range deletionUsers {
		err := w.call("user.move", map[string]any{"users": []string{at(name)}, "to": "b"}, nil)
		time.Sleep(time.Minute)
		if moved := user.Exists(w.peer.machine, at(name)) && !user.Exists(w.machine, at(name)); moved != (name != "hal") || moved != (err == nil) {
			w.t.Errorf("%s: moved is %v, %v", name, moved, err)
		}
	}
	if len(message.Queue(w.peer.messages, at("otto"))) != 1 {
		w.t.Error("the peer lacks the undelivered message")
	}
}

// bucketOutsideBubble returns a store that closes each connection, because an open one would stop the virtual clock.
func bucketOutsideBubble(t *testing.T) *buckettest.Store {
	store := buckettest.New(t)
	server := httptest.NewUnstartedServer(store)
	server.Config.SetKeepAlivesEnabled(false)
	server.Config.ReadHeaderTimeout = 3 * time.Second // the HTTP client keeps a connection that it dialed but did not use
	server.Start()
	t.Cleanup(server.Close)
	store.Address = server.URL + "/files"
	return store
}

func TestEveryDeletionSparesProtectedData(t *testing.T) {
	slow.Test(t)
	var rows []string
	for _, path := range deletionPaths {
		rows = append(rows, path.name)
		t.Run(path.name, func(t *testing.T) {
			if t.Parallel(); path.name == bucketSweep {
				path.files.bucket = bucketOutsideBubble(t)
			}
			withDeletionWorld(t, path.files, func(w *deletionWorld) {
				run := path.run
				if run == nil {
					var preview complianceapi.Deletions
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
	deletiontest.RequireRows(t, deletiontest.Nodes, rows)
}

// TestHoldCoversDeletedUsersFiles: the files of a user who can be restored belong to an alias that the hold does not list.
func TestHoldCoversDeletedUsersFiles(t *testing.T) {
	withDeletionWorld(t, fileSetup{age: time.Hour}, func(w *deletionWorld) {
		w.must(config.SetEntry("account.deleted_retention", "720h", 0))
		w.must(user.DeleteEntry(w.machine, at("hal")))
		w.must(config.SetEntry("files.expiry", "1h", 0))
		time.Sleep(testGrace + 5*time.Minute)
		w.wantDeleted("after the expiry", plainFile)
	})
}

// TestAttachmentsEndWithTheirRecords: the files of a purged user go when their records expire or their hold is released.
func TestAttachmentsEndWithTheirRecords(t *testing.T) {
	withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
		w.must(user.PurgeEntry(at("ann")))
		w.must(config.SetEntry("compliance.retention", "1s", 0))
		time.Sleep(testGrace + 5*time.Minute)
		gone := []string{plainFile, plainRecord, plainAttachment}
		w.wantDeleted("after retention", gone...)

		w.mustOfficer("release", map[string]any{"name": "case", "reason": "settled"}, nil)
		time.Sleep(testGrace + 5*time.Minute)
		w.mustOfficer("retain", map[string]any{"scope": "group", "name": "Traders", "period": "default"}, nil)
		time.Sleep(testGrace / 2)
		gone = append(gone, heldRecord, heldAttachment)
		w.wantDeleted("while the removed rule applies", gone...)
		time.Sleep(testGrace)
		w.wantDeleted("at the end", append(gone, ruledRecord, ruledAttachment)...)
	})
}

// TestReleasedHoldWaits: a hold outlasts its release by the grace period, during which the release can be undone.
func TestReleasedHoldWaits(t *testing.T) {
	slow.Test(t)
	withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
		for name, undo := range map[string]func(){
			"canceled": func() {
				if err := w.call("retention.cancel", map[string]any{"name": "hold:case"}, nil); err != nil {
					t.Error(err)
				}
			},
			"placed again": func() { w.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{at("ann")}}, nil) },
			"restored":     func() { w.must(restore.RecordEntry(restore.Source{ClusterID: "c-0"})) },
		} {
			w.mustOfficer("release", map[string]any{"name": "case", "reason": "mistake"}, nil)
			time.Sleep(testGrace / 2)

			var pending complianceapi.Deletions
			if err := w.call("retention.pending", nil, &pending); err != nil || !w.alarmed() || !strings.Contains(fmt.Sprint(pending), "hold:case") {
				t.Errorf("%s: alarm: %v; pending: %+v, %v", name, w.alarmed(), pending, err)
			}

			undo()
			time.Sleep(testGrace)

			var list complianceapi.HoldList
			w.mustOfficer("holds", nil, &list)
			if len(list.Holds) != 1 || !list.Holds[0].Ends.IsZero() {
				t.Fatalf("%s: %+v", name, list)
			}
		}
	})
}

// TestHarmlessRetentionChanges: a change that deletes nothing takes effect at once, and a restore starts a grace period.
func TestHarmlessRetentionChanges(t *testing.T) {
	withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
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

// TestPeersKeepTheirAttachments: a file stays while a peer is silent or has a record of it, and only its exports get it.
func TestPeersKeepTheirAttachments(t *testing.T) {
	slow.Test(t)
	withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
		alarmed := func() bool {
			return slices.ContainsFunc(w.uploads().Alarms(), func(a health.Alarm) bool { return a.Name == "files-peer" })
		}
		w.network.Cut(peerHost(1, "a"), peerHost(1, "b"))
		w.must(user.PurgeEntry(at("ann")))
		time.Sleep(20 * time.Minute)
		if w.wantDeleted("while the peer is unreachable"); !alarmed() {
			t.Error("no alarm says that deletions wait")
		}
		refused := func(why string) {
			t.Helper()
			peer := featureOf[*peering.Feature](w.node).Peers()[0].Name
			if err := w.call("peer.remove", map[string]any{"peer": peer}, nil); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), why) {
				t.Fatalf("removing the peer: %v", err)
			}
		}
		refused("does not say")
		w.network.HealAll()
		time.Sleep(3 * time.Minute)
		if w.wantDeleted("once the peer has answered", plainFile); alarmed() {
			t.Error("the alarm stays")
		}
		refused("would delete 2 files")

		theirs := featureOf[*uploads.Feature](w.peer.node)
		if _, err := theirs.Find(w.t.Context(), keyOf(peerAttachment)); !fault.Is(err, fault.NotFound) {
			t.Errorf("a download of the withdrawn file: %v", err)
		}
		_, content, err := theirs.Evidence(w.t.Context(), keyOf(peerAttachment))
		if err != nil {
			w.t.Fatal(err)
		}
		if got, err := io.ReadAll(content); string(got) != peerAttachment || err != nil {
			t.Errorf("the peer exports %q, %v", got, err)
		}

		w.peer.must(config.SetEntry("compliance.retention", "1s", 0))
		time.Sleep(time.Hour)
		w.wantDeleted("after the peer's retention", plainFile, peerAttachment)
	})
}

// TestPeerKeepsFileOfUnrecordedSender: the cluster that has the file records nothing and has no hold.
func TestPeerKeepsFileOfUnrecordedSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		w, peer := newCluster(t, 1, onPeerNetwork(t, network, "a")), newCluster(t, 1, onPeerNetwork(t, network, "b"))
		defer w.close()
		defer peer.close()
		w.addUser("ann", false)
		peer.addUser("pat", false)
		peer.startRecording(true)
		pairWorlds(t, w, peer, "pat")
		for _, kind := range []string{plainFile, peerAttachment} {
			w.must(files.PutEntry(files.File{ID: keyOf(kind), Owner: at("ann"), Digest: make([]byte, 32), Copy: keyOf(kind) + ".x", Holders: []uint32{1}}))
		}
		w.login("ann/desk").send("<message type='chat' to='" + at("pat") + "'><body>https://example.com/files/" + keyOf(peerAttachment) + "/a.pdf</body></message>")
		time.Sleep(10 * time.Second)
		w.must(user.PurgeEntry(at("ann")))
		time.Sleep(3 * time.Minute)
		_, plain := files.Get(w.machine, keyOf(plainFile))
		if linked, _ := files.Get(w.machine, keyOf(peerAttachment)); plain || !linked.Orphan {
			t.Errorf("the plain file stays: %v; the linked one is %+v", plain, linked)
		}
	})
}

// TestCanceledJoin: the rule of a group then shortens only the new members' future records.
func TestCanceledJoin(t *testing.T) {
	withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
		w.addUser("newt", false)
		w.must(directory.RosterEntry("g2", "Interns", []string{at("newt")}, nil))
		if time.Sleep(time.Minute); w.alarmed() {
			t.Error("an alarm for a member without records")
		}
		w.must(directory.RosterEntry("g2", "Interns", []string{at("ann"), at("ben")}, nil))
		time.Sleep(time.Minute)
		var pending complianceapi.Deletions
		err := w.call("retention.pending", nil, &pending)
		if d := pending.Deletions; err != nil || len(d) != 1 || d[0].Name != "members:Interns" || d[0].Count != 1 || !strings.Contains(d[0].Summary, at("ben")) {
			t.Errorf("pending: %+v, %v", pending, err)
		}
		w.run("retention.cancel", map[string]any{"name": "members:interns"})
		time.Sleep(time.Second)
		before := len(w.recorded(0))
		w.writeMessageLog(record.RecordEntry(record.Record{Type: record.Chat, From: at("ann"), To: at("ben")}, []byte("later")))
		time.Sleep(2 * testGrace)
		if w.wantDeleted("after canceling"); w.alarmed() || len(w.recorded(0)) != before {
			t.Errorf("alarm: %v; records: %q", w.alarmed(), w.recorded(0))
		}
	})
}
