package composed

import (
	"slices"
	"sync"

	"muster/internal/jid"
)

// readerIndex holds this node's presence event streams by the users that they follow. Every node sees every presence
// change of the cluster, so a change must cost nothing for the streams of other users. The zero value is empty.
type readerIndex struct {
	mu         sync.Mutex
	all        []*reader
	unfiltered []*reader // those that follow all users
	byUser     map[jid.JID][]*reader
}

// add reports false if the node has maxReaders already.
func (x *readerIndex) add(r *reader) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.all) >= maxReaders {
		return false
	}

	x.all = append(x.all, r)
	if r.only == nil {
		x.unfiltered = append(x.unfiltered, r)
	}

	if x.byUser == nil {
		x.byUser = map[jid.JID][]*reader{}
	}
	for u := range r.only { // order: each has its own entry
		x.byUser[u] = append(x.byUser[u], r)
	}
	return true
}

func (x *readerIndex) remove(r *reader) {
	x.mu.Lock()
	defer x.mu.Unlock()
	same := func(other *reader) bool { return other == r }
	x.all = slices.DeleteFunc(x.all, same)
	x.unfiltered = slices.DeleteFunc(x.unfiltered, same)

	for u := range r.only { // order: each has its own entry
		x.byUser[u] = slices.DeleteFunc(x.byUser[u], same)
		if len(x.byUser[u]) == 0 {
			delete(x.byUser, u)
		}
	}
}

func (x *readerIndex) list() []*reader {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.all)
}

// of returns the streams that follow a user.
func (x *readerIndex) of(u jid.JID) []*reader {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Concat(x.unfiltered, x.byUser[u])
}

// names reports whether a stream follows a user by name.
func (x *readerIndex) names(u jid.JID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.byUser[u]) > 0
}
