package main

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/feature/filetransfer/files/state/filespb"
	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/fsmtest"
	guard "muster/fsm/restore"
	"muster/log"
	"muster/replication"
	"muster/replication/backup"
	"muster/replication/pki"
	"muster/store"
)

var logModules = map[log.Name]func() []fsm.Module{log.Control: modules.Control, log.Message: modules.Message}

// changedByStart has the tables whose rows may change when a node starts on an earlier release's data.
var changedByStart = []string{
	"cluster.nodes", "cluster.info", // the release and the cluster version
	"audit.count", "audit.queue-status", // further audit entries
	"announcements.items",             // the stored one has expired
	"files.usages", "pubsub.accounts", // counters: deleted users' files go, and room members get a bookmark
}

// sessionTables change when the sessions of a killed or restored node end.
var sessionTables = []string{"message.sessions", "message.inputs", "message.ended", "message.forgotten"}

// changedByRestore has the tables whose rows may change when a backup becomes a new cluster.
var changedByRestore = slices.Concat(changedByStart, sessionTables, []string{
	"cluster.assignments", "cluster.counts", "cluster.groups", "cluster.holders", // the new node is every user's home node
	"cluster.secrets",   // sealed again
	"compliance.limits", // marked as restored
})

// digests identifies the state of a log at an index.
type digests struct {
	Index  uint64
	Tables map[string]string // in hexadecimal; empty tables are left out
}

// logState is a copy of a state machine.
type logState struct {
	digests
	rows map[fsm.AnyTable]map[string]string
}

func copyState(t *testing.T, name log.Name, m *fsm.Machine) logState {
	t.Helper()
	index, tables, err := m.Digests()
	if err != nil {
		t.Fatal(err)
	}
	if err := fsmtest.CheckTypes(m); err != nil {
		t.Fatal(err)
	}

	s := logState{digests{index, map[string]string{}}, map[fsm.AnyTable]map[string]string{}}
	for _, d := range tables {
		if d.Digest != 0 {
			s.Tables[d.Table] = fmt.Sprintf("%016x", d.Digest)
		}
	}

	for _, module := range logModules[name]() {
		for _, table := range module.Tables {
			s.rows[table] = map[string]string{}
			for key, value := range table.Bytes().All(m) {
				s.rows[table][string(key)] = string(value)
			}
		}
	}
	return s
}

// startOnDirectory starts a node on a packed data directory. It also returns the states as they were stored.
func startOnDirectory(t *testing.T, file string) (*rig, map[log.Name]logState) {
	t.Helper()
	stored := map[log.Name]logState{}
	r := rigOn(t, "n1", func(c bootstrap.Config) {
		unpack(t, file, filepath.Dir(c.Data))

		untouched := t.TempDir()
		unpack(t, file, untouched)
		for name := range logModules {
			stored[name] = readState(t, name, filepath.Join(replication.LogDir(filepath.Join(untouched, "data"), string(name)), "state"))
		}
	})
	r.released = true
	return r, stored
}

func readState(t *testing.T, name log.Name, dir string) logState {
	t.Helper()
	db, err := store.Open(dir, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	m, err := fsm.New(db, name, logModules[name]()...)
	if err != nil {
		t.Fatal(err)
	}
	state := copyState(t, name, m)
	if state.Index == 0 {
		t.Fatalf("%s holds no state", dir)
	}
	return state
}

// startOnBackup restores a backup, starts a node on it, and checks that the node has the backup's rows. It also returns
// the states from which the new cluster was made.
func startOnBackup(t *testing.T, in backup.Input) (*rig, map[log.Name]logState) {
	t.Helper()
	restored := map[log.Name]logState{}
	observe := func(name log.Name) backup.OpenMachine {
		return func(s fsm.Store) (*fsm.Machine, error) {
			m, err := fsm.New(s, name, logModules[name]()...)
			if err == nil {
				restored[name] = copyState(t, name, m) // the last one is opened after the replay
			}
			return m, err
		}
	}
	machines := node.BackupMachines()
	machines.Control, machines.Message = observe(log.Control), observe(log.Message)

	r := rigOn(t, "solo", func(c bootstrap.Config) {
		report, _, err := backup.Restore(t.Context(), backup.RestoreOptions{
			Input: in, Passphrase: pki.Secret("open sesame"), Dir: c.Data, Node: nodetest.Member(c), Machines: machines,
		})
		if err != nil {
			t.Fatal(err)
		}

		messages := restored[log.Message]
		messages.Index = report.Messages.Index // the new cluster's message log starts at a higher one
		restored[log.Message] = messages
	})
	r.released = true

	if !guard.Pending(r.nodes[0].State()) {
		t.Error("the restored cluster may change external systems without a confirmation")
	}
	for name, state := range restored {
		expectKept(t, r, name, state.rows, changedByRestore)
	}
	return r, restored
}

func (r *rig) log(name log.Name) (*replication.Group, *fsm.Machine) {
	n := r.nodes[0]
	if name == log.Control {
		return n.Group(), n.State()
	}
	return n.Messages(), n.MessageState()
}

// replayed applies the node's Raft log, from its first record up to an index, to an empty state machine.
func replayed(t *testing.T, r *rig, name log.Name, index uint64) logState {
	t.Helper()
	m, err := fsm.New(fsmtest.NewStore(), name, logModules[name]()...)
	if err != nil {
		t.Fatal(err)
	}

	group, _ := r.log(name)
	err = group.ReadCommitted(1, index, func(record replication.Record) bool {
		if record.Data == nil {
			m.Skip(record.Index)
		} else {
			m.Apply(record.Index, record.Data)
		}
		return true
	})
	if err := errors.Join(err, m.Halted()); err != nil {
		t.Fatal(err)
	}
	return copyState(t, name, m)
}

func expectDigests(t *testing.T, name log.Name, got, want digests) {
	t.Helper()
	if got.Index != want.Index {
		t.Errorf("the %s log was replayed to index %d, want %d", name, got.Index, want.Index)
	}

	tables := maps.Clone(want.Tables)
	maps.Copy(tables, got.Tables)
	for _, table := range slices.Sorted(maps.Keys(tables)) {
		if got.Tables[table] != want.Tables[table] {
			t.Errorf("after a replay, the table %s has the digest %q, but the release computed %q: a handler has changed for a released cluster version",
				table, got.Tables[table], want.Tables[table])
		}
	}
}

// expectKept checks that the running node has each of the rows, byte for byte, except in the tables that may change.
func expectKept(t *testing.T, r *rig, name log.Name, rows map[fsm.AnyTable]map[string]string, mayChange []string) {
	t.Helper()
	_, m := r.log(name)
	now := copyState(t, name, m).rows
	for table, want := range rows {
		if slices.Contains(mayChange, table.Name()) {
			continue
		}
		for key, value := range want {
			got, ok := now[table][key]
			if changesByDesign(table.Name(), key, value, got) {
				continue
			}
			if !ok {
				t.Errorf("%s: the row %q is gone", table.Name(), key)
			} else if got != value {
				t.Errorf("%s: the row %q has changed from %q to %q", table.Name(), key, value, got)
			}
		}
	}
}

// changesByDesign reports whether a stored row may have become now, which is empty if the row is gone.
func changesByDesign(table, key, stored, now string) bool {
	switch table {
	case "compliance.limits":
		return key == "files.expiry" && now == "\n\ffiles.expiry" // the default of a year has become no limit
	case "compliance.holds": // one that release 2.0 has secured is secured again, under a later revision
		var before, after compliancepb.Hold
		if proto.Unmarshal([]byte(stored), &before) != nil || proto.Unmarshal([]byte(now), &after) != nil || after.Revision <= before.Revision {
			return false
		}
		before.Revision, before.Secured = after.Revision, after.Secured
		return proto.Equal(&before, &after)
	case "backups.attachments":
		return now == stored+"\x20\x01" // Attachment.failing: the recorded repository does not exist here
	case "files.files":
		var before, after filespb.Row
		if proto.Unmarshal([]byte(stored), &before) != nil || proto.Unmarshal([]byte(now), &after) != nil {
			return false
		}
		before.Holders, after.Holders = nil, nil                          // a restore gives the files to the new node
		return proto.Equal(&before, &after) || before.Orphan && now == "" // the release had deleted its owner for good
	}
	return false
}

func readJSON[T any](t *testing.T, file string) (value T) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &value)
	}
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func unpack(t *testing.T, file, dir string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(name, 0o700)
		} else {
			var content []byte
			if content, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(name, content, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
