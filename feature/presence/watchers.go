package presence

import (
	"cmp"
	"iter"
	"slices"
	"sort"
	"strings"

	"muster/internal/jid"
)

// watcherSet is an immutable sorted set of bare JIDs. Every node caches one per online user, so it is packed into
// two allocations that the garbage collector need not scan.
type watcherSet struct {
	domain string   // of the subject
	names  string   // concatenated: "local" within that domain, otherwise "local@domain"
	ends   []uint32 // end offset of each name
}

// newWatcherSet packs watchers, which it sorts in place.
func newWatcherSet(domain string, watchers []jid.JID) watcherSet {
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
	return watcherSet{domain, string(names), ends}
}

func compareBare(a, b jid.JID) int {
	return cmp.Or(strings.Compare(a.Local, b.Local), strings.Compare(a.Domain, b.Domain))
}

func (s *watcherSet) at(i int) jid.JID {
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

func (s *watcherSet) contains(watcher jid.JID) bool {
	_, found := s.index(watcher)
	return found
}

func (s *watcherSet) index(watcher jid.JID) (int, bool) {
	return sort.Find(len(s.ends), func(i int) int { return compareBare(watcher, s.at(i)) })
}

func (s *watcherSet) all() iter.Seq[jid.JID] {
	return func(yield func(jid.JID) bool) {
		for i := 0; i < len(s.ends) && yield(s.at(i)); i++ {
		}
	}
}

// bytes returns the memory that the set refers to.
func (s *watcherSet) bytes() int { return len(s.names) + 4*len(s.ends) }
