package backups

import (
	"context"
	"time"

	"muster/internal/storage/backupstore"
	"muster/router/jobs"
)

// verifiable returns the latest full backup and verification. Without log archiving, the last inspection supplies them.
func (f *Feature) verifiable() (status backupstore.LogStatus) {
	switch {
	case f.logState().location != "":
		return f.host.Archiver().Status()
	case f.archives() || !f.usesIDs():
		return status
	}

	if last := f.lastInspection(); last.latest.Name != "" && f.hasPassphrase() {
		status.Base = backupstore.Base{Backup: last.latest.Name, From: last.latest.Taken.Unix()}
		status.Verification = last.recorded
	}
	return status
}

// verifyDue reports whether this node must run the scheduled verification. ran is when it last completed one.
func (f *Feature) verifyDue(status backupstore.LogStatus, ran time.Time) bool {
	interval := f.r.Live().Duration(setVerifyInterval)
	if len(status.Verification.Damaged) > 0 {
		interval = min(interval, damagedCheck)
	}
	if interval == 0 || status.Base.Backup == "" || !f.runsSchedule() || f.baseReason(status) != "" {
		return false
	}
	// A gap may come from deleted segments, which the restorable ranges reflect only after a verification.
	gap := status.Head.Gap != "" && status.Verification.Time.Before(status.Head.Started) && ran.Before(status.Head.Started) && time.Since(status.Head.Started) > 0
	return gap || f.baseUnverified(status) || !f.logState().repaired.IsZero() || time.Since(status.Verification.Time).Abs() >= interval && time.Since(ran) >= interval
}

// baseUnverified reports whether no verification has followed the latest base backup.
func (f *Feature) baseUnverified(status backupstore.LogStatus) bool {
	return status.Base.Backup != status.Verification.Base && status.Base.Backup != f.logState().verifiedBase
}

// verifyScheduled runs the scheduled verification if it is due.
func (f *Feature) verifyScheduled(ctx context.Context) (bool, error) {
	status := f.verifiable()
	switch s := f.logState(); {
	case !f.verifyDue(status, s.verified):
		return false, nil
	case s.err != nil:
		return false, jobs.ErrSkipped
	}

	repaired := f.logState().repaired
	err := f.verify(ctx, status)
	f.reinspect.Store(true)
	f.listing.invalidate()
	f.updateLog(func(s *logState) {
		s.stale = true
		if err != nil {
			return
		}
		s.verified, s.verifiedBase = time.Now(), status.Base.Backup
		if s.repaired.Equal(repaired) {
			s.repaired = time.Time{}
		}
	})
	return false, err
}

func (f *Feature) verify(ctx context.Context, status backupstore.LogStatus) error {
	passphrase, err := f.orDaily("")
	if err != nil {
		return err
	}
	repo, err := f.openRepository(ctx, f.identify)
	if err != nil {
		return err
	}
	defer repo.Close()

	if f.baseUnverified(status) && time.Since(time.Unix(status.Base.From, 0)) < fullBackupTime {
		return f.host.Archiver().VerifyRest(ctx, repo.Store, passphrase, status.Base.Backup)
	}
	return f.host.Archiver().Verify(ctx, repo.Store, passphrase)
}
