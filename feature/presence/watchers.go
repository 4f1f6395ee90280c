package presence

import (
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
	s := jidSet{domain: domain, ends: make([]uint32, len(watchers))}
	slices.SortFunc(watchers, func(a, b jid.JID) int { return strings.Compare(s.nameOf(a), s.nameOf(b)) })
	var names []byte
	for i, w := range watchers {
		names = append(names, s.nameOf(w)...)
		s.ends[i] = uint32(len(names))
	}
	s.names = string(names)
	return s
}

func (s *jidSet) nameOf(j jid.JID) string {
	if j.Domain == s.domain {
		return j.Local
	}
	return j.Local + "@" + j.Domain
}

func (s *jidSet) name(i int) string {
	if i == 0 {
		return s.names[:s.ends[0]]
	}
	return s.names[s.ends[i-1]:s.ends[i]]
}

func (s *jidSet) at(i int) jid.JID {
	local, domain, qualified := strings.Cut(s.name(i), "@")
	if !qualified {
		domain = s.domain
	}
	return jid.JID{Local: local, Domain: domain}
}

func (s *jidSet) index(watcher jid.JID) (int, bool) {
	name := s.nameOf(watcher)
	return sort.Find(len(s.ends), func(i int) int { return strings.Compare(name, s.name(i)) })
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
