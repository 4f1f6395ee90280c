package state

import (
	"slices"

	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/fsm/user"
)

var hatWearers = fsm.NewMentions("rooms.mentions", user.SinceRename, Rooms, func(_, value []byte) (jids []string) {
	var row roomspb.RoomRow
	fsm.Decode(Rooms, value, &row)
	for _, h := range row.Config.GetHats() {
		jids = append(jids, h.Jid)
	}
	return jids
})

// renameUser moves a user's affiliations, reserved nicknames and hats. They replace an affiliation that the new JID had.
func renameUser(tx *fsm.Tx, from, to string) error {
	groupChats.move(tx, from, to)
	inviters.move(tx, from, to)
	rooms := roomsOf(tx, from)
	for _, key := range hatWearers.Rows(tx, from) {
		rooms = append(rooms, string(key))
	}
	slices.Sort(rooms)
	for _, room := range slices.Compact(rooms) {
		var row roomspb.RoomRow
		if !fsm.Load(tx, Rooms, []byte(room), &row) {
			continue
		}
		var a roomspb.Affiliation
		if fsm.Load(tx, Affiliations, fsm.Key(room, from), &a) {
			inviter, _ := inviters.get(tx, fsm.Key(room, from))
			forgetOne(tx, room, &row, &a)
			a.Jid = to
			if err := affiliateBy(tx, room, &row, &a, inviter); err != nil {
				return err
			}
		}
		for _, h := range row.Config.GetHats() {
			if h.Jid == from && h.Generation == user.Generation(tx, from) {
				h.Jid, h.Generation = to, user.Generation(tx, to)
			}
		}
		row.Revision = tx.Index()
		tx.Save(Rooms, []byte(room), &row)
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
	for _, key := range hatWearers.Rows(tx, wearer) {
		var row roomspb.RoomRow
		fsm.Load(tx, Rooms, key, &row)
		row.Config.Hats = slices.DeleteFunc(row.Config.Hats, func(h *Hat) bool { return h.Jid == wearer && selected(h) })
		row.Revision = tx.Index()
		tx.Save(Rooms, key, &row)
	}
}
