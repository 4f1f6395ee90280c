package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"muster/cmd/internal/nodetest"
	rooms "muster/feature/messaging/rooms/state"
	"muster/internal/jid"
)

// groupChat has a user start a group chat, add a member and write to it, which invites the member. The member then joins.
// The room stays, with an invitation for its creator, so that it meets later renames and deletions.
func (w *world) groupChat(args []string) bool {
	creator, member := w.online(args[0], "phone"), w.online(args[1], "phone")
	if creator == nil || member == nil || creator == member || w.local(args[0]) == nil || w.local(args[1]) == nil {
		return false
	}

	room := fmt.Sprintf("group-chat-%024x%s", rand.Uint64(), roomDomain)
	presence := func(d *device, rest string) { d.send("<presence to='"+room+"/"+d.nickname()+"'"+rest, nil) }
	join := func(d *device) { presence(d, ">"+joinElement+"</presence>") }
	leave := func(d *device) { presence(d, " type='unavailable'/>") }
	post := func(d *device) bool {
		id := w.unique("group")
		_, err := d.exchange(id, "<message type='groupchat' id='"+id+"' to='"+room+"'><body>hello</body></message>")
		return err == nil
	}

	const (
		configure = "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query>"
		add       = "<query xmlns='http://jabber.org/protocol/muc#admin'><item affiliation='member' jid='%s'/></query>"
	)
	join(creator)
	inUse := creator.setAll(room, configure) && post(creator) // only then is a new member announced
	invited := inUse && creator.setAll(room, fmt.Sprintf(add, userJID(args[1]))) && post(creator) && w.awaitsMembers(room, 1)
	leave(creator)
	if !invited {
		return false
	}

	join(member)
	defer leave(member)
	return w.awaitsMembers(room, 0) && post(member) && w.awaitsMembers(room, 1)
}

// awaitsMembers waits until a group chat has stored a number of open invitations.
func (w *world) awaitsMembers(room string, want int) bool {
	return w.awaitRoom(room, time.Second, func(stored rooms.Room) bool { return len(stored.Awaited) == want })
}

// awaitRoom waits until a node of the main cluster has a room's row in a given state. A missing one is the zero value.
func (w *world) awaitRoom(room string, timeout time.Duration, holds func(rooms.Room) bool) bool {
	return await(timeout, func() bool {
		m := pick(w.main.serving())
		if m == nil {
			return false
		}

		var stored rooms.Room
		err := m.Call(time.Second, func(_ context.Context, n nodetest.Node) error {
			stored, _ = rooms.Get(n.State(), jid.MustParse(room))
			return nil
		})
		return err == nil && holds(stored)
	})
}
