package backup

import (
	"context"
	"errors"
	"os"
	"slices"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/replication/pki"
	"muster/store"
)

// Verify reads a whole backup, recomputes every table's digest and counts rows. It needs free space for the states in
// the system's temporary directory (TMPDIR), and changes nothing.
func Verify(ctx context.Context, in Input, passphrase pki.Secret, machines Machines, progress Progress) (*Report, error) {
	root, err := os.MkdirTemp("", "muster-verify-")
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "backup.verify", in.Path)
	}
	defer os.RemoveAll(root)
	b := &unpacked{dirs: foldersIn(root), sink: &sink{}}
	if err := b.unpack(ctx, in, passphrase, progress); err != nil {
		return nil, err
	}
	sharesUploads := b.pooled() && b.m.Uploads.Count > 0 // before the replay adds any
	if b.chain != nil && b.pooled() {                    // check the backup's uploaded files now, because replaying the log may remove some from the state
		if err := inspect(b.dirs.control, machines.Control, func(control *fsm.Machine) error { return b.readPool(in, control, machines.Uploads) }); err != nil {
			return nil, filesDamage(err)
		}
		b.sink.intact, b.meter.progress = 0, nil
	}
	if err := b.replay(ctx, in, machines, true); err != nil {
		return nil, err
	}
	return check(b.dirs, b.m, machines, func(control *fsm.Machine, r *Report) (err error) {
		if sharesUploads || b.m.Deduplicated() {
			r.Needs = string(PoolOf(b.key))
		}
		if r.Log = b.replayed; b.pooled() {
			if r.UploadReport.Unchecked = in.pool() == nil; !r.UploadReport.Unchecked {
				err = filesDamage(b.readPool(in, control, machines.Uploads))
			}
		}
		if err == nil {
			_, err = b.sink.report(control, machines.Uploads, 0, &r.UploadReport)
		}
		return err
	})
}

// Classify maps an error of Verify to a verification result.
func Classify(err error) backupfile.Result {
	switch {
	case err == nil:
		return backupfile.Whole
	case errors.Is(err, errLocked):
		return backupfile.Locked
	case store.Full(err) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded):
		return backupfile.Unchecked
	case store.Damaged(err), fault.Is(err, fault.Unauthorized), fault.Is(err, fault.BadRequest), fault.Is(err, fault.NotSupported):
		return backupfile.Damaged
	}
	return backupfile.Unchecked
}

// check opens the unpacked states, recomputes their digests, compares them with the manifest and counts rows. It passes
// the control log's state machine to the callback.
func check(dirs folders, m *sealedManifest, machines Machines, then func(control *fsm.Machine, r *Report) error) (*Report, error) {
	r := &Report{Manifest: m.Manifest}
	err := checkState(dirs.control, &m.State, machines.Control, r, machines.Counted, func(machine *fsm.Machine) error {
		if info, _ := cluster.Get(machine); info.ID != m.ClusterID {
			return errMismatch
		}
		if then != nil {
			return then(machine, r)
		}
		return nil
	})
	if err == nil && m.Messages != nil {
		err = checkState(dirs.message, m.Messages, machines.Message, r, machines.Counted, nil)
	}
	return r, err
}

var errMismatch = fault.New(fault.BadRequest, "backup.verify", "", "the backup's state does not match its manifest, so the backup is damaged; use another one")

func checkState(dir string, want *State, open OpenMachine, r *Report, counted []Counted, then func(*fsm.Machine) error) error {
	return inspect(dir, open, func(machine *fsm.Machine) error {
		rows, err := machine.CountRows()
		if err != nil {
			return err
		}
		index, tables, err := machine.Digests()
		if err != nil {
			return err
		}
		if index != want.Index || !sameTables(want.Tables, tables) {
			return errMismatch
		}
		for _, c := range counted {
			if i := slices.IndexFunc(rows, func(t fsm.TableRows) bool { return t.Table == c.Table.Name() }); i >= 0 {
				r.Counts = append(r.Counts, Count{c.Name, rows[i].Rows})
			}
		}
		if then != nil {
			return then(machine)
		}
		return nil
	})
}

// sameTables reports whether every table digest of the manifest (want) is among the recomputed ones (have). Extra
// tables are allowed: a newer release may define more tables, which are empty in an older backup.
func sameTables(want, have []fsm.TableDigest) bool {
	for _, t := range want {
		if !slices.Contains(have, t) {
			return false
		}
	}
	return true
}
