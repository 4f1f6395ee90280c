package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"muster/fsm/audit"
	"muster/internal/format/plural"
	"muster/internal/storage/fileid"
	"muster/log"
)

// The log is complete, and the audit log has the administrator's words. A change is therefore listed by its audit entry
// if it has one, and otherwise by its log entry. From cluster version 8, a note in the change's record identifies that
// audit entry. Below, it follows in another record, names only some targets, and may be lost, so it stands for a change
// only if it names all its objects.

const (
	auditLag    = time.Minute // within which an audit entry counts as that of an earlier log entry
	totalNames  = 5           // named in a total of the changes of users and synchronizations
	keptInForce = ", except for its revocation"
)

// undoneList derives the changes that a restore undoes from the later log and audit entries.
type undoneList struct {
	reads func(operation string) bool

	changed  map[string]time.Time // by actor: the time of the latest log entry
	pending  []laterEntry         // administrators' entries, oldest first, whose audit entries may still follow
	noted    []laterEntry         // entries of audited actions, which may take any time to end
	audited  []Undone
	lineOf   map[string]int    // by action ID: index in audited
	mentions map[mention][]int // indexes in audited, ascending
	totals   []*total
	totalOf  map[totalKey]*total
}

// laterEntry is an applied log entry.
type laterEntry struct {
	totalKey
	time      time.Time
	names     []string
	actions   []string // see actionsOf
	nextAudit int      // index in undoneList.audited of the first audit entry that can describe it
}

// mention is a word in the subject of an actor's audit entry. Each also has the empty word.
type mention struct{ actor, word string }

type totalKey struct {
	kind    log.Kind
	admin   string // "" for the entries of users and of the cluster itself
	revokes bool   // the restore repeats a part of the entry
}

// total sums up log entries that no audit entry describes.
type total struct {
	totalKey
	first time.Time
	count int
	names []string
	named map[string]bool
}

func newUndoneList(reads func(string) bool) *undoneList {
	return &undoneList{reads: reads, changed: map[string]time.Time{}, mentions: map[mention][]int{},
		lineOf: map[string]int{}, totalOf: map[totalKey]*total{}}
}

func (u *undoneList) addEntry(e *log.Entry, names []string, revokes bool, actions ...string) {
	if isBookkeeping(e, names) {
		return
	}
	u.changed[e.Actor] = e.Time

	entry := laterEntry{totalKey{kind: e.Kind, revokes: revokes}, e.Time, names, actions, len(u.audited)}
	if len(actions) == 0 && e.Surface != "cli" && e.Surface != "web" && !strings.HasPrefix(e.Actor, "token:") {
		u.count(entry)
		return
	}

	entry.admin = e.Actor
	if len(actions) > 0 {
		u.noted = append(u.noted, entry)
		return
	}

	u.pending = append(u.pending, entry)
	for e.Time.Sub(u.pending[0].time) > auditLag {
		u.settle(u.pending[0])
		u.pending = u.pending[1:]
	}
}

// isBookkeeping reports whether an entry belongs to the audit log, or records only the progress of a node's own work.
func isBookkeeping(e *log.Entry, names []string) bool {
	info, _ := e.Kind.Info()
	byNode := e.Actor == "system" || strings.HasPrefix(e.Actor, "node:")
	return info.Owner == "fsm/audit" || byNode && (info.Keyless || len(names) == 0)
}

func (u *undoneList) addAudit(e audit.Event) {
	if !e.Applied && e.Time.Sub(u.changed[e.Actor]) > auditLag || u.reads != nil && u.reads(e.Operation) {
		return
	}
	for _, word := range append(wordsOf(e.Subject), "") {
		m := mention{e.Actor, word}
		u.mentions[m] = append(u.mentions[m], len(u.audited))
	}
	if e.ID != "" {
		u.lineOf[e.ID] = len(u.audited)
	}
	u.audited = append(u.audited, Undone{Time: e.Time, Subject: e.Subject, Change: e.Operation, By: e.Actor})
}

func wordsOf(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`,;:="()[]`, r) })
}

// settle counts an administrator's entry unless audit entries have described it.
func (u *undoneList) settle(e laterEntry) {
	var line *Undone
	for _, word := range append([]string{""}, wordsOf(strings.Join(e.names, " "))...) {
		lines := u.mentions[mention{e.admin, word}]
		i, _ := slices.BinarySearch(lines, e.nextAudit)
		if i == len(lines) || u.audited[lines[i]].Time.Sub(e.time) > auditLag {
			u.count(e)
			return
		}
		line = &u.audited[lines[i]]
	}
	e.qualify(line)
}

// settleNoted counts an entry unless one of its actions has ended with an audit entry.
func (u *undoneList) settleNoted(e laterEntry) {
	described := false
	for _, id := range e.actions {
		if i, ended := u.lineOf[id]; ended {
			e.qualify(&u.audited[i])
			described = true
		}
	}
	if !described {
		u.count(e)
	}
}

// qualify says in the line that describes the entry whether a part of it stays in force.
func (e laterEntry) qualify(line *Undone) {
	if e.revokes && !strings.HasSuffix(line.Change, keptInForce) {
		line.Change += keptInForce
	}
}

func (u *undoneList) count(e laterEntry) {
	t := u.totalOf[e.totalKey]
	if t == nil {
		t = &total{totalKey: e.totalKey, first: e.time, named: map[string]bool{}}
		u.totalOf[e.totalKey] = t
		u.totals = append(u.totals, t)
	}

	if e.time.Before(t.first) {
		t.first = e.time
	}
	t.count++
	for _, name := range e.names {
		if !t.named[name] && (e.admin != "" || len(t.names) <= totalNames) {
			t.named[name] = true
			t.names = append(t.names, name)
		}
	}
}

func (t *total) line() Undone {
	names := t.names
	if t.admin == "" && len(names) > totalNames {
		names = append(names[:totalNames:totalNames], "…")
	}
	change := fmt.Sprintf("%v (%s)", t.kind, plural.Count(t.count, "log entry", "log entries"))
	if t.revokes {
		change += keptInForce
	}
	return Undone{Time: t.first, Subject: fileid.RedactAudit(t.kind.String(), strings.Join(names, ", ")), Change: change, By: t.admin}
}

// finish returns the list in order of time.
func (u *undoneList) finish() []Undone {
	for _, e := range u.pending {
		u.settle(e)
	}
	for _, e := range u.noted {
		u.settleNoted(e)
	}
	u.pending, u.noted = nil, nil

	all := slices.Clone(u.audited)
	for _, t := range u.totals {
		all = append(all, t.line())
	}
	slices.SortStableFunc(all, func(a, b Undone) int { return a.Time.Compare(b.Time) })
	return all
}
