package calls

import (
	"crypto/rand"
	"encoding/binary"

	"muster/feature/messaging/archive"
	"muster/feature/messaging/jingle"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// maxQueued is the length of a user's offline queue from which no missed calls are added.
const maxQueued = 100

// archiveMissed stores a proposal and its retraction for a call that had no XEP-0353 messages. They stay out of the
// caller's archive, where they would reveal that the user is online.
func (f *Feature) archiveMissed(c *router.Ctx, caller jid.JID, s jingle.Signal) {
	u := c.User()
	c.WriteBatch(func() {
		for _, p := range []*stanza.Packet{jingle.Message(caller, u, "propose", s.ID, s.Media), jingle.Message(caller, u, "retract", s.ID, 0)} {
			if f.r.Resolve(caller).Class == router.ServiceJID || f.r.IsPeerService(caller) {
				p = p.With(stanza.NewBuilder("").Leaf("x", stanza.NSMUCUser).Bytes())
			}
			var ids [16]byte
			_, _ = rand.Read(ids[:]) // never fails
			c.ProposeMessage(func(_ *router.Ctx, res fsm.Result) {
				if res.Err != nil {
					f.r.Logger().Warn("missed_call_not_archived", "user", u, "error", res.Err)
				}
			}, message.PutEntry(message.Put{From: caller.Bare().String(), To: u.String(), XML: p.AppendTo(nil), Limit: maxQueued,
				Check:    message.CheckAccounts(c.State(), u.String()),
				SenderID: binary.BigEndian.Uint64(ids[:8]), RecipientID: binary.BigEndian.Uint64(ids[8:]),
				KeepReceived: archive.Keeps(f.r.Live(), c.State(), u, caller)}))
		}
	})
}
