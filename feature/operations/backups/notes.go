package backups

import (
	"fmt"
	"slices"

	"muster/internal/format/plural"
	"muster/internal/storage/backupfile"
)

// notes explains a folder's backups: which rule retains them, and which files do not restore on their own.
func notes(folder backupfile.Folder) (all []string) {
	kinds, dependent, pool := map[backupfile.Kind]int{}, 0, ""
	var latest backupfile.File
	for _, b := range folder.Backups {
		if b.Partial || b.Handed || b.Foreign {
			continue
		}
		kinds[b.Kind]++
		if b.Taken.After(latest.Taken) {
			latest = b
		}
		if b.Needs != "" {
			dependent++
			pool = b.Needs
		}
	}

	say := func(count int, kind, text string) {
		if count > 0 {
			all = append(all, fmt.Sprintf("%s: %s: %s.", folder.Path, plural.Count(count, kind, kind+"s"), text))
		}
	}
	if folder.Keep > 0 {
		rule := fmt.Sprintf("backup.keep retains the latest %d of each kind, and all that point-in-time restore needs", folder.Keep)
		say(kinds[backupfile.Scheduled]+kinds[backupfile.Adopted]+kinds[backupfile.Manual], "stored backup", rule)
	} else {
		say(kinds[backupfile.Scheduled], "scheduled backup", "retained for backup.retention")
		say(kinds[backupfile.Manual]+kinds[backupfile.Adopted], "manual or adopted backup", manualRule)
	}
	say(kinds[""], "other file", "retained until you or muster backup --keep delete them")
	say(dependent, "backup file", "not restorable alone, only with the directory "+pool+"; copy the whole repository, or use muster backup export")
	if latest.LockUnknown {
		all = append(all, folder.Path+": "+lockUnknown+".")
	}
	return all
}

const lockUnknown = "the access key may not read Object Lock settings. If the bucket has Object Lock, the files that backups " +
	"reuse lose their lock early; grant s3:GetObjectRetention and s3:PutObjectRetention"

const manualRule = "retained until you run muster backup delete; backup.keep applies only if you set it and not backup.retention"

// addNotes adds notes that another node of a shared directory has not given yet.
func (k *Kept) addNotes(notes ...string) {
	for _, note := range notes {
		if !slices.Contains(k.Notes, note) {
			k.Notes = append(k.Notes, note)
		}
	}
}
