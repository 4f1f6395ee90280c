package blocking

import (
	"crypto/rand"
	"hash/fnv"
	"strconv"

	"muster/feature/contacts/blocking/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// blocklistAttr is set on a session whose client fetched the list and wants pushes. Its value is the checksum of the
// fetched list, or listPushed.
const (
	blocklistAttr = "blocklist"
	listPushed    = "pushed" // the client's list depends on pushes, which a failover can lose
)

func checksum(list []jid.JID) string {
	h := fnv.New64a()
	for _, j := range list {
		_, _ = h.Write([]byte(j.String() + "\n")) // never fails
	}
	return strconv.FormatUint(h.Sum64(), 16)
}

// push sends a client a block or unblock command (XEP-0191 sections 3.3 to 3.5).
func push(c *router.Ctx, at *router.Attached, command string, jids []jid.JID) {
	_ = c.SetAttr(at, blocklistAttr, listPushed) // the attribute exists, and this value is short
	c.Deliver(at, stanza.WithInner(stanza.KindIQ, stanza.TypeSet, "push-"+rand.Text(), c.User(), at.JID, render(command, jids)))
}

// catchUp replaces the blocklist of a reattached client that may have missed a push. The list has no versions.
func catchUp(c *router.Ctx) {
	fetched := c.Session.Attr(blocklistAttr)
	if fetched == "" || c.Session.HandedOver() {
		return
	}

	var list []jid.JID
	if state.Any(c.State(), c.User()) {
		list = state.List(c.State(), c.User())
	}
	if fetched == checksum(list) {
		return
	}

	push(c, c.Session, "unblock", nil)
	if len(list) > 0 {
		push(c, c.Session, "block", list)
	}
}
