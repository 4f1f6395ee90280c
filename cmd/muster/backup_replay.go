package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/format/timetext"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/backup"
)

// moment returns the time of --until. It is zero for the latest moment.
func (s *backupSource) moment() (time.Time, error) {
	if s.Until == nil || strings.EqualFold(*s.Until, "latest") {
		return time.Time{}, nil
	}
	t, ok := timetext.Parse(*s.Until, time.Local, false)
	if !ok || t.IsZero() || !strings.Contains(*s.Until, ":") {
		return t, fault.New(fault.BadRequest, "backup", "", "--until requires a date and time, such as 2027-03-05T14:29:59 (local) or 2027-03-05T13:29:59Z, or latest")
	}
	if readings, ambiguous := timetext.Ambiguous(*s.Until, time.Local); ambiguous {
		return t, fault.New(fault.BadRequest, "backup", "", fmt.Sprintf("a daylight saving time change repeats or skips the local time %s; add an offset to --until: %s or %s",
			*s.Until, readings[0].Format(time.RFC3339), readings[1].Format(time.RFC3339)))
	}
	return t.Truncate(time.Second), nil
}

// describeLog says how much of the archived log was replayed.
func describeLog(r *backup.Report) string {
	switch {
	case r.Log == nil && r.Continued != nil:
		return "  archived log: not read; it requires the directory " + backupstore.LogDir + " next to the backup, and --until to restore from a named file\n"
	case r.Log == nil:
		return ""
	case r.Log.RevocationsOnly && r.Log.UndoneUntil.After(r.Log.Until):
		return "  archived log: read only for later revocations; restoring it from a named file requires --until\n"
	}
	text := fmt.Sprintf("  archived log: %s, replayed until %s\n", plural.Count(r.Log.Segments, "segment", "segments"), clock(r.Log.Until))
	if r.Log.Estimated {
		text += "  no node recorded a restore point in that second, so the clocks of the nodes that made the changes decided\n"
	}
	return text
}

func printChanges(w io.Writer, heading string, all []backup.Undone, repeated bool) error {
	if all = slices.DeleteFunc(slices.Clone(all), func(u backup.Undone) bool { return u.Repeated != repeated }); len(all) == 0 {
		return nil
	}
	fmt.Fprintf(w, "\n%s:\n", heading)
	t := newTable(w, "TIME", "SUBJECT", "CHANGE")
	for _, u := range all {
		t.row(clock(u.Time), withoutControls(u.Subject), withoutControls(u.Change))
	}
	return t.flush()
}

// printAllChanges lists every later change with its author.
func printAllChanges(w io.Writer, all []backup.Undone) error {
	if len(all) == 0 {
		return nil
	}

	fmt.Fprint(w, "\nAll undone changes, apart from any revocations that were applied again; repeat those that must stay in force:\n")
	t := newTable(w, "TIME", "SUBJECT", "CHANGE", "BY")
	for _, u := range all {
		lines := wrapSubject(u.Subject)
		t.row(clock(u.Time), lines[0], withoutControls(u.Change), cmp.Or(withoutControls(u.By), "-"))
		for _, line := range lines[1:] {
			t.row("", line, "", "")
		}
	}
	return t.flush()
}

// wrapSubject breaks a subject into lines, so that one bulk change does not widen the whole table.
func wrapSubject(subject string) (lines []string) {
	const width = 60
	for word := range strings.FieldsSeq(withoutControls(subject)) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(word) < width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	if lines == nil {
		return []string{"-"}
	}
	return lines
}

// withoutControls keeps users' text from steering the terminal.
func withoutControls(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// printUndone lists the later changes that a restore has repeated or undone.
func printUndone(w io.Writer, r *backup.Report) error {
	known := r.Moment()
	if l := r.Log; l != nil {
		known = l.UndoneUntil
		if err := errors.Join(printChanges(w, "Later revocations that were applied again; to undo them too, restore with --undo-revocations", l.Undone, true),
			printChanges(w, "Undone revocations; repeat those that must stay in force", l.Undone, false),
			printAllChanges(w, l.Changes)); err != nil {
			return err
		}
		if l.Problem != "" {
			fmt.Fprintf(w, "\nThe list of undone changes is incomplete: %s.\n", l.Problem)
		}
	}
	_, err := fmt.Fprintf(w, "\nCredentials revoked after %s, such as API tokens and old passwords, are valid again.\n"+
		"Check muster token list and muster user list, and revoke them again.\n"+
		"Additions to ethical walls, removals from MUC rooms and purges after that time are undone too; repeat them.\n\n", clock(known))
	return err
}

// restorableRange formats the moments that a backup and the archived log restore.
func restorableRange(b backupfile.File) string {
	if b.Foreign {
		return "belongs to another cluster"
	}
	r := b.Restorable
	if r == nil {
		return "-"
	}
	return clock(r.From) + " to " + clock(r.Until)
}
