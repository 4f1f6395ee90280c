package router

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"

	"muster/internal/storage/smallfile"
	"muster/router/session"
)

// A stopping node saves the sessions that no other node has claimed, as on a cluster of one node. Their clients can
// resume after the restart. A file that is read twice does no harm, because each Transfer names its claim.

// savedSessionsFile holds one session.Transfer per line.
const savedSessionsFile = "sessions.jsonl"

// withSavedSessions calls fn with the file's path, if this node has a data directory.
func (r *Router) withSavedSessions(fn func(path string) error) {
	if r.env.FS == nil || r.env.DataDir == "" || r.reg.recorder == nil {
		return
	}
	if err := fn(r.env.FS.PathJoin(r.env.DataDir, savedSessionsFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.logger.Warn("sessions_not_kept", "error", err, "effect", "clients must log in again instead of resuming")
	}
}

func (r *Router) saveSessions(path string) error {
	var b bytes.Buffer
	lines := json.NewEncoder(&b)
	for _, tr := range r.sessions.Deposited() {
		if err := lines.Encode(tr); err != nil {
			return err
		}
	}

	if b.Len() == 0 {
		return nil
	}
	return smallfile.WriteDurable(r.env.FS, path, b.Bytes())
}

func (r *Router) loadSessions(path string) error {
	file, err := r.env.FS.Open(path)
	if err != nil {
		return err
	}

	r.savedSessions = true
	for lines := json.NewDecoder(file); err == nil && lines.More(); {
		tr := new(session.Transfer)
		if err = lines.Decode(tr); err == nil {
			r.sessions.Deposit(tr)
		}
	}
	return errors.Join(err, file.Close())
}

// dropSavedSessions deletes the file, which holds users' messages, once no session needs it.
func (r *Router) dropSavedSessions() {
	if r.savedSessions && !r.sessions.Departing() && len(r.sessions.Deposited()) == 0 {
		r.savedSessions = false
		r.withSavedSessions(r.env.FS.Remove)
	}
}
