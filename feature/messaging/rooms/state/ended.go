package state

import (
	"slices"

	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// Ended lists the rooms whose messages are still to be erased: destroyed persistent rooms, and the conversations of erased
// askers. Those keep their rows while a legal hold covers them.
var Ended = fsm.NewTable[string, uint64]("rooms.ended", fsm.Naming(fsm.WithMessage, fsm.Internal)).Since(log.OwnedContent) // room → log index

// EndedAt returns the log index at which a room was listed in Ended; 0 if it is not.
func EndedAt(r fsm.Reader, room jid.JID) uint64 { return Ended.Value(r, room.String()) }

// ErasedEntry removes a room from Ended, unless it has ended again since a log index.
func ErasedEntry(room jid.JID, endedAt uint64) *log.Entry {
	return log.New(log.RoomDestroy, &roomspb.Destroy{Room: room.String(), Erased: endedAt})
}

func markEnded(tx *fsm.Tx, room string) {
	if tx.Version() >= log.OwnedContent {
		Ended.Put(tx, room, tx.Index())
	}
}

func confirmErased(tx *fsm.Tx, body *roomspb.Destroy) {
	if room, _ := jid.Parse(body.Room); EndedAt(tx, room) == body.Erased {
		Ended.Delete(tx, body.Room)
	}
}

// EndedRooms returns the rooms in Ended.
func EndedRooms(r fsm.Reader) (all []jid.JID) {
	for key := range Ended.Keys(r) {
		all = append(all, jid.MustParse(key))
	}
	return all
}

// Abandoned returns the conversations that have no asker who could be restored, and are not in Ended. r must be consistent.
func Abandoned(r fsm.Reader) (all []jid.JID) {
	restorable := map[string]bool{}
	user.EachKept(r, keptAffiliations, func(_, room string, _ []byte) { restorable[room] = true })

	for key := range conversations.Keys(r) {
		room := jid.MustParse(key)
		if AskerOf(r, room).IsZero() && !restorable[key] && EndedAt(r, room) == 0 {
			all = append(all, room)
		}
	}
	return all
}

// eraseUser is fsm.Module.UserDeleting. It ends the conversations and the hats of an account that cannot be restored.
func eraseUser(tx *fsm.Tx, name string) error {
	alias := name
	account, active := user.Get(tx, name)
	if active {
		alias = user.Alias(name, account.ID())
	}
	if !user.ErasesContent(tx, alias) {
		return nil
	}

	for _, room := range slices.Concat(roomsOf(tx, name), user.KeptKeys(tx, alias, keptAffiliations)) {
		endConversation(tx, room)
	}

	wearer := user.OriginalJID(name)
	var others []uint64 // the generations of the JID's other holders
	for _, d := range user.DeletedWith(tx, wearer) {
		others = append(others, d.Generation())
	}
	if j, _ := jid.Parse(wearer); !active && (user.Exists(tx, wearer) || !user.IsLocal(tx, j)) {
		others = append(others, user.Generation(tx, wearer))
	}
	deleteHats(tx, wearer, func(h *Hat) bool { return !slices.Contains(others, h.Generation) })
	return nil
}

// endConversation closes a conversation and removes its asker's name. It does nothing for another room.
func endConversation(tx *fsm.Tx, room string) {
	row, exists := Rooms.Get(tx, room)
	if !exists || !conversations.Has(tx, room) {
		return
	}

	removeGroups(tx, room)

	d, _ := duties.OfRoom(tx, jid.MustParse(room)) // a deleted duty has no name
	row.Config.Name, row.Revision = d.Name, tx.Index()
	Rooms.Put(tx, room, row)
	markEnded(tx, room)
}
