package backup

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/replication/pki"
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

	Pooled map[string]string `json:"pooled,omitempty"` // pool IDs, by name, of the files that are not in the backup file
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
func (m *Manifest) Total() int64 {
	n := m.stateSize()
	if m.Uploads != nil {
		n += m.Uploads.Bytes
	}
	return n
}

func (m *Manifest) stateSize() (n int64) {
	for _, p := range m.parts() {
		n += p.Size()
	}
	return n
}

// Deduplicated reports whether the backup's SSTables are in the pool, so that its file cannot be restored alone.
func (m *Manifest) Deduplicated() bool {
	return slices.ContainsFunc(m.parts(), func(s *State) bool { return len(s.Pooled) > 0 })
}

// inline returns the files that the backup file itself contains, in order.
func (s *State) inline() []File {
	return slices.DeleteFunc(slices.Clone(s.Files), func(f File) bool { return s.Pooled[f.Name] != "" })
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

var safeName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,127}$`)

var errManifest = fault.New(fault.BadRequest, "backup.open", "", "the backup's manifest is malformed, so the backup cannot be restored; use another one")

// encode returns the bytes that readManifest reads. It refuses a manifest beyond that function's limits.
func (m *sealedManifest) encode() ([]byte, error) {
	doc, err := json.Marshal(m)
	if len(doc) > maxManifest || slices.ContainsFunc(m.parts(), func(s *State) bool { return len(s.Files) > maxFiles }) {
		err = fault.New(fault.TooLarge, "backup.write", "", "the database has too many files for a backup; shorten the retention period of the message archive")
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(doc))), doc...), err
}

// begin starts a backup file with the manifest.
func (m *sealedManifest) begin(to io.Writer, passphrase pki.Secret) (*sealer, error) {
	head, err := m.encode()
	if err != nil {
		return nil, err
	}
	w, err := newSealer(to, magicFor(m.Deduplicated()), passphrase, cost)
	if err == nil {
		_, err = w.Write(head)
	}
	return w, err
}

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
	for name, id := range s.Pooled {
		if !seen[name] || !isSSTableID(id) {
			return false
		}
	}
	return len(s.Files) <= maxFiles
}
