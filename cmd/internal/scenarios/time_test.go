package scenarios_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	files "muster/feature/filetransfer/files/state"
	directory "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/operations/clock"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/testutil/slow"
	"muster/log"
)

func (w *world) wantTimeAlarms(want ...string) {
	w.t.Helper()
	var got []string
	for _, a := range featureOf[*clock.Feature](w.node).Alarms() {
		got = append(got, a.Name)
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("alarms %v, want %v", got, want)
	}
}

func TestDeletionWaitsAfterAJump(t *testing.T) {
	slow.Test(t)
	for name, c := range map[string]struct {
		files    fileSetup
		settings []string
		prepare  func(*deletionWorld)
		deletes  []string
	}{
		"age": {settings: []string{"archive.max_age", "1h", "compliance.retention", "1h", "files.expiry", "1h"},
			deletes: []string{plainMessage, plainRoom, offlineMessage, plainRecord, plainFile, plainAttachment}},
		"pending change": {settings: []string{"compliance.retention", "1s"}, deletes: []string{plainRecord}},
		"new members": {deletes: []string{plainRecord}, prepare: func(w *deletionWorld) {
			w.must(directory.RosterEntry("g2", "Interns", []string{at("ann"), at("ben")}, nil))
		}},
		"orphans": {files: fileSetup{rowless: true}, settings: []string{"files.orphan_retention", "1h"}, deletes: []string{plainFile}},
		"quarantine": {files: fileSetup{age: 7*24*time.Hour - time.Hour}, deletes: []string{plainFile}, prepare: func(w *deletionWorld) {
			w.must(files.JudgeEntry(keyOf(plainFile), files.Refused, "a virus"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withDeletionWorld(t, c.files, func(w *deletionWorld) {
				for s := range slices.Chunk(c.settings, 2) {
					w.must(config.SetEntry(s[0], s[1], 0))
				}
				if c.prepare != nil {
					c.prepare(w)
				}
				time.Sleep(time.Minute)
				w.jump(70 * time.Minute)
				time.Sleep(testGrace / 2)
				w.wantDeleted("in the grace period")
				if w.wantTimeAlarms("time-jump"); name == "age" {
					w.run("time.confirm", nil)
					time.Sleep(3 * time.Minute)
				} else {
					time.Sleep(2 * testGrace)
				}
				w.wantDeleted("at the end", c.deletes...)
				w.wantTimeAlarms()
			})
		})
	}
}

func TestTimeRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		w.addUser("ann", false)
		time.Sleep(time.Hour)
		w.probe(time.Now().Add(9 * time.Hour))
		number, _ := message.PutResult(w.writeMessageLog(message.PutEntry(message.Put{From: at("ann"), To: at("ann"), XML: []byte("<message/>"), KeepSent: true})))
		misdated := func() bool { m, _ := message.ByNumber(w.messages, number); return m.Time.After(time.Now()) }
		refused := func(operation, why string) {
			t.Helper()
			if err := w.call(operation, nil, nil); !strings.Contains(fault.Public(err), why) || !misdated() {
				t.Fatalf("%s: %v; misdated is %v", operation, err, misdated())
			}
		}
		w.wantTimeAlarms("time-ahead", "time-jump")
		refused("time.confirm", "9h0m ahead")

		w.writeMessageLog(cluster.MessageVersionEntry(log.NewestVersion))
		if err := w.call("time.repair", nil, nil); err != nil || misdated() {
			t.Fatalf("%v; misdated is %v", err, misdated())
		}
		w.wantTimeAlarms()

		w.probe(time.Now().Add(9 * time.Hour))
		number, _ = message.PutResult(w.writeMessageLog(message.PutEntry(message.Put{From: at("ann"), To: at("ann"), XML: []byte("<message/>"), KeepSent: true})))
		w.addUser("ben", false)
		refused("time.repair", "a user's creation is dated in the future (ben@") // and the message log is unchanged

		w.must(cluster.TimeConfirmEntry())
		refused("time.repair", "this clock may be behind")
		if err := w.call("time.repair", map[string]any{"force": true}, nil); !strings.Contains(fault.Public(err), "a user's creation") {
			t.Errorf("with --force: %v", err)
		}
	})
}
