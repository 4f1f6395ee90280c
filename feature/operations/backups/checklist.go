package backups

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"muster/feature/operations/backups/state"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/storage/backupfile"
)

const askVerified = "backups.verified"

var (
	textUnscheduled = phrase.New("checklist.backups.unscheduled", "No backups are scheduled, so all data would be lost with the cluster. Run muster secret set backup-passphrase, then set backup.folder and backup.daily.")
	textUnconfirmed = phrase.New("checklist.backups.unconfirmed", "This restored cluster writes no scheduled backups until you run muster backup confirm-restore.")
	textUnverified  = phrase.New("checklist.backups.unverified", "No stored backup has been verified. Find the latest with muster backup list, and run muster backup check NAME.")
	textUnreported  = phrase.New("checklist.backups.silent", "node %s did not report its backups")
)

// evidence is a node's answer to askVerified.
type evidence struct {
	Verified bool   `json:"verified"`
	Problem  string `json:"problem,omitempty"`
}

// Unfinished returns what the installation checklist lacks: "" if backups are scheduled and current, no node has a
// backup alarm, and a backup that is still stored has passed verification.
func (f *Feature) Unfinished(ctx context.Context) (problem string, err error) {
	switch s, expected := f.freshness(); {
	case len(state.Scheduled(f.r.State())) == 0:
		return textUnscheduled.Text(), nil
	case f.guarded():
		return textUnconfirmed.Text(), nil
	case expected && (s.stopped != "" || f.overdue(s)):
		return reasonStale.Text(s.location, f.cause(s)), nil
	}
	answers, verified := f.r.CallNodes(ctx, askVerified, nil), false
	for _, n := range state.Scheduled(f.r.State()) {
		var e evidence
		if json.Unmarshal(answers[n.ID], &e) != nil {
			err = fault.New(fault.Unavailable, "checklist.list", n.Name, textUnreported.Text(n.Name))
		}
		if verified = verified || e.Verified; e.Problem != "" {
			return e.Problem, nil
		}
	}
	if verified {
		return "", nil
	}
	return textUnverified.Text(), err
}

func (f *Feature) answerVerified([]byte) []byte {
	if f.host == nil || !f.scheduled() {
		return nil
	}
	var e evidence
	if alarms := f.Alarms(); len(alarms) > 0 {
		e.Problem = alarms[0].Reason
	} else if files, err := f.lastListed(); err != nil {
		e.Problem = fault.Explain(err)
	} else {
		e.Verified = f.anyVerified(files)
	}
	answer, _ := json.Marshal(e) // plain data
	return answer
}

// anyVerified reports whether one of this cluster's backups has passed a manual or a scheduled verification. The latter
// covers the backup that was the latest at its time, which expires after all earlier ones.
func (f *Feature) anyVerified(files []backupfile.File) bool {
	var scheduled time.Time
	if f.archives() && f.logState().location == f.location() {
		scheduled = f.host.Archiver().Status().Verification.Time
	}
	f.annotate(files)
	return slices.ContainsFunc(files, func(b backupfile.File) bool {
		return !b.Foreign && (b.Check != nil && b.Check.Result == backupfile.Whole || b.Restorable != nil && !scheduled.IsZero() && !b.Taken.After(scheduled))
	})
}
