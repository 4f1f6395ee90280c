package backups

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/storage/backupfile"
)

const askVerified = "backups.verified"

var (
	textUnscheduled    = phrase.New("checklist.backups.unscheduled", "No backups are scheduled, so all data would be lost with the cluster. Run muster secret set backup-passphrase, then set backup.folder, backup.files and backup.daily.")
	textWithoutUploads = phrase.New("checklist.backups.without-uploads", "The backups of %s omit uploaded files, so a restore would lose them. Set backup.files to true.")
	textUnconfirmed    = phrase.New("checklist.backups.unconfirmed", "This restored cluster writes no scheduled backups until you run muster backup confirm-restore.")
	textUnverified     = phrase.New("checklist.backups.unverified", "No stored backup has been verified. Find the latest with muster backup list, and run muster backup check NAME.")
	textUnreported     = phrase.New("checklist.backups.silent", "node %s did not report its backups; check the node with muster status")
)

// evidence is a node's answer to askVerified.
type evidence struct {
	Verified bool   `json:"verified"`
	Problem  string `json:"problem,omitempty"`
}

// Unfinished returns what the installation checklist lacks: "" if backups are scheduled, current and include uploads,
// every scheduled node answers without a backup alarm, and a backup that is still stored has passed verification.
func (f *Feature) Unfinished(ctx context.Context) (problem string, err error) {
	switch {
	case len(state.Scheduled(f.r.State())) == 0:
		return textUnscheduled.Text(), nil
	case f.guarded():
		return textUnconfirmed.Text(), nil
	}
	for _, n := range state.Scheduled(f.r.State()) {
		if !n.Up { // backups that are late for this reason have their own alarm, and are no step of the installation
			return "", fault.New(fault.Unavailable, "checklist.list", n.Name, textUnreported.Text(n.Name))
		}
	}
	if s, expected := f.freshness(); expected {
		if why := f.problem(s); why != "" {
			return reasonStale.Text(s.location, why), nil
		}
	}

	answers, verified := f.r.CallNodes(ctx, askVerified, nil), false
	for _, n := range state.Scheduled(f.r.State()) {
		if f.storesUploads() && !setFiles.Get(f.r.State(), n.ID) {
			return textWithoutUploads.Text(n.Name), nil
		}
		var e evidence
		if json.Unmarshal(answers[n.ID], &e) != nil {
			err = fault.New(fault.Unavailable, "checklist.list", n.Name, textUnreported.Text(n.Name))
		}
		if verified = verified || e.Verified; e.Problem != "" {
			return e.Problem, nil
		}
	}
	if verified {
		return "", err
	}
	return textUnverified.Text(), err
}

// storesUploads reports whether new uploads are stored on the nodes.
func (f *Feature) storesUploads() bool {
	on, _, _ := config.Effective(f.r.State(), "files.enabled", 0)
	storage, _, _ := config.Effective(f.r.State(), "files.storage", 0)
	return on == "true" && storage != "bucket"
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
// covers the backup that was the latest at its time, which expires after all earlier ones. It does not decrypt one with another passphrase.
func (f *Feature) anyVerified(files []backupfile.File) bool {
	var scheduled time.Time
	var fingerprint uint32
	if passphrase, err := f.vault.Open(secretName); err == nil && f.archives() && f.logState().location == f.location() {
		scheduled, fingerprint = f.host.Archiver().Status().Verification.Time, f.host.Archiver().Fingerprint(passphrase)
	}
	f.annotate(files)
	return slices.ContainsFunc(files, func(b backupfile.File) bool {
		return !b.Foreign && (b.Check != nil && b.Check.Result == backupfile.Whole || coveredBySchedule(b, scheduled, fingerprint))
	})
}

func coveredBySchedule(b backupfile.File, verified time.Time, fingerprint uint32) bool {
	return b.Restorable != nil && b.Passphrase == fingerprint && !verified.IsZero() && !b.Taken.After(verified)
}
