package node

import (
	"context"
	"io"
	"path/filepath"
	"sync"
	"time"

	"muster/cmd/internal/modules"
	"muster/edges/http/adminapi"
	messagestate "muster/feature/messaging/message/state"
	"muster/feature/operations/backups"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication"
	"muster/replication/backup"
	"muster/replication/pki"
)

// BackupMachines are what reads and restores the states in a backup, with all modules.
func BackupMachines() backup.Machines {
	return backup.Machines{
		Control: func(s fsm.Store) (*fsm.Machine, error) { return fsm.New(s, log.Control, modules.Control()...) },
		Message: func(s fsm.Store) (*fsm.Machine, error) { return fsm.New(s, log.Message, modules.Message()...) },
		Cleanup: forgetSessions,
		Adopt:   adoptBackup,
		Reads:   func(name string) bool { return readOperations()[name] },
		Uploads: backupUploads(),
		Counted: []backup.Counted{
			{Name: "users", Table: user.Table},
			{Name: "messages", Table: messagestate.Messages},
			{Name: "messages from other servers' archives", Table: messagestate.PastMessages},
			{Name: "users for whom messages wait", Table: messagestate.Queues},
			{Name: "sessions on record", Table: messagestate.Sessions},
		},
	}
}

// Bounds of the records that forget a restored state's sessions.
const (
	forgetEntry  = 4096 // sessions that one entry forgets: some 40 KiB
	forgetRecord = 16   // entries of one record: some ten thousand rows that it writes
)

// forgetSessions returns the records that end all sessions of a state. Their
// nodes are gone and their clients have moved on since the backup: nobody
// may resume one, and each would wait for its client's time to end. What they had
// not confirmed is in the offline queues.
func forgetSessions(r fsm.Reader) (records [][]*log.Entry) {
	var all []messagestate.Ended
	flush := func() {
		if len(all) == 0 {
			return
		}
		e := messagestate.ForgetEntry(all...)
		if n := len(records); n > 0 && len(records[n-1]) < forgetRecord {
			records[n-1] = append(records[n-1], e)
		} else {
			records = append(records, []*log.Entry{e})
		}
		all = nil
	}
	messagestate.EachSession(r, func(id uint64) {
		if all = append(all, messagestate.Ended{Session: id, Claims: messagestate.AnyClaim}); len(all) == forgetEntry {
			flush()
		}
	})
	flush()
	return records
}

// archivist is the node as the feature of backups sees it.
type archivist struct {
	n        *Node
	archiver func() *backup.Archiver // created on first use, when the logs are open
}

func newArchivist(n *Node) archivist {
	return archivist{n, sync.OnceValue(func() *backup.Archiver {
		var open backup.OpenUpload
		if store := part[uploadStore](n); store != nil {
			open = store.OpenForBackup
		}
		return backup.NewArchiver(n.group, n.messages, n.identity, n.clusterTime, backupUploads(), open)
	})}
}

var _ backups.Host = archivist{}

// Folder implements backups.Host. Packages make this folder for their timer.
func (k archivist) Folder() string { return filepath.Clean(k.n.o.Config.Data) + "-backups" }

// Spare implements backups.Host.
func (k archivist) Spare() int64 { return 2 * k.n.reserveBytes() }

// Pool implements backups.Host.
func (k archivist) Pool() backupstore.Pool { return backup.PoolOf(k.n.identity.ClusterKey) }

// SFTPKeySeed implements backups.Host.
func (k archivist) SFTPKeySeed() []byte { return part[uploadStore](k.n).SFTPKeySeed() }

// Archiver implements backups.Host.
func (k archivist) Archiver() backups.Archiver { return k.archiver() }

// BackingUp implements backups.Host.
func (k archivist) BackingUp() bool { return k.n.backingUp.Load() }

// StoreBackup implements backups.Host.
func (k archivist) StoreBackup(ctx context.Context, to backupstore.Store, name, passphrase string, files, base bool, progress func(done, total int64)) error {
	return k.n.takeBackup(ctx, adminapi.BackupRequest{Files: &files}, func(src backup.Source) (*backup.Manifest, error) {
		if base {
			src.Archiver = k.archiver()
		}
		src.Deduplicate = base && k.n.live.Bool(deduplicateBackups) // a download can merge only with the stored passphrase
		return backup.Store(ctx, to, name, pki.Secret(passphrase), src, progress)
	})
}

// CheckBackup implements backups.Host. It unpacks the backup in the system's temporary folder, and leaves the node its reserve.
func (k archivist) CheckBackup(ctx context.Context, r io.Reader, from backupstore.Store, name, passphrase string, progress func(done, total int64)) (backupfile.Contents, backupfile.Result, error) {
	m, err := backup.Verify(ctx, backup.Input{Path: name, Stream: r, Store: from, MarkDamage: true, Spare: k.Spare(), Replay: backup.ReplayIfPresent}, pki.Secret(passphrase), BackupMachines(), progress)
	if err != nil {
		return backupfile.Contents{}, backup.Classify(err), err
	}
	c := backupfile.Contents{Cluster: m.ClusterName, ClusterID: m.ClusterID, Created: m.Created, Release: m.Software, Format: m.Format, Messages: m.Messages != nil, Alone: m.Alone}
	if m.Log != nil {
		c.Until = m.Log.Until
	}
	for _, one := range m.Counts {
		c.Counts = append(c.Counts, backupfile.Count{Name: one.Name, Count: int64(one.Count)})
	}
	if m.Uploads != nil && !m.UploadReport.Unchecked {
		c.Counts = append(c.Counts, backupfile.Count{Name: "uploaded files", Count: m.UploadReport.Present})
	}
	if m.Uploads == nil && m.UploadReport.Listed > 0 {
		c.Counts = append(c.Counts, backupfile.Count{Name: "omitted files", Count: m.UploadReport.Listed})
	}
	return c, backupfile.Whole, nil
}

// backupCatchUp is for how long a backup waits for what was confirmed before it; a cluster without a majority is backed up as this node has it.
const backupCatchUp = 5 * time.Second

// backup writes an encrypted backup of the cluster's state; the node goes on meanwhile.
func (n *Node) backup(ctx context.Context, w io.Writer, req adminapi.BackupRequest, begin func(size int64)) error {
	return n.takeBackup(ctx, req, func(src backup.Source) (*backup.Manifest, error) {
		src.Begin = begin
		return backup.Write(ctx, w, pki.Secret(req.Passphrase), src, nil)
	})
}

// takeBackup lets write read the cluster's state, one backup at a time.
func (n *Node) takeBackup(ctx context.Context, req adminapi.BackupRequest, write func(backup.Source) (*backup.Manifest, error)) error {
	if err := n.backupFault.Load(); err != nil {
		return *err
	}
	if !n.backingUp.CompareAndSwap(false, true) {
		return backups.ErrWriting
	}
	defer n.backingUp.Store(false)

	src := backup.Source{Control: n.state, Machines: BackupMachines(), Identity: n.identity, Temp: n.o.Config.Data, Software: n.o.Release}
	withFiles := req.Files == nil || *req.Files
	if store := part[uploadStore](n); withFiles && store != nil {
		src.OpenUpload = store.OpenForBackup
		src.Uploaded = func(set backup.UploadSet) {
			for _, f := range partsAs[interface{ FilesBackedUp(int64) }](n) {
				f.FilesBackedUp(set.Unreadable)
			}
		}
	}
	groups := []*replication.Group{n.group}
	if !req.NoMessages {
		src.Message, groups = n.messageState, append(groups, n.messages)
	}
	for _, g := range groups {
		if err := reach(ctx, g); err != nil {
			n.logger.Warn("backup_without_leader", "log", g.Name(), "error", err)
			src.Alone = true
		}
	}
	m, err := write(src)
	if err != nil {
		n.logger.Error("backup_failed", "error", err)
		return err
	}
	messages := uint64(0)
	if m.Messages != nil {
		messages = m.Messages.Index
	}
	n.logger.Info("backup_written", "index", m.Index, "message_index", messages, "bytes", m.Total(), "alone", m.Alone)
	return nil
}

// reach waits until this node has applied all that a log had confirmed so far.
func reach(ctx context.Context, g *replication.Group) error {
	ctx, cancel := context.WithTimeout(ctx, backupCatchUp)
	defer cancel()
	index, err := g.ReadIndex(ctx)
	if err == nil {
		err = g.WaitIndex(ctx, index)
	}
	return err
}
