package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
	"muster/store"
)

// RestoreOptions say what to restore and where.
type RestoreOptions struct {
	Input      Input // location of the backup to restore
	Passphrase pki.Secret
	Dir        string         // data directory of the new node; empty, or left by an interrupted restore
	Node       cluster.Member // the new cluster's first node
	Name       string         // the new cluster's name; "" keeps the old one
	NewKey     bool           // replace the cluster key, which invalidates every credential derived from it
	Actor      string         // administrator to name in the audit log; empty means "system"
	Machines   Machines
	Progress   Progress

	UndoRevocations bool // make the credentials and roles valid again that were revoked after the restored time
	NoMessages      bool // leave out the message log's state, which may then be damaged
}

// Restore bootstraps a new single-node cluster from a backup. Users, rosters, settings, archives and offline messages
// are restored with their IDs, and the cluster key is retained. The old nodes are deleted, all users are homed on the
// new node, and client sessions end. If the backup has no messages, the message log starts empty. Other nodes join as
// usual. If verification fails, the directory is left unchanged. After an interruption, another call reuses what was
// downloaded from the pool.
func Restore(ctx context.Context, opts RestoreOptions) (*Report, *pki.Identity, error) {
	w, err := openWorkspace(opts.Dir)
	if err != nil {
		return nil, nil, err
	}
	defer w.lock.Close()
	files := opts.Machines.Uploads.sinkIn(opts.Dir)
	r, id, err := restore(ctx, opts, w, files)
	if err != nil {
		return nil, nil, w.abort(err, files)
	}
	return r, id, nil
}

func restore(ctx context.Context, opts RestoreOptions, w *workspace, files *sink) (*Report, *pki.Identity, error) {
	dirs := folders{control: filepath.Join(replication.LogDir(opts.Dir, replication.ControlLog), "restoring"),
		message: filepath.Join(replication.LogDir(opts.Dir, replication.MessageLog), "restoring")}
	b := &unpacked{dirs: dirs, sink: files, downloads: w, repeats: !opts.UndoRevocations, noMessages: opts.NoMessages}
	if b.repeats && opts.Input.Replay == NoReplay {
		opts.Input.Replay = replayRevocations
	}
	if err := b.unpack(ctx, opts.Input, opts.Passphrase, opts.Progress); err != nil {
		return nil, nil, err
	}
	if err := b.replay(ctx, opts.Input, opts.Machines, false); err != nil {
		return nil, nil, err
	}
	m := b.m
	var f *replication.Bootstrap
	var later [][]*log.Entry // records to append after the first one; they need the cluster version that the first record sets
	report, err := check(dirs, m, opts.Machines, func(machine *fsm.Machine, r *Report) (err error) {
		if f, err = bootstrap(machine, m, b.key, opts); err != nil {
			return err
		}
		if r.Log = b.replayed; b.pooled() {
			if err := b.readPool(opts.Input, machine, opts.Machines.Uploads); err != nil {
				return err
			}
		}
		later, err = files.report(machine, opts.Machines.Uploads, f.Identity.NodeID, &r.UploadReport)
		if opts.Machines.Adopt != nil {
			later = slices.Insert(later, 0, opts.Machines.Adopt(machine, r))
		}
		later = append(later, b.revocationRecords()...)
		for _, record := range later {
			opts.stamp(f, record)
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if err := seedLog(opts, replication.ControlLog, dirs.control, m.Index, f, append([][]*log.Entry{f.Entries}, later...)); err != nil {
		return nil, nil, err
	}
	if err := seedMessageLog(opts, dirs.message, m.Messages, f); err != nil {
		return nil, nil, err
	}
	if err := w.finish(); err != nil {
		return nil, nil, err
	}
	return report, f.Identity, f.Identity.Save(opts.Dir)
}

// stamp sets the metadata (node, time, actor and originating interface) of log entries that the restore writes.
func (opts RestoreOptions) stamp(f *replication.Bootstrap, entries []*log.Entry) {
	now := time.Now()
	for _, e := range entries {
		e.Node, e.Time, e.Actor, e.Surface = f.Identity.NodeID, now, "system", "restore"
		if opts.Actor != "" {
			e.Actor, e.Surface = opts.Actor, "cli"
		}
	}
}

// seedLog initializes a log from an unpacked state.
func seedLog(opts RestoreOptions, name, dir string, index uint64, f *replication.Bootstrap, records [][]*log.Entry) error {
	_ = os.Remove(filepath.Join(dir, "LOCK")) // remove the lock file that opening the checkpoint left behind
	return replication.SeedSnapshot(opts.Dir, name, dir, index, f.Identity.NodeID, records)
}

// numberingEpoch is the reference time for a restored message log, whose starting index is at least the number of
// milliseconds since then.
var numberingEpoch = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// seedMessageLog initializes the message log, with the backup's state if it has one. The first records delete state
// that was tied to the old cluster's connections.
//
// Message numbers derive from the log index, and an external archive may hold messages that are newer than the backup.
// The starting index is therefore the milliseconds since numberingEpoch, which the old cluster has not reached unless
// it averaged 1,000 records a second.
func seedMessageLog(opts RestoreOptions, dir string, state *State, f *replication.Bootstrap) error {
	index := uint64(max(time.Since(numberingEpoch).Milliseconds(), 1))
	if state != nil {
		index = max(index, state.Index)
	}
	if err := advance(dir, opts.Machines.Message, index); err != nil {
		return err
	}
	if state == nil {
		return seedLog(opts, replication.MessageLog, dir, index, f, [][]*log.Entry{replication.MessageSeed()})
	}
	var records [][]*log.Entry
	err := inspect(dir, opts.Machines.Message, func(machine *fsm.Machine) error {
		if opts.Machines.Cleanup != nil {
			records = opts.Machines.Cleanup(machine)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, record := range records {
		opts.stamp(f, record)
	}
	if len(records) == 0 {
		records = [][]*log.Entry{nil} // the first node's log must not be empty
	}
	return seedLog(opts, replication.MessageLog, dir, index, f, records)
}

// advance sets the applied log index of the state machine stored in dir. It creates an empty state if dir does not
// exist.
func advance(dir string, open OpenMachine, index uint64) error {
	work := dir + "-store"
	defer os.RemoveAll(work)
	if err := os.Rename(dir, work); err != nil && !os.IsNotExist(err) {
		return err
	}
	db, err := store.Open(work, store.Options{})
	if err != nil {
		return err
	}
	m, err := open(db)
	if err == nil {
		m.Skip(index)
		err = db.Checkpoint(dir)
	}
	return errors.Join(err, db.Close())
}

// bootstrap creates the new cluster's identity and the entries that transfer the old state to the new cluster.
func bootstrap(machine *fsm.Machine, m *sealedManifest, oldKey pki.Secret, opts RestoreOptions) (*replication.Bootstrap, error) {
	info, ok := cluster.InfoTable.Get(machine, fsm.None{})
	if !ok {
		return nil, fault.New(fault.BadRequest, "backup.restore", opts.Input.Path, "the backup holds no cluster configuration and cannot be restored; use another backup")
	}
	name := opts.Name
	if name == "" {
		name = m.ClusterName
	}
	key := oldKey
	if opts.NewKey {
		key = pki.NewSecret(pki.KeySize)
	}
	f, err := replication.NewBootstrapWithKey(name, opts.Node, info.LastNode+1, m.ClusterID, key)
	if err != nil {
		return nil, err
	}
	if err := machine.Check(f.Entries[0]); err != nil {
		return nil, err
	}
	resealed, err := reseal(machine, oldKey, f.Identity)
	f.Entries = append(f.Entries, resealed...)
	return f, err
}

// reseal returns the log entries that transfer the stored secrets to the restored cluster. Secrets encrypted with the
// old cluster key are re-encrypted with the new one, and unencrypted ones are copied. The CA key is skipped, because a
// new cluster has its own CA. The seed of the fake login salts for unknown users is copied, because a change in those
// salts would reveal which users do not exist.
func reseal(r fsm.Reader, oldKey pki.Secret, id *pki.Identity) (out []*log.Entry, err error) {
	now := time.Now()
	for name, v := range cluster.SecretTable.All(r) {
		if name == pki.SecretCAKey {
			continue
		}
		value := append([]byte(nil), v...)
		if plain, oerr := pki.Open(oldKey, value, name); oerr == nil {
			if value, err = pki.Seal(id.ClusterKey, plain, name); err != nil {
				return out, err
			}
		}
		e := cluster.SecretEntry(name, value)
		e.Node, e.Time, e.Actor, e.Surface = id.NodeID, now, "system", "restore"
		out = append(out, e)
	}
	return out, nil
}
