package backups

import (
	"context"
	"slices"
	"time"

	"muster/feature/operations/backups/state"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/internal/storage/backupfile"
)

const askVerified rpc.Node[rpc.None, *evidence] = "backups.verified"

var (
	textUnscheduled = phrase.New("checklist.backups.unscheduled", "No backups are scheduled, so all data would be lost with the cluster. Set backup.folder or backup.destination, then run muster secret set backup-passphrase. If you have turned the schedule off, set backup.daily.")
	textOnDataDisk  = phrase.New("checklist.backups.on-data-disk", "The backups are on the same file system as the data, and would be lost with it. Set backup.folder to a remote mount, or set backup.destination.")
	textUnconfirmed = phrase.New("checklist.backups.unconfirmed", "This restored cluster writes no scheduled backups until you run muster backup confirm-restore.")
	textUnverified  = phrase.New("checklist.backups.unverified", "No stored backup has been verified. Find the latest with muster backup list, and run muster backup check NAME.")
	textUnreported  = phrase.New("checklist.backups.silent", "node %s did not report its backups; check the node with muster status")
)

// evidence is a node's answer to askVerified.
type evidence struct {
	Verified bool   `json:"verified"`
	Problem  string `json:"problem,omitempty"`
}

// Unfinished returns what the installation checklist lacks: "" if backups are scheduled and current,
// every scheduled node answers, a stored backup has passed verification, and one is off the data disk.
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

	answers, verified := f.r.CallNodes(ctx, askVerified, rpc.None{}), false
	for _, n := range state.Scheduled(f.r.State()) {
		e := answers[n.ID]
		if e == nil {
			err = fault.New(fault.Unavailable, "checklist.list", n.Name, textUnreported.Text(n.Name))
			continue
		}
		verified = verified || e.Verified
		if e.Problem != "" {
			return e.Problem, nil
		}
	}
	switch {
	case !verified:
		return textUnverified.Text(), err
	case !f.hasBackupOffDisk(ctx):
		return textOnDataDisk.Text(), err
	}
	return "", err
}

func (f *Feature) answerVerified(rpc.None) *evidence {
	if f.host == nil || !f.scheduled() {
		return nil
	}
	var e evidence
	if files, err := f.lastListed(); err != nil {
		e.Problem = fault.Explain(err)
	} else {
		e.Verified = f.anyVerified(files)
	}
	return &e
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
