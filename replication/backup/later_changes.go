package backup

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/process/panics"
	"muster/log"
)

// revocationsPerRecord bounds the records with which a restored control log repeats revocations.
const revocationsPerRecord = 500

// laterChanges follows the control log past the restored time. It collects the revocations, which the restore repeats,
// and lists them with all other changes.
type laterChanges struct {
	machine *fsm.Machine
	repeats bool
	changes []fsm.Change // of the record that was applied last
	jids    user.RestoredJIDs

	revocations []*log.Entry
	summary     []Undone
	listed      map[[2]string]bool // subjects and changes in summary
	last        map[string]string  // by subject: the repeated change that was listed last, which a later one may reverse
	undone      *undoneList
}

func watchLaterChanges(control *fsm.Machine, machines Machines, repeats bool) *laterChanges {
	l := &laterChanges{machine: control, repeats: repeats, jids: user.RestoredJIDs{}, listed: map[[2]string]bool{},
		last: map[string]string{}, undone: newUndoneList(machines.Reads)}
	control.OnApply(func(_ uint64, changes []fsm.Change) { l.changes = changes })
	return l
}

// observe takes the entries of the record that the machine has just applied.
func (l *laterChanges) observe(restored fsm.Reader, entries []*log.Entry, results []fsm.Result) (err error) {
	defer panics.Recover(slog.Default(), "backup_replay_panicked", func(p error) { err = p }) // reads panic when the store fails

	var applied []int
	var at time.Time
	for i, e := range entries {
		if results[i].Err == nil && results[i].Index == l.machine.Applied() && !e.IsProbe() { // a retry has an earlier index
			applied = append(applied, i)
			at = later(at, e.Time)
		}
	}
	if len(applied) == 0 {
		return nil
	}

	l.jids.Follow(l.machine, l.changes)
	history, repeated := fsm.History{Restored: restored, Later: l.machine, JID: l.jids.Of}, map[string]bool{}
	for _, c := range l.changes {
		for _, r := range l.machine.Revocations(history, c) {
			if l.revoke(at, r) && r.Change != "" {
				repeated[r.Subject] = true
				for name := range strings.SplitSeq(r.Subject, ", ") { // it may list several users
					repeated[name] = true
				}
			}
		}
	}

	keys, actions := changedKeys(l.changes), actionsOf(entries)
	revoked := func(name string) bool { return repeated[name] || repeated[l.jids.Of(name)] }
	for _, i := range applied {
		for _, e := range unwrap(entries[i]) {
			names := l.namesOf(e, keys)
			l.undone.addEntry(e, names, slices.ContainsFunc(names, revoked), actions[i]...)
		}
	}
	for _, event := range addedAuditEntries(l.machine, l.changes) {
		l.undone.addAudit(event)
	}
	return nil
}

// namesOf returns the users and the changed keys that an entry names.
func (l *laterChanges) namesOf(e *log.Entry, keys map[string]bool) []string {
	names := namesIn(e.Body, func(text string) bool { return keys[text] || isUser(l.machine, text) })
	for i, name := range names { // audit entries and revocations name a deleted user by the JID
		names[i] = user.OriginalJID(name)
	}
	return names
}

func (l *laterChanges) revoke(at time.Time, r fsm.Revocation) (repeated bool) {
	repeated = l.repeats && len(r.Entries) > 0
	if repeated {
		l.revocations = append(l.revocations, r.Entries...)
	}

	key := [2]string{r.Subject, r.Change}
	if r.Change == "" || l.listed[key] && (!repeated || l.last[r.Subject] == r.Change) {
		return repeated
	}
	if repeated {
		l.last[r.Subject] = r.Change
	}
	l.listed[key] = true
	l.summary = append(l.summary, Undone{Time: at, Subject: r.Subject, Change: r.Change, Repeated: repeated})
	return repeated
}

// revocationRecords returns the records that repeat the revocations, in their original order.
func (b *unpacked) revocationRecords() [][]*log.Entry {
	return slices.Collect(slices.Chunk(b.revocations, revocationsPerRecord))
}
