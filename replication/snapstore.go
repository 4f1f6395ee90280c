package replication

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/internal/fault"
	"muster/internal/storage/smallfile"
)

// snapStore stores each Raft snapshot as a directory with a checkpoint of the state store and a metadata file. Taking a
// snapshot copies no data. Only the newest snapshot is retained, plus older ones that are still being read.
type snapStore struct {
	fs  vfs.FS
	dir string
	log *slog.Logger

	staging *staging // holds an incoming snapshot until it is installed; nil if the store is used without a running Group
	meter   transferMeter

	mu      sync.Mutex
	metas   []*snapMeta // metadata of the stored snapshots, newest first
	readers map[string]int
	seq     int
}

// snapMeta is a snapshot's metadata, stored as a file in the snapshot's directory.
type snapMeta struct {
	ID                 string             `json:"id"`
	Index              uint64             `json:"index"` // last log index that the snapshot covers
	Term               uint64             `json:"term"`
	Configuration      raft.Configuration `json:"configuration"`
	ConfigurationIndex uint64             `json:"configuration_index"`
	StateIndex         uint64             `json:"state_index"` // applied index of the state machine; any later records up to Index do not change the state
	Files              []snapFile         `json:"files"`
	Created            time.Time          `json:"created"`
}

// snapFile is a file of a snapshot.
type snapFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

const (
	snapMetaFile  = "meta.json"
	snapStateDir  = "state"
	snapTmpPrefix = "tmp-"
)

func (m *snapMeta) end() logEnd { return logEnd{m.Term, m.Index} }

func (m *snapMeta) raft() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{Version: 1, ID: m.ID, Index: m.Index, Term: m.Term, Configuration: m.Configuration,
		ConfigurationIndex: m.ConfigurationIndex, Size: int64(len(encodeSnapRef(m.ID)))}
}

// openSnapStore loads the existing snapshots and deletes unfinished ones.
func openSnapStore(fs vfs.FS, dir string, log *slog.Logger) (*snapStore, error) {
	s := &snapStore{fs: fs, dir: dir, log: log, readers: map[string]int{}}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "replication.snapshot", dir)
	}
	names, err := fs.List(dir)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "replication.snapshot", dir)
	}
	for _, name := range names {
		if strings.HasPrefix(name, snapTmpPrefix) {
			_ = fs.RemoveAll(fs.PathJoin(dir, name))
			continue
		}
		m, err := s.readMeta(name)
		if err != nil {
			log.Warn("snapshot_unreadable", "snapshot", name, "err", err)
			continue
		}
		s.metas = append(s.metas, m)
	}
	s.sort()
	return s, nil
}

func (s *snapStore) sort() {
	slices.SortFunc(s.metas, func(a, b *snapMeta) int {
		if a.Index != b.Index {
			return int(int64(b.Index - a.Index))
		}
		return b.Created.Compare(a.Created)
	})
}

func (s *snapStore) readMeta(name string) (*snapMeta, error) {
	m, err := readMetaFile(s.fs, s.fs.PathJoin(s.dir, name, snapMetaFile))
	if err == nil && m.ID != name {
		err = streamFault("its name is wrong")
	}
	return m, err
}

func readMetaFile(fs vfs.FS, path string) (*snapMeta, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxHeader))
	if err != nil {
		return nil, err
	}
	return decodeMeta(text)
}

// encodeMeta writes a checksum line and the JSON document.
func encodeMeta(m *snapMeta) []byte {
	doc, _ := json.Marshal(m) // cannot fail: strings and numbers only
	return append(fmt.Appendf(nil, "%08x\n", crc32.Checksum(doc, castagnoli)), doc...)
}

func decodeMeta(text []byte) (*snapMeta, error) {
	sum, doc, ok := strings.Cut(string(text), "\n")
	if !ok || sum != fmt.Sprintf("%08x", crc32.Checksum([]byte(doc), castagnoli)) {
		return nil, streamFault("the checksum of its description is wrong")
	}
	var m snapMeta
	if err := json.Unmarshal([]byte(doc), &m); err != nil {
		return nil, streamFault("its description is malformed")
	}
	return &m, nil
}

// latest returns the newest snapshot, or nil.
func (s *snapStore) latest() *snapMeta {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.metas) == 0 {
		return nil
	}
	return s.metas[0]
}

// covered returns the last log index covered by a snapshot, or 0 if there is none.
func (s *snapStore) covered() uint64 {
	if m := s.latest(); m != nil {
		return m.Index
	}
	return 0
}

// List implements raft.SnapshotStore.
func (s *snapStore) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*raft.SnapshotMeta, len(s.metas))
	for i, m := range s.metas {
		out[i] = m.raft()
	}
	return out, nil
}

// find returns a snapshot's metadata and state directory. The snapshot is protected from deletion until s.release is
// called.
func (s *snapStore) find(id string) (*snapMeta, string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.metas {
		if m.ID == id {
			s.readers[id]++
			return m, s.fs.PathJoin(s.dir, id, snapStateDir), nil
		}
	}
	return nil, "", fault.New(fault.NotFound, "replication.snapshot", id, "the requested Raft snapshot no longer exists on this node")
}

func (s *snapStore) release(id string) {
	s.mu.Lock()
	s.readers[id]--
	s.mu.Unlock()
	s.reap()
}

// reap deletes all snapshots except the newest and those being read.
func (s *snapStore) reap() {
	s.mu.Lock()
	var keep, old []*snapMeta
	for i, m := range s.metas {
		if i == 0 || s.readers[m.ID] > 0 {
			keep = append(keep, m)
			continue
		}
		old = append(old, m)
		delete(s.readers, m.ID)
	}
	s.metas = keep
	s.mu.Unlock() // unlock first, because deleting a large snapshot is slow
	for _, m := range old {
		if err := s.fs.RemoveAll(s.fs.PathJoin(s.dir, m.ID)); err != nil {
			s.log.Warn("snapshot_remove_failed", "snapshot", m.ID, "err", err)
		}
	}
}

// Open implements raft.SnapshotStore. The stream names the snapshot, which is retained until the stream is closed.
func (s *snapStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, _, err := s.find(id)
	if err != nil {
		return nil, nil, err
	}
	return m.raft(), openSnapshot{bytes.NewReader(encodeSnapRef(id)), sync.OnceFunc(func() { s.release(id) })}, nil
}

type openSnapshot struct {
	io.Reader
	release func()
}

// Close implements io.Closer.
func (o openSnapshot) Close() error {
	o.release()
	return nil
}

// Create implements raft.SnapshotStore.
func (s *snapStore) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if version != 1 {
		return nil, fault.New(fault.NotSupported, "replication.snapshot", "", fmt.Sprintf("unsupported Raft snapshot version %d; compare the releases of the nodes with muster upgrade status", version))
	}
	s.mu.Lock()
	s.seq++
	id := fmt.Sprintf("%d-%d-%d-%d", term, index, time.Now().UnixMilli(), s.seq)
	s.mu.Unlock()
	tmp := s.fs.PathJoin(s.dir, snapTmpPrefix+id)
	state := s.fs.PathJoin(tmp, snapStateDir)
	if err := s.fs.MkdirAll(tmp, 0o700); err != nil {
		return nil, err
	}
	return &snapSink{store: s, tmp: tmp, state: state,
		meta: &snapMeta{ID: id, Index: index, Term: term, Configuration: conf, ConfigurationIndex: confIndex, Created: time.Now().UTC()}}, nil
}

// snapSink stores one snapshot, either from a local checkpoint (the adopt method) or from the staged files that a
// leader names (the Write method).
type snapSink struct {
	store *snapStore
	tmp   string
	state string
	meta  *snapMeta
	ref   []byte // what the leader has sent
	ended bool
}

// ID implements raft.SnapshotSink.
func (k *snapSink) ID() string { return k.meta.ID }

// adopt moves a checkpoint directory into the snapshot.
func (k *snapSink) adopt(dir string, stateIndex uint64) error {
	fs := k.store.fs
	if err := fs.Rename(dir, k.state); err != nil {
		return err
	}
	names, err := fs.List(k.state)
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range names {
		st, err := fs.Stat(fs.PathJoin(k.state, name))
		if err != nil {
			return err
		}
		k.meta.Files = append(k.meta.Files, snapFile{name, st.Size()})
	}
	k.meta.StateIndex = stateIndex
	return nil
}

// Write implements raft.SnapshotSink.
func (k *snapSink) Write(p []byte) (int, error) {
	if len(k.ref)+len(p) > maxSnapRef {
		k.store.meter.setError(errSnapshotInline)
		return 0, errSnapshotInline
	}
	k.ref = append(k.ref, p...)
	return len(p), nil
}

// adoptStaged copies the received files that the leader has named into the snapshot.
func (k *snapSink) adoptStaged() error {
	id, err := readSnapRef(bytes.NewReader(k.ref))
	if err != nil {
		return err
	}
	staged, err := k.store.staging.cloneTo(k.state, id, k.meta.end())
	if err != nil {
		return err
	}
	k.meta.Files, k.meta.StateIndex = staged.Files, staged.StateIndex
	return nil
}

// Close implements raft.SnapshotSink. It makes the snapshot durable, or discards it on failure.
func (k *snapSink) Close() error {
	if k.ended {
		return nil
	}
	if err := k.finish(); err != nil {
		_ = k.Cancel()
		return err
	}
	k.ended = true
	k.store.mu.Lock()
	k.store.metas = append(k.store.metas, k.meta)
	k.store.sort()
	k.store.mu.Unlock()
	k.store.reap()
	return nil
}

func (k *snapSink) finish() error {
	if k.ref != nil {
		if err := k.adoptStaged(); err != nil {
			return err
		}
	}
	fs := k.store.fs
	f, err := fs.Create(fs.PathJoin(k.tmp, snapMetaFile), "muster-snapshot")
	if err != nil {
		return err
	}
	_, err = f.Write(encodeMeta(k.meta))
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = smallfile.SyncDir(fs, k.tmp)
	}
	if err == nil {
		err = fs.Rename(k.tmp, fs.PathJoin(k.store.dir, k.meta.ID))
	}
	if err != nil {
		return err
	}
	return smallfile.SyncDir(fs, k.store.dir)
}

// Cancel implements raft.SnapshotSink.
func (k *snapSink) Cancel() error {
	if k.ended {
		return nil
	}
	k.ended = true
	return k.store.fs.RemoveAll(k.tmp)
}

// cloneState copies a snapshot's files to a new directory. SSTables are immutable and are hard-linked. The few other
// files are copied, since a store may write to them.
func cloneState(fs vfs.FS, from, to string) error {
	if err := fs.RemoveAll(to); err != nil {
		return err
	}
	if err := fs.MkdirAll(to, 0o700); err != nil {
		return err
	}
	names, err := fs.List(from)
	if err != nil {
		return err
	}
	for _, name := range names {
		src, dst := fs.PathJoin(from, name), fs.PathJoin(to, name)
		if strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob") {
			err = fs.Link(src, dst)
		} else {
			err = vfs.Copy(fs, src, dst)
		}
		if err != nil {
			return err
		}
	}
	return smallfile.SyncDir(fs, to)
}
