package state

import (
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
)

// ConversationsNode is the PEP node in which the web chat stores that a conversation is muted, closed or marked as unread.
// Its item IDs are JIDs.
const ConversationsNode = "urn:muster:chat:conversations"

// Private reports whether only its owner may read a node, whatever its configuration says.
// These nodes hold bookmarks, which include room passwords, and read markers (XEP-0490).
func Private(node string) bool {
	switch node {
	case "urn:xmpp:bookmarks:1", "urn:xmpp:bookmarks:0", "storage:bookmarks", "urn:xmpp:mds:displayed:0":
		return true
	}
	return false
}

// Private reports whether the node is a private PEP node.
func (n Node) Private() bool { return !n.Service && Private(n.Name) }

// enforced are the fixed options of a private node. With the defaults it would keep a single item.
var enforced = []Given{
	{Name: AccessModel, Values: []string{"whitelist"}},
	{Name: MaxItems, Values: []string{"max"}},
	{Name: PersistItems, Values: []string{yes}},
}

// Enforce returns the options to use in place of those that a client gave for a node.
func Enforce(node string, given []Given) []Given {
	if !Private(node) {
		return given
	}
	free := slices.DeleteFunc(slices.Clone(given), func(g Given) bool {
		return slices.ContainsFunc(enforced, func(e Given) bool { return e.Name == g.Name })
	})
	return append(free, enforced...)
}

// PublishEntries returns the entries of an owner's publication, to be written in order. A private node
// that an earlier release created with other options is reconfigured first.
func PublishEntries(r fsm.Reader, owner jid.JID, node string, given []Given, items ...Item) []*log.Entry {
	publish := PublishEntry(owner, node, Enforce(node, given), items...)
	if !Private(node) {
		return []*log.Entry{publish}
	}
	n, ok := GetNode(r, owner, node)
	if !ok || !slices.ContainsFunc(enforced, func(e Given) bool { return n.Config.Get(e.Name) != e.Values[0] }) {
		return []*log.Entry{publish}
	}
	repair := ConfigureEntry(owner, node, enforced)
	// A retried request has no repair. With a key of its own, the repair does not shift the idempotency keys of the other entries.
	repair.Key = "p" + strconv.FormatUint(r.Index(), 36) + "." + strconv.FormatUint(xxhash.Sum64(fsm.Key(owner.String(), node)), 36)
	return []*log.Entry{repair, publish}
}
