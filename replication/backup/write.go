package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
	"muster/store"
)

// Checkpointer is a store that supports point-in-time copies (store.DB).
type Checkpointer interface{ Checkpoint(dir string) error }

// Source holds the stores and options from which a backup is written.
type Source struct {
	Control    Checkpointer
	Message    Checkpointer // state store of the message log; nil omits messages from the backup
	OpenUpload OpenUpload   // opens an uploaded file for reading; nil omits uploaded files from the backup
	Machines   Machines
	Identity   *pki.Identity
	Temp       string           // directory for checkpoints; must be on the stores' file system, for hard links
	Software   string           // software version to record in the manifest
	Alone      bool             // true if the node has no leader contact; copied to Manifest.Alone
	Uploaded   func(UploadSet)  // called with the final counts of uploaded files before the last byte is written; may be nil
	Begin      func(size int64) // called with the file's total size before the first byte is written; may be nil

	Deduplicate bool      // whether Store puts the SSTables into the pool
	Archiver    *Archiver // used to link the backup to the log archive in the same backup store; may be nil
}

// tempPrefix is the name prefix of checkpoint directories in Source.Temp.
const tempPrefix = "backup-"

// Sweep deletes the checkpoints of backups that were interrupted by a process exit. Their hard links would pin the disk
// space of deleted SSTables.
func Sweep(temp string) error {
	entries, err := os.ReadDir(temp)
	if err != nil {
		return nil // the directory does not exist, so there is nothing to delete
	}
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), tempPrefix) {
			if err := os.RemoveAll(filepath.Join(temp, e.Name())); err != nil {
				return fault.Wrap(err, fault.Internal, "backup.sweep", e.Name())
			}
		}
	}
	return nil
}

// Write streams a backup, with its uploaded files embedded, while the cluster keeps running. Each log's state is a
// point-in-time checkpoint.
func Write(ctx context.Context, w io.Writer, passphrase pki.Secret, src Source, progress Progress) (*Manifest, error) {
	j, err := start(ctx, passphrase, src, progress)
	defer j.close()
	if err != nil {
		return nil, err
	}
	size, err := j.finalizeManifest()
	if err != nil {
		return nil, err
	}
	if src.Begin != nil {
		src.Begin(size)
	}
	return &j.m.Manifest, writeFault(j.write(w))
}

// job is a backup that is being written.
type job struct {
	src        Source
	passphrase pki.Secret
	dirs       folders
	m          *sealedManifest
	embedded   int64 // number of bytes that the uploaded files add if they are stored in the backup file
	meter      *meter
	receipt    backupstore.Receipt // of a stored backup
	omitted    []string            // pool IDs of the uploaded files that it has left out
}

// start creates a backup job and checkpoints the state stores. The caller must close the job even if start fails.
func start(ctx context.Context, passphrase pki.Secret, src Source, progress Progress) (j *job, err error) {
	j = &job{src: src, passphrase: passphrase}
	if err := checkPassphrase(passphrase); err != nil {
		return j, err
	}
	if j.dirs, err = takeCheckpoints(src); err != nil {
		return j, err
	}
	if err = j.describe(); err == nil {
		j.meter = &meter{ctx: ctx, total: j.m.Total(), progress: progress}
	}
	return j, err
}

func (j *job) close() { _ = os.RemoveAll(j.dirs.root) }

// finalizeManifest completes the manifest and returns the size of the backup file.
func (j *job) finalizeManifest() (size int64, err error) {
	if j.m.embeds() {
		j.m.Format, size = formatUploads, j.embedded
	}
	for _, part := range j.m.parts() {
		for _, f := range part.inline() {
			size += f.Size
		}
	}
	head, err := j.m.encode()
	return sealedSize(int64(len(head)) + size), writeFault(err)
}

// folders holds the directories of the two logs' state files.
type folders struct{ root, control, message string }

func foldersIn(root string) folders {
	return folders{root, filepath.Join(root, "control"), filepath.Join(root, "message")}
}

// of returns the directories of a backup's state checkpoints, in the same order as m.parts().
func (f folders) of(m *Manifest) []string { return []string{f.control, f.message}[:len(m.parts())] }

// takeCheckpoints checkpoints both state stores in quick succession, the control log's first. The order matters if a
// user is created between the two checkpoints. The backup then has a message archive without a user, which the restored
// cluster deletes. The opposite order would restore a user whose message archive is permanently missing.
func takeCheckpoints(src Source) (folders, error) {
	dirs := foldersIn(filepath.Join(src.Temp, tempPrefix+hex.EncodeToString(pki.NewSecret(8))))
	if err := os.Mkdir(dirs.root, 0o700); err != nil {
		return dirs, fault.Wrap(err, fault.Internal, "backup.write", dirs.root)
	}
	if err := src.Control.Checkpoint(dirs.control); err != nil {
		return dirs, err
	}
	if src.Message == nil {
		return dirs, nil
	}
	return dirs, src.Message.Checkpoint(dirs.message)
}

func writeFault(err error) error {
	if _, ok := errors.AsType[*fault.Error](err); ok || err == nil {
		return err
	}
	return &fault.Error{Code: fault.CodeOf(err), Op: "backup.write", Text: "the backup could not be written completely", Err: err}
}

// describe lists the checkpoints' files and reads their indexes and digests.
func (j *job) describe() (err error) {
	dirs, src := j.dirs, j.src
	m := &sealedManifest{Format: formatControl, Created: time.Now().UTC().Truncate(time.Second), Software: src.Software, Alone: src.Alone,
		ClusterKey: hex.EncodeToString(src.Identity.ClusterKey)}
	j.m = m
	m.State, err = describeState(dirs.control, src.Machines.Control, func(machine *fsm.Machine) error {
		info, ok := cluster.Get(machine)
		if !ok {
			return fault.New(fault.Unavailable, "backup.write", "", "this node has not caught up yet with the cluster's Raft log; try again in a moment")
		}
		m.ClusterID, m.ClusterName = info.ID, info.Name
		if src.OpenUpload == nil {
			return nil
		}
		m.Uploads = &UploadSet{}
		return src.Machines.Uploads.each(machine, func(u Upload) error {
			m.Uploads.Count++
			m.Uploads.Bytes += u.Size
			j.embedded += embeddedSize(u)
			return nil
		})
	})
	if err != nil || src.Message == nil {
		return err
	}
	messages, err := describeState(dirs.message, src.Machines.Message, nil)
	m.Format, m.Messages = formatMessages, &messages
	return err
}

// describeState returns the files, applied index and table digests of the checkpoint in dir. The optional callback
// (more) is called with the opened state machine.
func describeState(dir string, open OpenMachine, more func(*fsm.Machine) error) (s State, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return s, fault.Wrap(err, fault.Internal, "backup.write", dir)
	}
	for _, e := range entries {
		st, err := e.Info()
		if err != nil {
			return s, fault.Wrap(err, fault.Internal, "backup.write", dir)
		}
		s.Files = append(s.Files, File{e.Name(), st.Size()})
	}
	return s, inspect(dir, open, func(machine *fsm.Machine) (err error) {
		if s.Index, s.Tables, err = machine.Digests(); err == nil && more != nil {
			err = more(machine)
		}
		return err
	})
}

// inspect opens the checkpoint in dir read-only and calls fn with its state machine.
func inspect(dir string, open OpenMachine, fn func(*fsm.Machine) error) error {
	db, err := store.Open(dir, store.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer db.Close()
	m, err := open(db)
	if err != nil {
		return err
	}
	return fn(m)
}

func (j *job) write(to io.Writer) error {
	w, err := j.m.begin(to, j.passphrase)
	if err != nil {
		return err
	}
	for i, dir := range j.dirs.of(&j.m.Manifest) {
		for _, f := range j.m.parts()[i].inline() {
			if err := copyIn(io.MultiWriter(w, j.meter), filepath.Join(dir, f.Name), f.Size); err != nil {
				return err
			}
		}
	}
	if j.m.embeds() {
		err := inspect(j.dirs.control, j.src.Machines.Control, func(control *fsm.Machine) error {
			return j.src.Machines.Uploads.each(control, func(u Upload) error { return j.m.Uploads.embed(w, j.meter, j.src.OpenUpload, u) })
		})
		if err != nil {
			return err
		}
	}
	if j.m.Uploads != nil && j.src.Uploaded != nil {
		j.src.Uploaded(*j.m.Uploads)
	}
	return w.Close()
}

func copyIn(w io.Writer, path string, size int64) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	n, err := io.Copy(w, io.LimitReader(f, size))
	if err == nil && n != size {
		err = fmt.Errorf("%s is shorter than it was", path)
	}
	return err
}
