package state

import (
	"encoding/binary"
	"slices"

	duties "muster/feature/identity/duties/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// Ended lists the rooms whose messages are still to be erased: destroyed persistent rooms, and the conversations of erased
// askers. Those keep their rows while a legal hold covers them.
var Ended = fsm.NewTable[[]byte, []byte]("rooms.ended", fsm.Naming(fsm.WithMessage, fsm.Internal)).Since(log.OwnedContent) // room → log index

// EndedAt returns the log index at which a room was listed in Ended; 0 if it is not.
func EndedAt(r fsm.Reader, room jid.JID) uint64 {
	if v, ok := r.Get(Ended, []byte(room.String())); ok {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// ErasedEntry removes a room from Ended, unless it has ended again since a log index.
func ErasedEntry(room jid.JID, endedAt uint64) *log.Entry {
	return log.New(log.RoomDestroy, &roomspb.Destroy{Room: room.String(), Erased: endedAt})
}

func markEnded(tx *fsm.Tx, room string) {
	if tx.Version() >= log.OwnedContent {
		tx.Put(Ended, []byte(room), binary.BigEndian.AppendUint64(nil, tx.Index()))
	}
}

func confirmErased(tx *fsm.Tx, body *roomspb.Destroy) {
	if room, _ := jid.Parse(body.Room); EndedAt(tx, room) == body.Erased {
		tx.Delete(Ended, []byte(body.Room))
	}
}

// EndedRooms returns the rooms in Ended.
func EndedRooms(r fsm.Reader) (all []jid.JID) {
	for _, key := range fsm.Keys(r, Ended, nil) {
		all = append(all, jid.MustParse(string(key)))
	}
	return all
}

// Abandoned returns the conversations that have no asker who could be restored, and are not in Ended. r must be consistent.
func Abandoned(r fsm.Reader) (all []jid.JID) {
	restorable := map[string]bool{}
	user.EachKept(r, keptAffiliations, func(_, room string, _ []byte) { restorable[room] = true })

	for _, key := range fsm.Keys(r, conversations, nil) {
		room := jid.MustParse(string(key))
		if AskerOf(r, room).IsZero() && !restorable[string(key)] && EndedAt(r, room) == 0 {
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
	var row roomspb.RoomRow
	if _, ok := tx.Get(conversations, []byte(room)); !ok || !fsm.Load(tx, Rooms, []byte(room), &row) {
		return
	}

	for _, id := range secondParts(tx, MemberGroups, room) {
		removeGroup(tx, room, id)
	}

	d, _ := duties.OfRoom(tx, jid.MustParse(room)) // a deleted duty has no name
	row.Config.Name, row.Revision = d.Name, tx.Index()
	tx.Save(Rooms, []byte(room), &row)
	markEnded(tx, room)
}
