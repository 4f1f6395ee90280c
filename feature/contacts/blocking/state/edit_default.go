package state

import (
	"crypto/sha256"
	"fmt"

	"muster/feature/contacts/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var errListsChanged = fault.Declare("privacy.changed", fault.Stale, "the privacy lists have changed since they were read")

// CanEditDefault reports whether the cluster version has EditDefaultEntry.
func CanEditDefault(r fsm.Reader) bool { return cluster.AtLeast(r, log.AccessListEdits) }

// EditDefaultEntry is PutListEntry and DefaultEntry in one. It fails with fault.Stale if the lists or the blocklist
// have changed since PrivacyOf returned read.
func EditDefaultEntry(u jid.JID, read *Privacy, name string, items []Item) *log.Entry {
	l := PrivacyList{Name: name, Items: items}
	return log.New(log.PrivacyPut, &blockingpb.PutList{User: u.Bare().String(), List: l.encode(), IfUnchanged: read.digest()})
}

// digest includes the default list's values, because a blocklist without a stored list has no revision.
func (p *Privacy) digest() []byte {
	h := sha256.New()
	fmt.Fprintf(h, "%d", p.Revision)
	if l := p.ByID(p.Default); l != nil {
		for _, item := range l.Items {
			fmt.Fprintf(h, " %d:%s", len(item.Value), item.Value)
		}
	}
	return h.Sum(nil)
}
