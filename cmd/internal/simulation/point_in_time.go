package simulation

import (
	"errors"
	"slices"
	"time"

	"muster/internal/storage/backupfile"
)

const logInterval = 2 * time.Second

// repository is what the model knows about the scheduled backups of the main cluster.
type repository struct {
	scheduled bool
	version   int      // the first that has the schedule
	moments   []moment // of the present timeline
	pending   []moment // whose second has not ended
}

// moment is a second in which no fact changed, so that the model knows what a restore to it contains.
type moment struct {
	restorePoint // before the second began
	second       time.Time
}

// scheduleBackups turns on log archiving to a directory that all machines share.
func (w *world) scheduleBackups([]string) bool {
	if w.repository.scheduled {
		return false
	}
	w.repository.scheduled = w.change(func() error {
		for _, s := range [][2]string{{"backup.folder", backupFolder}, {"backup.log_interval", logInterval.String()}} {
			if err := w.do(w.main, "settings.set", setting(s[0], s[1]), nil); err != nil {
				return err
			}
		}
		return w.do(w.main, "backup.passphrase", input{"passphrase": backupPassphrase}, nil)
	}, func(facts) {})
	w.repository.version = len(w.versions) - 1
	return true
}

// noteMoments runs at every watchInterval.
func (w *world) noteMoments() {
	r, now, last := &w.repository, time.Now(), len(w.versions)-1
	if !r.scheduled || !w.undisturbed() || w.versions[last].confirmed.IsZero() {
		r.pending = nil
		return
	}
	r.pending = filter(r.pending, func(m moment) bool { return m.version == last })
	if len(r.pending) > 0 && now.After(r.pending[0].second.Add(time.Second+localLag)) {
		r.moments, r.pending = append(r.moments, r.pending[0]), r.pending[1:]
	}
	if next := now.Truncate(time.Second).Add(time.Second); next.Sub(now) <= watchInterval {
		r.pending = append(r.pending, moment{restorePoint{last, w.main.committed[messageLog]}, next})
	}
}

// restorable returns whether muster backup list offers a time.
func (w *world) restorable() (func(time.Time) bool, error) {
	var list struct {
		Text    string
		Backups []backupfile.File
	}
	err := w.do(w.main, "backup.list", nil, &list)
	if err == nil && list.Text != "" {
		err = errors.New(list.Text)
	}
	return func(t time.Time) bool {
		return slices.ContainsFunc(list.Backups, func(b backupfile.File) bool {
			return b.Restorable != nil && !t.Before(b.Restorable.From) && !t.After(b.Restorable.Until)
		})
	}, err
}

// rewind replaces all machines of the main cluster by a restore to a random moment that the cluster lists as restorable.
func (w *world) rewind([]string) bool {
	if len(w.repository.moments) == 0 || w.result.Counts["step clock"] > 0 { // a moment is a reading of the nodes' clocks
		return false
	}
	listed, err := w.restorable()
	to := pick(filter(w.repository.moments, func(m moment) bool { return listed(m.second) && !w.peerChangedSince(m.version) }))
	if err != nil || to.second.IsZero() {
		return false
	}
	w.notef("restore to %s", clock(to.second))
	w.loseAllBut(nil)
	m := w.newMachine(w.main)
	if err := m.restoreUntil(to.second); err != nil {
		w.violate("loss.restore", "%s was listed as restorable: %v", clock(to.second), err)
		return true
	}
	later := filter(w.tokens, func(t *token) bool { return !t.crossing && t.sent.After(to.second.Add(time.Second)) })
	if w.rollBack(to.restorePoint, []*machine{m}, w.confirmRestore); w.failed() {
		return true
	}
	for _, r := range w.searchRecord(w.violate, w.main, "") {
		if slices.ContainsFunc(later, func(t *token) bool { return t.text() == r.Body }) {
			w.violate("time.restore", "the restore to %s contains %s of %s", clock(to.second), r.Body, clock(r.Time))
		}
	}
	return true
}

// checkBackups checks that archiving has resumed without a command.
func (w *world) checkBackups(report reporter) {
	if !w.repository.scheduled {
		return
	}
	recent := time.Now().Add(-3 * logInterval)
	if listed, err := w.restorable(); err != nil || !listed(recent) && !listed(recent.Add(2*logInterval)) {
		report("health.backup", "all nodes are ready, but %s is not restorable: %v", clock(recent), err)
	}
}

// rollBack starts a new timeline, which has the schedule if the restored version has.
func (r *repository) rollBack(version int) {
	*r = repository{scheduled: r.scheduled && version >= r.version, version: r.version}
}
