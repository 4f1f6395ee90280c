package revision

import (
	"cmp"
	"slices"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
)

// Index caches the amendments of one archive or offline queue, so that paging scans each message once.
// The zero Index is empty. Only one View of it may be in use at a time.
type Index struct {
	basis         basis
	conversations map[string]*conversation
}

// basis is what invalidates an Index when it changes.
type basis struct {
	rewritten uint64 // by a rename: references contain JIDs
	imported  [2]uint64
	extended  bool // the external archive is included
}

func (x *Index) validate(r fsm.Reader, owner string) {
	if now := (basis{message.Rewritten(r), message.ImportedEnds(r, owner), message.IsExtended(r)}); x.conversations == nil || now != x.basis {
		*x = Index{now, map[string]*conversation{}}
	}
}

// reference is an ID as one author uses it.
type reference struct{ author, id string }

// conversation holds the amendments from one message up to a message number.
type conversation struct {
	with       string           // empty: the whole source
	from       *message.Message // nil: nothing is indexed
	until      uint64
	amendments map[reference][]*header // by their target, oldest first
	withdrawn  map[reference][]*header // retractions by archive ID, under the client IDs of their target

	nearFrom, nearUntil uint64 // message numbers that readNear has handled
}

// cover indexes a message and all later ones. If the context ends first, the next View continues.
func (v *View) cover(c *conversation, m *message.Message) {
	if c.from != nil && c.until < v.last {
		v.src.walk(message.Range{With: c.with, AfterNumber: c.until, Amendments: true}, func(next *message.Message) bool {
			if v.add(c, next); v.Err() == nil { // else the lookup of its target may have failed
				c.until = next.Number
			}
			return v.Err() == nil
		})
	}
	if v.Err() != nil {
		return
	}
	c.until = max(c.until, v.last)
	if c.from == nil || m.Compare(c.from) < 0 {
		v.src.walk(message.Range{With: c.with, After: m, Before: c.from, Reverse: true, Amendments: true}, func(previous *message.Message) bool {
			if v.add(c, previous); v.Err() == nil {
				c.from = position(previous)
			}
			return v.Err() == nil
		})
		if v.add(c, m); v.Err() == nil {
			c.from = position(m)
		}
	}
	if m.Number != 0 && m.Number < v.moved && (m.Number < c.nearFrom || m.Number > c.nearUntil) {
		v.readNear(c, m)
	}
}

// nearReach is the minimum number of following messages that readNear examines.
const nearReach = 100

// readNear indexes the messages that closely follow one in the external archive. Releases before 1.6 exported corrections
// without the flag that Range.Amendments selects.
func (v *View) readNear(c *conversation, m *message.Message) {
	seen, until := 0, m.Number
	v.src.walk(message.Range{With: c.with, AfterNumber: m.Number}, func(next *message.Message) bool {
		v.add(c, next)
		if seen++; seen <= nearReach {
			until = next.Number
		}
		return seen < 2*nearReach
	})
	if v.Err() == nil {
		c.nearFrom, c.nearUntil = m.Number, until
	}
}

// add indexes m if it is an amendment. It is idempotent.
func (v *View) add(c *conversation, m *message.Message) {
	if !message.MayAmend(m.XML) {
		return
	}
	h := readHeader(m, v.owner)
	if h == nil {
		return
	}
	insert(&c.amendments, reference{h.author, cmp.Or(h.retracts, h.replaces)}, h)
	if h.retracts == "" || !h.groupchat {
		return
	}
	if target := readHeader(new(v.src.byID(h.retracts)), v.owner); target != nil && (h.author == byRoom || h.author == target.author) {
		for _, id := range append(target.ids[:], target.replaces) {
			insert(&c.withdrawn, reference{target.author, id}, h)
		}
	}
}

func insert(into *map[reference][]*header, ref reference, h *header) {
	if ref.id == "" {
		return
	}
	if *into == nil {
		*into = map[reference][]*header{}
	}
	if i, known := slices.BinarySearchFunc((*into)[ref], h, byPosition); !known {
		(*into)[ref] = slices.Insert((*into)[ref], i, h)
	}
}

func byPosition(a, b *header) int { return a.at.Compare(b.at) }

// following returns the part of a sorted list after h.
func following(list []*header, h *header) []*header {
	i, found := slices.BinarySearchFunc(list, h, byPosition)
	if found {
		i++
	}
	return list[i:]
}
