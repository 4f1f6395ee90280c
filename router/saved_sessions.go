package router

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"muster/internal/storage/smallfile"
	"muster/router/session"
)

// A stopping node saves the sessions that no other node has claimed, as on a cluster of one node. Their clients can
// resume after the restart. A file that is read twice does no harm, because each Transfer names its claim.

// savedSessionsFile holds one savedSession per line.
const savedSessionsFile = "sessions.jsonl"

// savedSession has a checksum, because the client would acknowledge a damaged message in place of the right one.
type savedSession struct {
	CRC      uint32          `json:"crc"`
	Transfer json.RawMessage `json:"transfer"`
}

// withSavedSessions calls fn with the file's path, if this node has a data directory.
func (r *Router) withSavedSessions(fn func(path string) error) {
	if r.env.FS == nil || r.env.DataDir == "" || r.reg.Parts.Recorder == nil {
		return
	}
	if err := fn(r.env.FS.PathJoin(r.env.DataDir, savedSessionsFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.logger.Warn("sessions_not_kept", "file", savedSessionsFile, "error", err, "effect", "clients must log in again instead of resuming")
	}
}

func (r *Router) saveSessions(path string) error {
	text, err := encodeSessions(r.sessions.Deposited())
	if err != nil || len(text) == 0 {
		return err
	}
	return smallfile.WriteDurable(r.env.FS, path, text)
}

func encodeSessions(all []*session.Transfer) ([]byte, error) {
	var b bytes.Buffer
	lines := json.NewEncoder(&b)
	for _, tr := range all {
		encoded, err := json.Marshal(tr)
		if err != nil {
			return nil, err
		}
		if err := lines.Encode(savedSession{crc32.ChecksumIEEE(encoded), encoded}); err != nil {
			return nil, err
		}
	}
	return b.Bytes(), nil
}

func (r *Router) loadSessions(path string) error {
	file, err := r.env.FS.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	r.savedSessions = true

	text, err := io.ReadAll(file)
	intact, damaged := decodeSessions(text)
	for _, tr := range intact {
		r.sessions.Deposit(tr)
	}
	if err == nil && damaged > 0 {
		return fmt.Errorf("%d of %d sessions are damaged", damaged, damaged+len(intact))
	}
	return err
}

func decodeSessions(text []byte) (intact []*session.Transfer, damaged int) {
	for line := range bytes.Lines(text) {
		var saved savedSession
		tr := new(session.Transfer)
		whole := json.Unmarshal(line, &saved) == nil && saved.CRC == crc32.ChecksumIEEE(saved.Transfer)
		if whole && json.Unmarshal(saved.Transfer, tr) == nil {
			intact = append(intact, tr)
		} else {
			damaged++
		}
	}
	return intact, damaged
}

// dropSavedSessions deletes the file, which holds users' messages, once no session needs it.
func (r *Router) dropSavedSessions() {
	if r.savedSessions && !r.sessions.Departing() && len(r.sessions.Deposited()) == 0 {
		r.savedSessions = false
		r.withSavedSessions(r.env.FS.Remove)
	}
}
