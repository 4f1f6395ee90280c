package search

import (
	"math/bits"
	"slices"
	"strings"
	"sync"

	"muster/fsm"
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
	foldedName, foldedEmail     string
	written                     int // length of foldedName without its other spellings
}

func entryOf(u *user.User) entry {
	j, err := jid.Parse(u.Name)
	if err != nil || !u.Live() {
		return entry{address: u.Name}
	}

	name := namematch.Fold(u.DisplayName + " " + j.Local)
	return entry{u.Name, u.DisplayName, u.Email, j, name + namematch.Spellings(u.DisplayName), namematch.Fold(u.Email), len(name)}
}

// condition is a search term for one field.
type condition struct {
	email bool      // it applies to the email address instead of the name
	text  string    // folded
	words []string  // parts of text that may come in any order
	named []jid.JID // accounts that match anyway, because the term is their user ID or another of their names
}

func newCondition(email bool, term string) condition {
	c := condition{email: email, text: namematch.Fold(term)}
	c.words = []string{c.text}
	if !email {
		c.words = namematch.Terms(c.text)
	}
	return c
}

// matches also reports whether the entry matches only by separate words or by another spelling.
func (e *entry) matches(conditions []condition) (ok, loose bool) {
	for _, c := range conditions {
		written, spelled := e.foldedName[:e.written], e.foldedName
		if c.email {
			written, spelled = e.foldedEmail, ""
		}

		switch {
		case strings.Contains(written, c.text) || slices.Contains(c.named, e.jid):
		case namematch.Matches(spelled, c.words):
			loose = true
		default:
			return false, false
		}
	}
	return true, loose
}

// index finds accounts by substrings. It is derived from the control log and held in memory. The first search on a node
// builds it, and each later one first applies the changes since.
type index struct {
	changes sync.Mutex      // separate from mu, so that building the index does not delay the state machine
	dirty   map[string]bool // JIDs to index again; nil: all

	mu            sync.RWMutex
	entries       []entry        // by slot: in JID order, then the appended ones
	appended      map[string]int // slots by JID
	names, emails *gramFilter
}

// Changes marks changed accounts. The node calls it before a write returns, so that the next search sees the write.
func (f *Feature) Changes(changes []fsm.Change) { f.index.mark(changes) }

func (x *index) mark(changes []fsm.Change) {
	x.changes.Lock()
	defer x.changes.Unlock()
	for _, c := range changes {
		if x.dirty != nil && c.Table == user.Table {
			x.dirty[string(c.Key)] = true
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
			e = entryOf(&u)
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
	var all []entry
	user.Scan(r, "", "", func(u user.User) bool {
		if u.Live() {
			all = append(all, entryOf(&u))
		}
		return true
	})
	slots := len(all) + maxAppended
	x.entries, x.appended = make([]entry, len(all), slots), map[string]int{}
	x.names, x.emails = newGramFilter(slots), newGramFilter(slots)
	for slot, e := range all {
		x.set(slot, e)
	}
}

func (x *index) set(slot int, e entry) {
	x.names.replace(slot, x.entries[slot].foldedName, e.foldedName)
	x.emails.replace(slot, x.entries[slot].foldedEmail, e.foldedEmail)
	x.entries[slot] = e
}

// maxFilterBytes bounds the part of a term that selects candidates. A longer one would exclude hardly any more.
const maxFilterBytes = 32

// find returns the first maxFound accounts of a domain, in JID order, that meet all conditions and are not hidden.
// Loose matches only fill the places that the others leave.
func (x *index) find(r fsm.Reader, domain string, conditions []condition, hidden func(jid.JID) bool) []found {
	x.refresh(r)
	x.mu.RLock()
	defer x.mu.RUnlock()

	var hits []hit
	var exact int
	check := func(slot int) {
		e := &x.entries[slot]
		if e.jid.Domain != domain {
			return
		}

		ok, loose := e.matches(conditions)
		surplus := loose && len(hits)-exact >= maxFound && slot < len(x.sorted())
		if !ok || surplus || hidden(e.jid) {
			return
		}

		hits = append(hits, hit{e, loose})
		if !loose {
			exact++
		}
	}
	var bitmaps [][]uint64
	for _, c := range conditions {
		filter := x.names
		if c.email {
			filter = x.emails
		}
		for _, word := range c.words {
			bitmaps = filter.bitmaps(bitmaps, word[:min(len(word), maxFilterBytes)])
		}
	}
	for word := 0; word*wordBits < len(x.entries); word++ {
		if exact >= maxFound { // only appended accounts can still come earlier
			word = max(word, (len(x.sorted())-1)/wordBits)
		}
		for set := intersect(bitmaps, word); set != 0; set &= set - 1 {
			if slot := word*wordBits + bits.TrailingZeros64(set); slot < len(x.entries) {
				check(slot)
			}
		}
	}
	for _, c := range conditions {
		for _, j := range c.named {
			if slot, ok := x.slotOf(j.String()); ok {
				check(slot)
			}
		}
	}

	slices.SortFunc(hits, func(a, b hit) int { return strings.Compare(a.address, b.address) })
	hits = truncate(slices.Compact(hits), maxFound)

	all := make([]found, len(hits))
	for i, h := range hits {
		all[i] = account(h.address, h.displayName, h.email)
		all[i].loose = h.loose
	}
	return all
}

// hit is a matching entry.
type hit struct {
	*entry
	loose bool
}

func (h hit) isLoose() bool { return h.loose }
