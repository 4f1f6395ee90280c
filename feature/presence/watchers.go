package presence

import (
	"cmp"
	"iter"
	"slices"
	"sort"
	"strings"

	"muster/internal/jid"
)

// jidSet is an immutable sorted set of bare JIDs. Every node caches one per online user, so it is packed into
// two allocations that the garbage collector need not scan.
type jidSet struct {
	domain string   // of the subject
	names  string   // concatenated: "local" within that domain, otherwise "local@domain"
	ends   []uint32 // end offset of each name
}

// newJIDSet packs watchers, which it sorts in place.
func newJIDSet(domain string, watchers []jid.JID) jidSet {
	slices.SortFunc(watchers, compareBare)
	var names []byte
	ends := make([]uint32, len(watchers))
	for i, w := range watchers {
		names = append(names, w.Local...)
		if w.Domain != domain {
			names = append(append(names, '@'), w.Domain...)
		}
		ends[i] = uint32(len(names))
	}
	return jidSet{domain, string(names), ends}
}

func compareBare(a, b jid.JID) int {
	return cmp.Or(strings.Compare(a.Local, b.Local), strings.Compare(a.Domain, b.Domain))
}

func (s *jidSet) at(i int) jid.JID {
	var begin uint32
	if i > 0 {
		begin = s.ends[i-1]
	}
	local, domain, qualified := strings.Cut(s.names[begin:s.ends[i]], "@")
	if !qualified {
		domain = s.domain
	}
	return jid.JID{Local: local, Domain: domain}
}

func (s *jidSet) index(watcher jid.JID) (int, bool) {
	return sort.Find(len(s.ends), func(i int) int { return compareBare(watcher, s.at(i)) })
}

// bytes returns the memory that the set refers to.
func (s *jidSet) bytes() int { return len(s.names) + 4*len(s.ends) }

// watcherSet is the immutable set of one subject's watchers. They are numbered: first its own, then its colleagues.
type watcherSet struct {
	own        jidSet      // without the colleagues
	colleagues *colleagues // nil: none
	self       int         // the subject's index among the colleagues, which is skipped
}

func (s *watcherSet) len() int {
	if s.colleagues == nil {
		return len(s.own.ends)
	}
	return len(s.own.ends) + len(s.colleagues.ends) - 1
}

func (s *watcherSet) at(i int) jid.JID {
	if i < len(s.own.ends) {
		return s.own.at(i)
	}
	if i -= len(s.own.ends); i >= s.self {
		i++
	}
	return s.colleagues.at(i)
}

func (s *watcherSet) index(watcher jid.JID) (int, bool) {
	if s.colleagues != nil {
		if i, found := s.colleagues.index(watcher); found && i < s.self {
			return len(s.own.ends) + i, true
		} else if found && i > s.self {
			return len(s.own.ends) + i - 1, true
		}
	}
	return s.own.index(watcher)
}

func (s *watcherSet) contains(watcher jid.JID) bool {
	_, found := s.index(watcher)
	return found
}

func (s *watcherSet) all() iter.Seq[jid.JID] {
	return func(yield func(jid.JID) bool) {
		for i := 0; i < s.len() && yield(s.at(i)); i++ {
		}
	}
}
