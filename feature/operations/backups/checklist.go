package backups

import (
	"context"
	"slices"

	"muster/feature/operations/backups/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/storage/backupfile"
)

var (
	textUnscheduled = phrase.New("checklist.backups.unscheduled", "No backups are scheduled, so all data would be lost with the cluster. Set backup.folder or backup.destination, then run muster secret set backup-passphrase. If you have turned the schedule off, set backup.daily.")
	textOnDataDisk  = phrase.New("checklist.backups.on-data-disk", "The backups are on the same file system as the data, and would be lost with it. Set backup.folder to a remote mount, or set backup.destination.")
	textUnconfirmed = phrase.New("checklist.backups.unconfirmed", "This restored cluster writes no scheduled backups until you run muster backup confirm-restore.")
	textUnverified  = phrase.New("checklist.backups.unverified", "No stored backup has been verified. Find the latest with muster backup list, and run muster backup check NAME.")
	textUnreported  = phrase.New("checklist.backups.silent", "node %s did not report its backups; check the node with muster status")
)

// Unfinished returns what the installation checklist lacks: "" if backups are scheduled and current,
// every scheduled node answers, a stored backup has passed verification, and one is off the data disk.
func (f *Feature) Unfinished(ctx context.Context) (problem string, err error) {
	scheduled := state.Scheduled(f.r.State())
	switch {
	case len(scheduled) == 0:
		return textUnscheduled.Text(), nil
	case f.guarded():
		return textUnconfirmed.Text(), nil
	}

	// Backups that are late because a node is down have their own alarm, and are no step of the installation.
	allUp := !slices.ContainsFunc(scheduled, func(n cluster.Node) bool { return !n.Up })
	if s, expected := f.freshness(); expected && allUp {
		if why := f.problem(s); why != "" {
			return reasonStale.Text(s.location, why), nil
		}
	}

	folders, unseen := f.Folders(ctx), false
	for _, n := range scheduled {
		if !slices.ContainsFunc(folders, func(one backupfile.Folder) bool { return one.Node == n.Name }) {
			err = fault.New(fault.Unavailable, "checklist.list", n.Name, textUnreported.Text(n.Name))
			unseen = unseen || !f.listsRepositoryOf(n, folders)
		}
	}
	for _, one := range folders {
		inUse := one.Daily != "" || one.Path == f.destination()
		if inUse && one.Problem != "" {
			return one.Problem, nil
		}
	}

	switch {
	case unseen: // the silent node may have what the others lack
	case !slices.ContainsFunc(backupfile.Latest(folders), passed):
		return textUnverified.Text(), nil
	case !f.hasBackupOffDisk(folders):
		return textOnDataDisk.Text(), nil
	}
	return "", err
}

func passed(b backupfile.File) bool {
	return !b.Foreign && !b.Handed && b.Check != nil && b.Check.Result == backupfile.Whole
}

// listsRepositoryOf reports whether a silent node shares its repository with one that has answered.
func (f *Feature) listsRepositoryOf(n cluster.Node, folders []backupfile.Folder) bool {
	id := f.attachment(n.ID).Repository
	return id != "" && slices.ContainsFunc(folders, func(one backupfile.Folder) bool { return one.Repository == id })
}
