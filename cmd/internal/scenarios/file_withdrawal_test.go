package scenarios_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	files "muster/feature/filetransfer/files/state"
	"muster/fsm/config"
	"muster/internal/fault"
)

// withdrawFile sends a user's request to an account, and checks a part of the answer.
func (w *world) withdrawFile(name, account, kind, key, want string) {
	w.t.Helper()
	w.client(name + "/x").send("<iq type='" + kind + "' id='w' to='" + at(account) + "'>" +
		"<withdraw xmlns='urn:muster:files:0' url='https://example.com/files/" + key + "/a.pdf'/></iq>")

	if answer := w.receivedXML(name); !strings.Contains(answer, want) {
		w.t.Errorf("%s of %q by %s: %s, want %s", kind, key, name, answer, want)
	}
}

func withdrawAllFiles(w *deletionWorld) {
	w.login("ann/x")
	w.login("hal/x")
	for _, kind := range fileKinds {
		file, _ := files.Get(w.machine, keyOf(kind))
		owner, _, _ := strings.Cut(file.Owner, "@")
		w.withdrawFile(owner, owner, "set", file.ID, "result")

		if _, err := w.uploads().Find(w.t.Context(), file.ID); !fault.Is(err, fault.NotFound) {
			w.t.Errorf("downloading the withdrawn %s: %v", kind, err)
		}
	}
}

func TestOnlyUploaderWithdrawsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1, withDisk(t, roomy{vfs.NewMem()}))
		t.Cleanup(w.close)
		for _, name := range []string{"ann", "ben"} {
			w.addUser(name, false)
			w.login(name + "/x")
		}

		key := keyOf(plainFile)
		w.must(config.SetEntry("files.enabled", "false", 0))
		w.must(config.SetEntry("files.copies", "sftp://muster@127.0.0.1/copies", 0))
		w.must(config.SetEntry("files.check_time", "1h", 0))
		w.must(files.PutEntry(files.File{
			ID:      key,
			Owner:   at("ann"),
			Digest:  bytes.Repeat([]byte{1}, 32),
			Copy:    "c",
			Holders: []uint32{1},
			Verdict: files.Awaited, // so that no copy is attempted
		}))

		w.withdrawFile("ben", "ben", "set", key, "forbidden")
		w.withdrawFile("ben", "ann", "set", key, "error")
		w.withdrawFile("ann", "ann", "set", key[:16], "item-not-found")
		w.withdrawFile("ann", "ann", "set", "", "item-not-found")
		w.withdrawFile("ann", "ann", "get", key, "uploaded")
		w.withdrawFile("ann", "ann", "set", key, "result")
		w.withdrawFile("ann", "ann", "get", key, "item-not-found")

		time.Sleep(5 * time.Minute)
		if file, _ := files.Get(w.machine, key); !file.Orphan {
			t.Errorf("before its SFTP copy, the file is %+v", file)
		}

		w.must(files.CopiedEntry(key))
		time.Sleep(5 * time.Minute)
		if _, exists := files.Get(w.machine, key); exists {
			t.Error("the file stays after its SFTP copy")
		}
	})
}

func TestWithdrawalDoesNotEvadeQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1, withDisk(t, roomy{vfs.NewMem()}))
		t.Cleanup(w.close)
		w.addUser("ann", false)
		w.login("ann/x")
		w.must(config.SetEntry("files.quota", "1", 0))
		w.must(config.SetEntry("files.copies", "sftp://muster@127.0.0.1/copies", 0)) // retains the files
		w.must(config.SetEntry("files.check_time", "1h", 0))

		upload := func(key string) {
			w.must(files.PutEntry(files.File{
				ID:      key,
				Owner:   at("ann"),
				Size:    1 << 20,
				Digest:  bytes.Repeat([]byte{1}, 32),
				Copy:    key,
				Holders: []uint32{1},
				Verdict: files.Awaited, // so that no copy is attempted
			}))
		}

		first, second := keyOf(fileKinds[0]), keyOf(fileKinds[1])
		upload(first)
		w.withdrawFile("ann", "ann", "set", first, "result")
		upload(second)
		w.withdrawFile("ann", "ann", "set", second, "limit for deleting files")

		w.must(files.CopiedEntry(first))
		time.Sleep(15 * time.Minute)
		w.withdrawFile("ann", "ann", "set", second, "result")
	})
}
