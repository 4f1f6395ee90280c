package pubsub

import (
	"slices"
	"strings"
	"sync"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
)

// maxCachedOwners bounds lastItemNodes. It is above the number of users in a full cluster.
const maxCachedOwners = 100_000

// lastItemNodes caches which of a user's PEP nodes send their last item to a client that logs in. Without it, each
// login scans the nodes of every contact. It lags behind the state no more than notifications do.
type lastItemNodes struct {
	mu      sync.Mutex
	byOwner map[jid.JID][]string
}

func sendsLastOnPresence(n state.Node) bool {
	return n.Config.Get(state.SendLast) == "on_sub_and_presence"
}

// hasAny reports whether one of the wanted nodes is such a node of the owner.
func (l *lastItemNodes) hasAny(r fsm.Reader, owner jid.JID, wanted []string) bool {
	l.mu.Lock() // also during the scan, so that a concurrent change removes its result
	defer l.mu.Unlock()
	names, cached := l.byOwner[owner]
	if !cached {
		for _, n := range state.List(r, owner) {
			if sendsLastOnPresence(n) {
				names = append(names, n.Name)
			}
		}
		if l.byOwner == nil || len(l.byOwner) >= maxCachedOwners {
			l.byOwner = map[jid.JID][]string{}
		}
		l.byOwner[jid.JID{Local: strings.Clone(owner.Local), Domain: strings.Clone(owner.Domain)}] = names // the JID may be part of a group's row
	}
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(wanted, name) })
}

// changed must see a change of state.Nodes or state.Items before its notification is sent.
func (l *lastItemNodes) changed(ch fsm.Change) {
	if owner, err := jid.Parse(fsm.SplitKey(ch.Key)[0]); err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.byOwner, owner)
	}
}

func (l *lastItemNodes) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byOwner = nil
}
