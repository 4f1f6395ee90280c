package rooms

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/feature/messaging/rooms/state"
	"muster/feature/records/ownerless"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
)

// Ownerless implements ownerless.Source. It finds the conversations of erased askers, and the messages of destroyed rooms.
func (f *Feature) Ownerless(earlier bool) (ownerless.Content, error) {
	control, release, err := fsm.Consistent(f.r.State())
	if err != nil {
		return ownerless.Content{}, err
	}

	find := state.EndedRooms
	if earlier {
		find = state.Abandoned
	}
	guard := compliance.NewGuard(f.r.State(), nil, time.Now())
	found := slices.DeleteFunc(find(control), func(room jid.JID) bool { return !f.Serves(room) || f.keepsConversation(guard, room) })

	erase := func(ctx context.Context) (failed error) {
		for _, room := range found {
			wait, cancel := context.WithTimeout(ctx, cleanTime)
			_, err := f.r.Call(wait, room, askErase, rpc.None{})
			cancel()
			failed = cmp.Or(failed, err)
		}
		return failed
	}
	return ownerless.Content{Count: len(found), Erase: erase}, release()
}

// keepsConversation reports whether a room is a conversation that a legal hold covers, or may still cover.
func (f *Feature) keepsConversation(guard *compliance.Guard, room jid.JID) bool {
	_, exists := state.ConversationOf(f.r.State(), room)
	return exists && guard.Keeps(compliance.Item{Kind: compliance.Recorded, Parties: []string{room.String()}}, compliance.Removal) != compliance.Deletable
}

// erase answers askErase. Destroying a conversation lists it in state.Ended again, so that a later call confirms the erasure.
func (f *Feature) erase(c *router.Ctx, _ rpc.None, reply func(rpc.None, error)) {
	f.in(c, func(c *router.Ctx, r *room) {
		endedAt := state.EndedAt(c.State(), r.jid)
		_, isConversation := state.ConversationOf(c.State(), r.jid)
		switch {
		case isConversation && !f.keepsConversation(compliance.NewGuard(c.State(), nil, time.Now()), r.jid):
			f.endRoom(c, nil, reply)
		case isConversation || endedAt == 0:
			reply(rpc.None{}, nil)
		default:
			r.whenClean(c, func(c *router.Ctx, err error) {
				if err != nil {
					reply(rpc.None{}, err)
					return
				}
				c.Propose(func(_ *router.Ctx, res fsm.Result) { reply(rpc.None{}, res.Err) }, state.ErasedEntry(r.jid, endedAt))
			})
		}
	})
}
