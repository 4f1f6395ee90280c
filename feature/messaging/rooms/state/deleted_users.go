package state

import (
	"encoding/binary"

	"muster/fsm"
	"muster/fsm/user"
)

const keptAffiliations = "rooms" // room → its creation time, Affiliation

func retainUser(tx *fsm.Tx, name, alias string) error {
	for _, room := range roomsOf(tx, name) {
		row, exists := Rooms.Get(tx, room)
		a, affiliated := Affiliations.Get(tx, AffiliationKey{room, name})
		if exists && affiliated {
			user.Keep(tx, alias, keptAffiliations, room, append(binary.BigEndian.AppendUint64(nil, uint64(row.Created)), fsm.Encode(a)...))
		}
	}
	return nil
}

// restoreUser skips rooms that were destroyed, are full, or have given the JID another affiliation, such as a ban.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	for _, k := range user.TakeKept(tx, alias, keptAffiliations) {
		row, exists := Rooms.Get(tx, k.Key)
		affiliated := Affiliations.Has(tx, AffiliationKey{k.Key, name})
		if affiliated || !exists || uint64(row.Created) != binary.BigEndian.Uint64(k.Value) || row.Affiliations >= MaxAffiliations {
			continue
		}
		a := Affiliations.Decode(k.Value[8:])
		a.Jid = name
		if nicks.Has(tx, nickKey{k.Key, a.Nick}) {
			a.Nick = ""
		}
		if err := affiliate(tx, k.Key, row, a); err != nil {
			return err
		}
		row.Revision = tx.Index()
		Rooms.Put(tx, k.Key, row)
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
