package simulation

import (
	"time"

	rooms "muster/feature/messaging/rooms/state"
)

// groupRoomTime is how long the job may take to follow a group. It rests between two steps.
const groupRoomTime = 5 * time.Second

// groupRoom gives the first user's new group a room (rooms.for_groups), in which the user writes. A group of the same
// name with the second user then replaces it, and must not get that history. The closed room and the new one stay.
func (w *world) groupRoom(args []string) bool {
	author, successor := w.online(args[0], "phone"), w.online(args[1], "phone")
	if author == nil || successor == nil || author == successor || w.local(args[0]) == nil || w.local(args[1]) == nil {
		return false
	}

	o, group := operator{w, w.main}, w.unique("ward")
	room := group + roomDomain
	create := func(member string) bool {
		return o.run("usergroup.add", input{"group": group, "users": []string{userJID(member)}})
	}
	isOpen := func(r rooms.Room) bool { return r.OwningGroup != nil && !r.OwningGroup.Closed }
	if !o.set("rooms.for_groups", "ward*") || !create(args[0]) || !w.awaitRoom(room, groupRoomTime, isOpen) {
		return false
	}

	id, occupant := w.unique("group"), room+"/"+author.nickname()
	author.send("<presence to='"+occupant+"'>"+joinElement+"</presence>", nil)
	_, err := author.exchange(id, "<message type='groupchat' id='"+id+"' to='"+room+"'><body>handover</body></message>")
	author.send("<presence to='"+occupant+"' type='unavailable'/>", nil)
	if err != nil || !o.run("usergroup.delete", input{"group": group}) || !create(args[1]) {
		return false
	}

	if _, err := successor.ask("set", room, "<query xmlns='urn:xmpp:mam:2'/>"); err == nil {
		w.violate("leak.group-room", "%v can read the archive of %s, which belongs to a deleted group", successor, room)
	}
	return w.awaitRoom(room, groupRoomTime, func(r rooms.Room) bool { return r.OwningGroup.GetClosed() }) &&
		w.awaitRoom(group+"-2"+roomDomain, groupRoomTime, isOpen)
}
