package pubsub

import (
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
)

// maxCachedOwners bounds lastItemNodes and ownChanges. It is above the number of users in a full cluster.
const maxCachedOwners = 100_000

// lastItemNodes caches which of a user's PEP nodes send their last item to a client that logs in. Without it, each
// login and reattachment scans the nodes of every contact. It lags behind the state no more than notifications do.
type lastItemNodes struct {
	mu      sync.Mutex
	byOwner map[jid.JID][]lastItemNode
}

type lastItemNode struct {
	name      string
	published time.Time // of its last item; zero if it has none
}

func sendsLastOnPresence(n state.Node) bool {
	return n.Config.Get(state.SendLast) == "on_sub_and_presence"
}

// hasAny reports whether one of the wanted nodes is such a node of the owner, and has an item that is later than since.
func (l *lastItemNodes) hasAny(r fsm.Reader, owner jid.JID, wanted []string, since time.Time) bool {
	l.mu.Lock() // also during the scan, so that a concurrent change removes its result
	defer l.mu.Unlock()
	nodes, cached := l.byOwner[owner]
	if !cached {
		for _, n := range state.List(r, owner) {
			if sendsLastOnPresence(n) {
				last, _ := state.Last(r, owner, n.Name)
				nodes = append(nodes, lastItemNode{n.Name, last.Time})
			}
		}
		if l.byOwner == nil || len(l.byOwner) >= maxCachedOwners {
			l.byOwner = map[jid.JID][]lastItemNode{}
		}
		l.byOwner[jid.JID{Local: strings.Clone(owner.Local), Domain: strings.Clone(owner.Domain)}] = nodes // the JID may be part of a group's row
	}

	return slices.ContainsFunc(nodes, func(n lastItemNode) bool {
		return n.published.After(since) && slices.Contains(wanted, n.name)
	})
}

// changed must see a change of state.Nodes or state.Items before its notification is sent. Changes of other nodes, such
// as read markers, leave the owner cached.
func (l *lastItemNodes) changed(r fsm.Reader, ch fsm.Change) {
	key := state.ChangedNode(ch)
	owner, err := jid.Parse(key.Holder)
	if err != nil {
		return
	}

	sendsLast := false
	if ch.Table == state.Nodes {
		n, exists := state.GetNode(r, owner, key.Node)
		sendsLast = exists && sendsLastOnPresence(n)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if sendsLast || slices.ContainsFunc(l.byOwner[owner], func(n lastItemNode) bool { return n.name == key.Node }) {
		delete(l.byOwner, owner)
	}
}

func (l *lastItemNodes) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byOwner = nil
}
