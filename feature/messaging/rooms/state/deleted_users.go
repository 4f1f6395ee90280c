package state

import (
	"encoding/binary"

	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/fsm/user"
)

const keptAffiliations = "rooms" // room → its creation time, Affiliation

func retainUser(tx *fsm.Tx, name, alias string) error {
	for _, room := range roomsOf(tx, name) {
		var row roomspb.RoomRow
		if affiliation, ok := tx.Get(Affiliations, fsm.Key(room, name)); ok && fsm.Load(tx, Rooms, []byte(room), &row) {
			user.Keep(tx, alias, keptAffiliations, room, append(binary.BigEndian.AppendUint64(nil, uint64(row.Created)), affiliation...))
		}
	}
	return nil
}

// restoreUser skips rooms that were destroyed, are full, or have given the JID another affiliation, such as a ban.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	for _, k := range user.TakeKept(tx, alias, keptAffiliations) {
		var row roomspb.RoomRow
		_, affiliated := tx.Get(Affiliations, fsm.Key(k.Key, name))
		if affiliated || !fsm.Load(tx, Rooms, []byte(k.Key), &row) || uint64(row.Created) != binary.BigEndian.Uint64(k.Value) || row.Affiliations >= MaxAffiliations {
			continue
		}
		var a roomspb.Affiliation
		fsm.Decode(Affiliations, k.Value[8:], &a)
		a.Jid = name
		if _, taken := tx.Get(nicks, fsm.Key(k.Key, a.Nick)); taken {
			a.Nick = ""
		}
		if err := affiliate(tx, k.Key, &row, &a); err != nil {
			return err
		}
		row.Revision = tx.Index()
		tx.Save(Rooms, []byte(k.Key), &row)
	}
	return nil
}

// shelveUser implements fsm.Module.RightsShelved.
func shelveUser(tx *fsm.Tx, from, to string) error {
	switch {
	case user.IsReserved(tx, to):
		return retainUser(tx, from, to)
	case user.IsReserved(tx, from):
		return restoreUser(tx, from, to)
	}
	return renameUser(tx, from, to)
}
