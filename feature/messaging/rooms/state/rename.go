package state

import (
	"slices"

	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/fsm/user"
)

var hatWearers = fsm.NewMentions("rooms.mentions", user.SinceRename, Rooms, func(_ string, row *roomspb.RoomRow) (jids []string) {
	for _, h := range row.Config.GetHats() {
		jids = append(jids, h.Jid)
	}
	return jids
})

// renameUser moves a user's affiliations, reserved nicknames and hats. They replace an affiliation that the new JID had.
func renameUser(tx *fsm.Tx, from, to string) error {
	groupChats.move(tx, from, to)
	inviters.move(tx, from, to)
	rooms := append(roomsOf(tx, from), hatWearers.Rows(tx, from)...)
	slices.Sort(rooms)
	for _, room := range slices.Compact(rooms) {
		row, ok := Rooms.Get(tx, room)
		if !ok {
			continue
		}
		if a, ok := Affiliations.Get(tx, AffiliationKey{room, from}); ok {
			inviter := inviters.users.Value(tx, AffiliationKey{room, from})
			forgetOne(tx, room, row, a)
			a.Jid = to
			if err := affiliateBy(tx, room, row, a, inviter); err != nil {
				return err
			}
		}
		for _, h := range row.Config.GetHats() {
			if h.Jid == from && h.Generation == user.Generation(tx, from) {
				h.Jid, h.Generation = to, user.Generation(tx, to)
			}
		}
		row.Revision = tx.Index()
		Rooms.Put(tx, room, row)
	}
	return nil
}

// deletePeerUser also deletes the hats of a peer cluster's user, who has no generation that would tell the JID's holders apart.
func deletePeerUser(tx *fsm.Tx, name string) error {
	if tx.Version() >= user.SinceHandover {
		deleteHats(tx, name, func(*Hat) bool { return true })
	}
	return deleteUser(tx, name)
}

func deleteHats(tx *fsm.Tx, wearer string, selected func(*Hat) bool) {
	for _, room := range hatWearers.Rows(tx, wearer) {
		row := Rooms.Value(tx, room)
		row.Config.Hats = slices.DeleteFunc(row.Config.Hats, func(h *Hat) bool { return h.Jid == wearer && selected(h) })
		row.Revision = tx.Index()
		Rooms.Put(tx, room, row)
	}
}
