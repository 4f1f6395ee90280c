package search

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"sync"

	details "muster/feature/identity/details/state"
	phones "muster/feature/identity/phones/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/format/namematch"
	"muster/internal/jid"
)

// maxAppended is the number of accounts that can be added before the index is rebuilt. A search with many matches
// checks all of these, because they are not in JID order.
const maxAppended = 1024

// entry is an account in the index. An account that cannot be found any more has only its address.
type entry struct {
	address, displayName, email string
	jid                         jid.JID
	details                     details.Details
	foldedEmail                 string
	duty                        bool // users of all domains find it

	searched         string // the folded name, its other spellings, and the words of the details
	written, spelled int    // where the first and the second part end
}

func (e *entry) foldedName() string { return e.searched[:e.spelled] }

func (e *entry) found() found {
	one := account(e.address, e.displayName, e.email)
	e.details.Fill(one.text)
	return one
}

func (x *index) entryOf(u *user.User, stored details.Details, line string) entry {
	j, err := jid.Parse(u.Name)
	if err != nil || !u.Live() {
		return entry{address: u.Name}
	}

	name := namematch.Fold(u.DisplayName + " " + j.Local)
	spelled := name + namematch.Spellings(u.DisplayName)
	d, words := detailsOf(stored, line, x.withLDAP)
	return entry{u.Name, u.DisplayName, u.Email, j, d, namematch.Fold(u.Email), u.Duty, spelled + words, len(name), len(spelled)}
}

// condition is a search term for one field.
type condition struct {
	email bool      // it applies to the email address instead of the name
	text  string    // folded
	words []string  // parts of text that may come in any order
	named []jid.JID // accounts that match anyway, because the term is their user ID or another of their names

	details []string // words that may also be in the title, the department or a phone number; nil: only the name counts
}

// anyField returns the condition of a search in names, titles, departments and phone numbers.
func anyField(term string) condition {
	c := newCondition(false, term)
	c.details = detailTerms(c.text)
	return c
}

func newCondition(email bool, term string) condition {
	c := condition{email: email, text: namematch.Fold(term)}
	c.words = []string{c.text}
	if !email {
		c.words = namematch.Terms(c.text)
	}
	return c
}

// matches also reports the weakest way in which the entry meets a condition.
func (e *entry) matches(conditions []condition) (ok bool, how rank) {
	for _, c := range conditions {
		written, spelled := e.searched[:e.written], e.foldedName()
		if c.email {
			written, spelled = e.foldedEmail, ""
		}

		switch {
		case strings.Contains(written, c.text) || slices.Contains(c.named, e.jid):
		case namematch.Matches(spelled, c.words):
			how = max(how, byWords)
		case e.matchesDetails(c):
			how = byDetails
		default:
			return false, 0
		}
	}
	return true, how
}

// index finds accounts by substrings. It is derived from the control log and held in memory. A job on each node keeps it
// current, and a search first applies the changes that the job has not reached.
type index struct {
	changes sync.Mutex      // separate from mu, so that building the index does not delay the state machine
	dirty   map[string]bool // JIDs to index again; nil: all

	mu            sync.RWMutex
	entries       []entry        // by slot: in JID order, then the appended ones
	appended      map[string]int // slots by JID
	names, emails *gramFilter
	anyText       *gramFilter // names and details; a common title must not make its holders candidates by name
	withLDAP      bool        // the entries have the details from LDAP
}

// Changes marks changed accounts. The node calls it before a write returns, so that the next search sees the write.
func (f *Feature) Changes(changes []fsm.Change) {
	f.index.mark(changes)
	f.groups.Changes(changes)
}

// indexed lists the tables whose keys are, like those of user.Table, the JIDs of changed entries.
var indexed = []fsm.AnyTable{user.Table, details.Table, phones.Lines}

func (x *index) mark(changes []fsm.Change) {
	x.changes.Lock()
	defer x.changes.Unlock()
	for _, c := range changes {
		switch {
		case x.dirty == nil:
		case slices.Contains(indexed, c.Table):
			x.dirty[user.Table.KeyOf(c)] = true
		case c.Table == config.SettingTable && config.SettingTable.KeyOf(c) == config.SettingID{Name: withDirectory.Name(), Node: "0"}:
			x.dirty = nil
		}
	}
}

func (x *index) invalidate() { x.swapDirty(nil) }

func (x *index) swapDirty(next map[string]bool) (old map[string]bool) {
	x.changes.Lock()
	defer x.changes.Unlock()
	old, x.dirty = x.dirty, next
	return old
}

func (x *index) sorted() []entry { return x.entries[:len(x.entries)-len(x.appended)] }

func (x *index) slotOf(address string) (int, bool) {
	if slot, ok := x.appended[address]; ok {
		return slot, true
	}
	return slices.BinarySearchFunc(x.sorted(), address, func(e entry, a string) int { return strings.Compare(e.address, a) })
}

func (x *index) refresh(r fsm.Reader) {
	x.changes.Lock()
	current := x.dirty != nil && len(x.dirty) == 0 // or another search holds mu and is applying the changes
	x.changes.Unlock()
	if current {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	dirty := x.swapDirty(map[string]bool{})
	if dirty == nil {
		x.rebuild(r)
	}
	for address := range dirty {
		e := entry{address: address}
		if u, ok := user.Get(r, address); ok {
			e = x.entryOf(&u, details.Get(r, address), phones.Lines.Value(r, address))
		}
		slot, known := x.slotOf(address)
		if !known {
			if len(x.appended) == maxAppended {
				x.rebuild(r)
				return
			}
			slot = len(x.entries)
			x.entries, x.appended[address] = append(x.entries, entry{}), slot
		}
		x.set(slot, e)
	}
}

func (x *index) rebuild(r fsm.Reader) {
	stored, lines := details.All(r), maps.Collect(phones.Lines.All(r))

	all := make([]entry, 0, user.Count(r))
	x.withLDAP = withDirectory.Get(r, 0)
	user.ScanWithDuties(r, "", "", func(u user.User) bool {
		if u.Live() {
			all = append(all, x.entryOf(&u, stored[u.Name], lines[u.Name]))
		}
		return true
	})
	slots := len(all) + maxAppended
	x.entries, x.appended = make([]entry, len(all), slots), map[string]int{}
	x.names, x.emails, x.anyText = newGramFilter(slots), newGramFilter(slots), newGramFilter(slots)
	for slot, e := range all {
		x.set(slot, e)
	}
}

func (x *index) set(slot int, e entry) {
	x.names.replace(slot, x.entries[slot].foldedName(), e.foldedName())
	x.anyText.replace(slot, x.entries[slot].searched, e.searched)
	x.emails.replace(slot, x.entries[slot].foldedEmail, e.foldedEmail)
	x.entries[slot] = e
}

// maxFilterBytes bounds the part of a term that selects candidates. A longer one would exclude hardly any more.
const maxFilterBytes = 32

// find returns the first maxFound accounts of a domain, or with "" of all, that meet all conditions and are not hidden.
// They are in the order of results. Weaker matches only fill the places that the others leave.
func (x *index) find(r fsm.Reader, domain string, conditions []condition, hidden func(jid.JID) bool) []found {
	x.refresh(r)
	x.mu.RLock()
	defer x.mu.RUnlock()

	var hits []hit
	var count [byDetails + 1]int
	check := func(slot int, inDetails bool) {
		e := &x.entries[slot]
		otherDomain := domain != "" && e.jid.Domain != domain && !e.duty
		if e.jid.IsZero() || otherDomain {
			return
		}

		ok, how := e.matches(conditions)
		surplus := how != byName && count[how] >= maxFound && slot < len(x.sorted())
		if ok && (how == byDetails) == inDetails && !surplus && !hidden(e.jid) {
			hits = append(hits, hit{e, how})
			count[how]++
		}
	}

	x.eachCandidate(conditions, false, &count[byName], check)
	if len(hits) < maxFound && slices.ContainsFunc(conditions, func(c condition) bool { return c.details != nil }) {
		x.eachCandidate(conditions, true, &count[byDetails], check)
	}
	for _, c := range conditions {
		for _, j := range c.named {
			if slot, ok := x.slotOf(j.String()); ok {
				check(slot, false)
				check(slot, true)
			}
		}
	}

	slices.SortFunc(hits, func(a, b hit) int { return cmp.Or(a.how.compare(b.how), strings.Compare(a.address, b.address)) })
	hits = truncate(slices.Compact(hits), maxFound)

	all := make([]found, len(hits))
	for i, h := range hits {
		all[i] = h.found()
		all[i].how = h.how
	}
	return all
}

// eachCandidate calls check for the slots that the filters leave, until count reaches maxFound.
func (x *index) eachCandidate(conditions []condition, inDetails bool, count *int, check func(slot int, inDetails bool)) {
	var bitmaps [][]uint64
	for _, c := range conditions {
		filter, words := x.names, c.words
		if c.email {
			filter = x.emails
		} else if inDetails && c.details != nil {
			filter, words = x.anyText, c.details
		}
		for _, word := range words {
			bitmaps = filter.bitmaps(bitmaps, word[:min(len(word), maxFilterBytes)])
		}
	}

	for word := 0; word*wordBits < len(x.entries); word++ {
		if *count >= maxFound { // only appended accounts can still come earlier
			word = max(word, (len(x.sorted())-1)/wordBits)
		}
		for set := intersect(bitmaps, word); set != 0; set &= set - 1 {
			if slot := word*wordBits + bits.TrailingZeros64(set); slot < len(x.entries) {
				check(slot, inDetails)
			}
		}
	}
}

// describe returns the accounts with some JIDs, as far as they can be found.
func (x *index) describe(r fsm.Reader, users []jid.JID) (all []found) {
	x.refresh(r)
	x.mu.RLock()
	defer x.mu.RUnlock()

	for _, who := range users {
		if slot, ok := x.slotOf(who.String()); ok && !x.entries[slot].jid.IsZero() {
			all = append(all, x.entries[slot].found())
		}
	}
	return all
}

// hit is a matching entry.
type hit struct {
	*entry
	how rank
}

func (h hit) isLoose() bool { return h.how != byName }
