// Package backup writes the state of a cluster's control log and message log to one encrypted file, verifies such
// files, and restores a new cluster from one. It also archives both logs continuously, and replays them onto a backup.
//
// Callers: the operator's commands in cmd, through the admin interface.
//
// Invariants:
//   - For each log, a backup holds one consistent checkpoint with its index and table digests. The state machines keep
//     running, and the two checkpoints are milliseconds apart.
//   - Nothing is readable without the passphrase.
//   - A modified or truncated file, or a wrong passphrase, is rejected before anything is changed.
//   - Files of any size are streamed in chunks.
//   - A restored cluster has a new ID and CA but the same cluster key, from which credentials derive. Its logs continue
//     above the backup's indexes, so revisions and IDs cached by clients stay valid.
package backup

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication/pki"
	"muster/store"
)

// Limits for reading a backup.
const (
	maxManifest = 16 << 20 // maximum size of the manifest, in bytes
	maxFiles    = 100_000  // maximum number of files in one Raft log's state checkpoint
)

// Manifest describes a backup.
type Manifest struct {
	Format      int       `json:"format"`
	Created     time.Time `json:"created"`
	Software    string    `json:"software"`
	ClusterID   string    `json:"cluster_id"`
	ClusterName string    `json:"cluster_name"`
	Alone       bool      `json:"alone,omitempty"` // the node had no leader contact, so committed changes may be missing
	State                 // checkpoint of the control log's state machine
	Messages    *State    `json:"messages,omitempty"` // checkpoint of the message log's state machine; nil if the backup omits messages

	Uploads *UploadSet `json:"uploads,omitempty"` // nil: uploaded files are left out

	Continued *Continuation `json:"continued,omitempty"` // identifies the archived log that can be replayed onto this backup; nil if there is none
}

// State describes the checkpoint of one Raft log's state machine in a backup.
type State struct {
	Index  uint64            `json:"index"` // index of the last log entry applied to the checkpoint
	Tables []fsm.TableDigest `json:"tables"`
	Files  []File            `json:"files"`
}

// File describes one file of a state machine checkpoint.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

// Size is the state's size in bytes.
func (s *State) Size() (n int64) {
	for _, f := range s.Files {
		n += f.Size
	}
	return n
}

// Total is the size of all states and uploaded files in bytes.
func (m *Manifest) Total() (n int64) {
	for _, p := range m.parts() {
		n += p.Size()
	}
	if m.Uploads != nil {
		n += m.Uploads.Bytes
	}
	return n
}

// embeds reports whether uploaded files are stored in the backup file itself, after the state checkpoints.
func (m *Manifest) embeds() bool { return m.Uploads != nil && m.Uploads.Pool == "" }

// parts returns the backup's state checkpoints in file order: the control log's, then the message log's if present.
func (m *Manifest) parts() []*State {
	if m.Messages == nil {
		return []*State{&m.State}
	}
	return []*State{&m.State, m.Messages}
}

// sealedManifest is the manifest as stored in the encrypted file, including fields that are never displayed.
type sealedManifest struct {
	Manifest
	ClusterKey string `json:"cluster_key"` // hex-encoded key that decrypts the secrets in the backed-up state
}

// The backup formats. A release that supports only formatControl rejects formatMessages, but can read a backup without
// messages.
const (
	formatControl  = 1 // the backup holds only the control log's state
	formatMessages = 2 // the backup holds the states of the control log and the message log
	formatUploads  = 3 // the backup holds the state of one or both logs, followed by uploaded files
)

// OpenMachine creates a log's state machine, with all modules, on a store.
type OpenMachine func(fsm.Store) (*fsm.Machine, error)

// Machines holds the state machine constructors and hooks needed to interpret a backup.
type Machines struct {
	Control, Message OpenMachine
	// Cleanup returns the first records of a restored message log. They delete state that was tied to the old cluster's
	// nodes and connections.
	Cleanup func(message fsm.Reader) [][]*log.Entry
	// Adopt returns the entries to append after the cluster.init entry of a restored control log. The control argument
	// reads the backed-up state. Adopt may add items to r.NotRestored.
	Adopt func(control fsm.Reader, r *Report) []*log.Entry
	// Undone is called for each change to the control log's state that was made after the restored time. It describes
	// the change if an administrator should consider repeating it after the restore. Otherwise its second result is "".
	Undone func(restored fsm.Reader, c fsm.Change) (subject, change string)
	// Counted lists the tables whose row counts Verify and Restore report, with a display name for each.
	Counted []Counted
	// Uploads gives access to the list and location of the users' uploaded files.
	Uploads Uploads
}

// Counted names a table whose row count is reported.
type Counted struct {
	Name  string // display name, such as "users"
	Table *fsm.Table
}

// Count is the row count of a Counted table.
type Count struct {
	Name  string `json:"name"`
	Count uint64 `json:"count"`
}

// Report is the result of verifying or restoring a backup.
type Report struct {
	Manifest
	Counts []Count `json:"counts"`

	UploadReport UploadReport `json:"uploaded_files"`
	NotRestored  []string     `json:"not_restored,omitempty"` // items that could not be restored, one line each

	Log *LogReport `json:"log,omitempty"` // nil: no archived log was replayed
}

// Moment returns the point in time that the verified or restored data represents, after any replay of the archived log.
func (r *Report) Moment() time.Time {
	if r.Log != nil {
		return r.Log.Until
	}
	return r.Created
}

// Progress is called with the processed and total bytes. It may be nil.
type Progress func(done, total int64)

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

	Archiver *Archiver // used to link the backup to the log archive in the same backup store; may be nil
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
	doc        []byte // JSON encoding of the manifest, as written to the backup
	embedded   int64  // number of bytes that the uploaded files add if they are stored in the backup file
	meter      *meter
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

// finalizeManifest encodes the manifest and returns the size of the backup file.
func (j *job) finalizeManifest() (size int64, err error) {
	if j.m.embeds() {
		j.m.Format, size = formatUploads, j.embedded
	}
	for _, part := range j.m.parts() {
		size += part.Size()
	}
	j.doc, err = json.Marshal(j.m)
	return sealedSize(4 + int64(len(j.doc)) + size), writeFault(err)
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
	if _, ok := err.(*fault.Error); ok || err == nil {
		return err
	}
	return &fault.Error{Code: fault.CodeOf(err), Op: "backup.write", Text: "the backup could not be written completely", Err: err}
}

// describe lists the checkpoints' files and reads their indexes and digests.
func (j *job) describe() (err error) {
	dirs, src := j.dirs, j.src
	m := &sealedManifest{Manifest: Manifest{Format: formatControl, Created: time.Now().UTC().Truncate(time.Second), Software: src.Software, Alone: src.Alone},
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
	w, err := newSealer(to, j.passphrase, cost)
	if err != nil {
		return err
	}
	if _, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(j.doc))), j.doc...)); err != nil {
		return err
	}
	for i, dir := range j.dirs.of(&j.m.Manifest) {
		for _, f := range j.m.parts()[i].Files {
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

// meter counts bytes for progress reports, and fails once its context is canceled.
type meter struct {
	ctx         context.Context
	done, total int64
	progress    Progress
}

// Write implements io.Writer.
func (m *meter) Write(p []byte) (int, error) { return len(p), m.advance(int64(len(p))) }

func (m *meter) advance(n int64) error {
	if err := m.ctx.Err(); err != nil {
		return err
	}
	if m.done += n; m.progress != nil && n > 0 {
		m.progress(m.done, m.total)
	}
	return nil
}

// Input is where a backup is read from.
type Input struct {
	Path   string
	Stream io.Reader // if not nil, the backup is read from this stream, in one pass, instead of from Path

	// Store is the backup store that Stream comes from. It is used to find the pool, the directory of uploaded files
	// that backups share. For a backup read from Path, the pool is next to the file.
	Store backupstore.Store
	// AllowMissing accepts the backup even if some of its separately stored uploaded files are missing or damaged.
	AllowMissing bool

	// Replay selects whether the archived log in the backup's store is applied to the backup. Until is the time to
	// restore, with a precision of one second. If Until is zero, the whole archived log is applied.
	Replay Replay
	Until  time.Time

	// Spare is the number of bytes that must remain free after unpacking.
	Spare int64

	// LegacyPassphrase, if not empty, is tried when the passphrase is wrong. It is the passphrase as earlier releases
	// parsed it from the same passphrase file.
	LegacyPassphrase pki.Secret
}

// pool returns the store that holds the backup's separately stored uploaded files, or nil if that store is unknown.
func (in Input) pool() backupstore.Store {
	if in.Stream == nil {
		return backupstore.Directory{Path: filepath.Dir(in.Path)}
	}
	return in.Store
}

// open returns a reader for the backup. Reading a stalled stream is aborted when ctx ends.
func (in Input) open(ctx context.Context) (io.ReadCloser, error) {
	if in.Stream == nil {
		f, err := os.Open(in.Path)
		if err != nil {
			return nil, &fault.Error{Code: fault.NotFound, Op: "backup.open", Subject: in.Path, Text: "the backup cannot be read", Err: err}
		}
		return f, nil
	}
	r, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, in.Stream)
		w.CloseWithError(err) // nil signals EOF
	}()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	return r, nil
}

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
	if b.chain != nil && b.pooled() { // check the backup's uploaded files now, because replaying the log may remove some from the state
		if err := inspect(b.dirs.control, machines.Control, func(control *fsm.Machine) error { return b.readPool(in, control, machines.Uploads) }); err != nil {
			return nil, filesDamage(err)
		}
		b.sink.intact, b.meter.progress = 0, nil
	}
	if err := b.replay(ctx, in, machines, true); err != nil {
		return nil, err
	}
	return check(b.dirs, b.m, machines, func(control *fsm.Machine, r *Report) (err error) {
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

// unpacked is a backup that is being verified or restored.
type unpacked struct {
	dirs  folders
	sink  *sink
	m     *sealedManifest
	key   pki.Secret // the cluster key
	meter *meter

	chain    *chainReader // reads the archived log that follows the backup; nil if no log is replayed
	replayed *LogReport
	omitted  map[string]bool // IDs (see poolID) of the uploaded files that the log archive left out, and that may therefore be missing

	repeats     bool         // whether to collect revocations
	revocations []*log.Entry // repeat those that the archived log holds after the restored time
}

func (b *unpacked) pooled() bool { return b.m.Uploads != nil && !b.m.embeds() }

// unpack decrypts and authenticates a backup. It creates the directories in b.dirs, extracts the state checkpoints into
// them, and passes any embedded uploaded files to b.sink.
func (b *unpacked) unpack(ctx context.Context, in Input, passphrase pki.Secret, progress Progress) error {
	f, err := in.open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()
	o, err := newOpener(f, passphrase)
	if err == nil {
		o.legacyPassphrase = in.LegacyPassphrase
		b.m, err = readManifest(o)
	}
	if err == nil {
		b.meter = &meter{ctx: ctx, total: b.m.Total(), progress: progress}
		err = b.readContent(o, in)
	}
	if err != nil {
		return readFault(in.Path, err)
	}
	return nil
}

func (b *unpacked) readContent(r io.Reader, in Input) (err error) {
	m := b.m
	if b.key, err = hex.DecodeString(m.ClusterKey); err != nil || len(b.key) != pki.KeySize {
		return errManifest
	}
	if err := b.planReplay(b.meter.ctx, in); err != nil {
		return err
	}
	need := m.Total() + in.Spare
	if m.Uploads != nil && b.sink.dir == "" {
		need -= m.Uploads.Bytes
	}
	for i, dir := range b.dirs.of(&m.Manifest) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		if i == 0 {
			if err := checkFreeSpace(dir, need); err != nil {
				return err
			}
		}
		for _, file := range m.parts()[i].Files {
			if err := copyOut(io.TeeReader(r, b.meter), filepath.Join(dir, file.Name), file.Size); err != nil {
				return err
			}
		}
	}
	for i := int64(0); m.embeds() && i < m.Uploads.Count; i++ {
		if err := b.sink.extract(r, b.meter); err != nil {
			return err
		}
	}
	if n, err := r.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		return errCorrupt
	}
	return nil
}

// checkFreeSpace fails if the disk that holds dir has fewer free bytes than the given number.
func checkFreeSpace(dir string, need int64) error {
	use, err := vfs.Default.GetDiskUsage(dir)
	if err != nil || use.AvailBytes >= uint64(need) { // if the free space is unknown, try anyway
		return nil
	}
	return &fault.Error{Code: fault.Unavailable, Op: "backup.read", Subject: dir, Err: syscall.ENOSPC,
		Text: fmt.Sprintf("unpacking the backup needs %d MB in %s, but only %d MB are free; nothing was changed", need/1e6+1, dir, use.AvailBytes/1e6)}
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

func readFault(path string, err error) error {
	switch err.(type) {
	case *fault.Error, *partialDamage:
		return err
	}
	text := "the backup could not be unpacked"
	var file *os.PathError
	switch {
	case errors.Is(err, context.Canceled):
		text = "interrupted before the whole backup was read; nothing was changed"
	case store.Full(err) && errors.As(err, &file):
		text = "the backup could not be unpacked: the disk of " + filepath.Dir(file.Path) + " is full"
	}
	return &fault.Error{Code: fault.CodeOf(err), Op: "backup.read", Subject: path, Text: text, Err: err}
}

func copyOut(r io.Reader, path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	n, err := io.Copy(f, io.LimitReader(r, size))
	if err == nil && n != size {
		err = errCorrupt
	}
	if serr := f.Sync(); err == nil {
		err = serr
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// truncationError returns the error for a short read: errCorrupt at the end of the input, otherwise err.
func truncationError(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errCorrupt
	}
	return err
}

var safeName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,127}$`)

var errManifest = fault.New(fault.BadRequest, "backup.open", "", "the backup's manifest is malformed")

func readManifest(r io.Reader) (*sealedManifest, error) {
	bad := errManifest
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, truncationError(err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxManifest {
		return nil, bad
	}
	doc, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err != nil || len(doc) != int(n) {
		return nil, truncationError(err)
	}
	var m sealedManifest
	if json.Unmarshal(doc, &m) != nil {
		return nil, bad
	}
	if m.Format < formatControl || m.Format > formatUploads {
		return nil, fault.New(fault.NotSupported, "backup.open", "", fmt.Sprintf("unsupported backup format %d; use the release that wrote it, or a newer one", m.Format))
	}
	if m.embeds() != (m.Format == formatUploads) || !m.embeds() && (m.Messages != nil) != (m.Format == formatMessages) {
		return nil, bad
	}
	for _, part := range m.parts() {
		if !part.valid() {
			return nil, bad
		}
	}
	return &m, nil
}

// valid reports whether a state's files are safe to unpack: their names are unique and cannot escape the directory.
func (s *State) valid() bool {
	seen := map[string]bool{}
	for _, f := range s.Files {
		if !safeName.MatchString(f.Name) || f.Size < 0 || seen[f.Name] {
			return false
		}
		seen[f.Name] = true
	}
	return len(s.Files) <= maxFiles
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

var errMismatch = fault.New(fault.BadRequest, "backup.verify", "", "the backup's state does not match its manifest")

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
