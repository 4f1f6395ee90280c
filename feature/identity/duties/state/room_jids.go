package state

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
)

// RoomPrefix begins the JID of each MUC room that is a conversation with a duty. No other new room may have it.
const RoomPrefix = "duty~"

const askerBytes = 12 // of the part of such a JID that stands for the asker

// RoomName returns the local part of an asker's conversation. Only this cluster can tell the asker from it.
func (d Duty) RoomName(r fsm.Reader, asker user.ID) string {
	secret, _ := cluster.Secret(r, "auth.fake-salt")
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("duty conversation\x00" + string(idKey(d.ID)) + string(asker)))
	return RoomPrefix + strconv.FormatUint(d.ID, 16) + "-" + hex.EncodeToString(mac.Sum(nil)[:askerBytes])
}

func dutyIDOf(room jid.JID) (id uint64, ok bool) {
	rest, ok := strings.CutPrefix(room.Local, RoomPrefix)
	if !ok {
		return 0, false
	}

	number, asker, _ := strings.Cut(rest, "-")
	id, err := strconv.ParseUint(number, 16, 64)
	return id, err == nil && len(asker) == hex.EncodedLen(askerBytes)
}

// IsConversation reports whether a room of this cluster is a conversation with a duty. It reads no state.
func IsConversation(room jid.JID) bool {
	_, ok := dutyIDOf(room)
	return ok
}

// OfRoom returns the duty of a conversation; false for another room, and if the duty was deleted.
func OfRoom(r fsm.Reader, room jid.JID) (Duty, bool) {
	id, ok := dutyIDOf(room)
	if !ok {
		return Duty{}, false
	}

	name, _ := r.Get(byID, idKey(id))
	return Get(r, string(name))
}
