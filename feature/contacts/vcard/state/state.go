// Package state stores one vCard (XEP-0054) per user in replicated state.
//
// Callers: the vCard feature proposes and reads.
//
// Invariants: only existing users have a vCard, of at most MaxCard bytes.
package state

import (
	"muster/feature/contacts/vcard/state/vcardpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// MaxCard is the size of a vCard in bytes: room for a small picture.
const MaxCard = 128 << 10

// Cards holds each user's vCard element.
var Cards = fsm.NewTable[string, []byte]("vcard.cards", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))

// Module returns the module of vCards.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/contacts/vcard/state",
		Tables:      []fsm.AnyTable{Cards},
		Handlers:    map[log.Kind]fsm.Handler{log.VCardSet: fsm.Handle(set)},
		UserDeleted: fsm.DeleteRows(Cards),
		UserRenamed: fsm.MoveRows(Cards),
	}
}

// SetEntry stores a user's vCard element; an empty one forgets it.
func SetEntry(u jid.JID, xml []byte) *log.Entry {
	return log.New(log.VCardSet, &vcardpb.Set{User: u.Bare().String(), Xml: xml})
}

// Get returns a user's vCard element as it was stored.
func Get(r fsm.Reader, u jid.JID) ([]byte, bool) { return Cards.Get(r, u.Bare().String()) }

func set(tx *fsm.Tx, body *vcardpb.Set) error {
	switch {
	case !user.Exists(tx, body.User):
		return fault.New(fault.NotFound, "vcard.set", body.User, "no such user")
	case len(body.Xml) > MaxCard:
		return fault.New(fault.TooLarge, "vcard.set", body.User, "the vCard is too large; use a smaller picture")
	}
	Cards.PutOrDelete(tx, body.User, body.Xml, len(body.Xml) > 0)
	return nil
}
