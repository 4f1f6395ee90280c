package push

import (
	"maps"

	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/push/web"
	"muster/internal/jid"
	"muster/router"
)

// isDutyRoom reports whether a JID is in a conversation with one of this cluster's duties.
func (f *Feature) isDutyRoom(j jid.JID) bool {
	return duties.IsConversation(j) && f.r.Resolve(j).Class == router.ServiceJID
}

// withHolders adds a duty's holders to the members of its conversation. The entry that opens it is in the control log,
// so this node can get a question first.
func (f *Feature) withHolders(room jid.JID, members web.Members) web.Members {
	d, ok := duties.OfRoom(f.r.State(), room)
	if !ok || !f.isDutyRoom(room) {
		return members
	}

	all := web.Members{}
	for _, h := range d.Holders(f.r.State()) {
		all[h.JID] = ""
	}
	maps.Copy(all, members)
	return all
}
