package inbox

import (
	"slices"
	"time"

	archive "muster/feature/messaging/archive/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/router"
	"muster/router/stanza"
)

// formerJIDs returns the JIDs by which older room messages mention an account, oldest first. An empty JID covers the
// time in which the account's first JID was another user's. The creation time alone would not do: it is also the time
// at which a user moved here from a peer cluster.
func formerJIDs(control fsm.Reader, u user.User) []compliance.Party {
	all, first := compliance.FormerNames(control, u), u.Name
	if len(all) > 0 {
		first = all[0].JID
	}
	released, _ := compliance.LastRenamed(control, first, u.ExistsSince())
	latest := u.ExistsSince().Add(time.Microsecond)
	for _, left := range []time.Time{archive.HolderChanged(control, u.Name), user.LastLeft(control, first, latest)} {
		if left.After(released) && !left.After(latest) {
			released = left
		}
	}
	if !released.IsZero() {
		all = slices.Insert(all, 0, compliance.Party{Until: released})
	}
	return all
}

// queryFormerJIDs lets the web chat find the same mentions in the messages that it has loaded.
func queryFormerJIDs(c *router.Ctx, iq *stanza.Packet) {
	if !c.Own() || iq.Type != stanza.TypeGet {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "former JIDs can only be read, and only by their owner")))
		return
	}
	u, _ := user.Get(c.State(), c.User().String())
	b := stanza.NewBuilder("").Open("former-jids", nsDetails)
	for _, former := range formerJIDs(c.State(), u) {
		b.Leaf("item", "", "jid", former.JID, "until", former.Until.UTC().Format(time.RFC3339Nano))
	}
	c.Reply(iq.Result(b.Bytes()))
}
