package state

import (
	"slices"
	"strconv"
	"strings"

	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// A conversation with a duty is a room whose only affiliation is its asker's. It is open while it has the group of the
// duty's holders. Nothing leads from that group to a closed one, so closed ones cost a handover nothing.

// MaxOpenConversations is the number of open conversations of one duty. Each holder's clients join all of them.
const MaxOpenConversations = 200

const (
	conversationHistory = 200 // messages on joining, for the holders whose clients lack MAM
	noPrivateMessages   = 3   // value of Config.PrivateMessages
)

// DutyJoinsNoRoom explains why a duty can be neither invited nor made a member.
const DutyJoinsNoRoom = "a duty cannot join a room, so nobody would read it there; add its holder instead"

var conversations = fsm.NewTable[string, *roomspb.ConversationRow]("rooms.duty-conversations", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(duties.Since) // by room

var (
	errDutyDeleted  = fault.Declare("duty.deleted", fault.NotAllowed, "the duty was deleted, so nobody would read this message")
	errNotAsker     = fault.Declare("duty.not-asker", fault.NotAllowed, "only users of this cluster can write to a duty, each in their own conversation")
	errTooManyOpen  = fault.Declare("duty.too-many-open", fault.NotAllowed, "the duty has %s open conversations and cannot take another; try again later, or call")
	errStillOpen    = fault.Declare("duty.still-open", fault.Conflict, "the duty has %s open conversations, whose askers would get no answer; a holder must mark them as done first")
	errNotOnDuty    = fault.Declare("duty.not-on-duty", fault.Forbidden, "only a holder of the duty can mark its conversations as done")
	errConversation = fault.Declare("room.duty-conversation", fault.NotAllowed, "rooms whose names begin with "+duties.RoomPrefix+" are conversations with a duty, and cannot be created or configured")
	errDutyMember   = fault.Declare("room.duty-member", fault.NotAcceptable, DutyJoinsNoRoom)

	// ErrNewQuestion refuses to close a conversation.
	ErrNewQuestion = fault.Declare("duty.new-question", fault.Conflict, "the asker has just written again; read the new message first")
)

// Conversation is the state of a conversation with a duty.
type Conversation struct {
	Revision uint64 // rises with each question
	DoneUpTo uint64 // number of the last message before it was last closed
}

// ConversationOf returns the state of a conversation; false if there is no such room.
func ConversationOf(r fsm.Reader, room jid.JID) (Conversation, bool) {
	row, ok := conversations.Get(r, room.Bare().String())
	return Conversation{row.Revision, row.DoneUpTo}, ok
}

// AskerOf returns the asker of a conversation; the zero JID if that user is deleted.
func AskerOf(r fsm.Reader, room jid.JID) jid.JID {
	for _, p := range People(r, room) {
		return jid.MustParse(p.JID)
	}
	return jid.JID{}
}

// IsOpen reports whether a conversation is open.
func IsOpen(r fsm.Reader, room jid.JID) bool { return len(GroupsOf(r, room)) > 0 }

// StandsForWalls reports whether ethical walls keep out of a room those whom they separate from a person who is absent.
func StandsForWalls(room jid.JID, p Person) bool {
	return p.Affiliation == Owner || duties.IsConversation(room)
}

// ScanOrdinary is Scan without the conversations with duties, which it does not read.
func ScanOrdinary(r fsm.Reader, after string, fn func(Room) bool) {
	reached := false
	Scan(r, after, func(room Room) bool {
		reached = duties.IsConversation(room.JID)
		return !reached && fn(room)
	})
	if reached {
		Scan(r, duties.RoomPrefix+"\U0010FFFF", fn)
	}
}

// AskEntry creates an asker's conversation if it is new. With open, it announces a question, which opens it.
func AskEntry(room, asker jid.JID, open bool) *log.Entry {
	return log.New(log.DutyAsk, &roomspb.Ask{Room: room.String(), Asker: asker.String(), Open: open})
}

// DoneEntry closes a conversation whose last message has a number, unless its revision has changed.
func DoneEntry(room, holder jid.JID, revision, lastMessage uint64) *log.Entry {
	return log.New(log.DutyDone, &roomspb.Done{Room: room.String(), Holder: holder.String(), Revision: revision, LastMessage: lastMessage})
}

func ask(tx *fsm.Tx, body *roomspb.Ask) error {
	room, _ := jid.Parse(body.Room) // the zero JID has no duty
	d, ok := duties.OfRoom(tx, room)
	if !ok {
		return errDutyDeleted.New(body.Room)
	}
	asker, ok := user.Get(tx, body.Asker)
	if !ok || room.Local != d.RoomName(tx, asker.ID()) {
		return errNotAsker.New(body.Asker)
	}

	if err := putConversationRoom(tx, body, d); err != nil {
		return err
	}

	row := conversations.Value(tx, body.Room)
	row.Revision++
	conversations.Put(tx, body.Room, row)

	if !body.Open || IsOpen(tx, room) {
		return nil
	}
	if len(WithGroup(tx, d.HolderGroup())) >= MaxOpenConversations {
		return errTooManyOpen.New(body.Room, strconv.Itoa(MaxOpenConversations))
	}
	addGroup(tx, body.Room, d.HolderGroup())
	return nil
}

// PrivacyNotice tells an asker who can read a conversation.
func PrivacyNotice(duty string) string {
	return "Whoever holds the duty " + duty + " can read this conversation, including its earlier messages."
}

// putConversationRoom creates the room, or passes on new names of the duty and the asker.
func putConversationRoom(tx *fsm.Tx, body *roomspb.Ask, d duties.Duty) error {
	name := d.Name + ": " + duties.NameOf(tx, jid.MustParse(body.Asker))
	row, ok := Rooms.Get(tx, body.Room)
	if !ok {
		row.Created = tx.Time().UnixNano()
		row.Config = &Config{Persistent: true, Hidden: true, MembersOnly: true, PrivateMessages: noPrivateMessages, History: conversationHistory + 1}
	}
	affiliated := Affiliations.Has(tx, AffiliationKey{body.Room, body.Asker})
	if affiliated && row.Config.Name == name {
		return nil
	}

	row.Config.Name = name
	row.Subject = &roomspb.Subject{Text: PrivacyNotice(d.Name), Time: tx.Time().UnixNano()}
	row.Revision = tx.Index()
	if err := affiliate(tx, body.Room, row, &roomspb.Affiliation{Jid: body.Asker, Affiliation: uint32(Member)}); err != nil {
		return err
	}
	Rooms.Put(tx, body.Room, row)
	return nil
}

func done(tx *fsm.Tx, body *roomspb.Done) error {
	row, exists := conversations.Get(tx, body.Room)
	room, _ := jid.Parse(body.Room) // the zero JID has no duty
	holder, _ := jid.Parse(body.Holder)
	d, ok := duties.OfRoom(tx, room)
	switch {
	case !ok || !d.HeldBy(tx, holder) || !exists:
		return errNotOnDuty.New(body.Room)
	case row.Revision != body.Revision:
		return ErrNewQuestion.New(body.Room)
	}

	row.DoneUpTo = max(row.DoneUpTo, body.LastMessage)
	conversations.Put(tx, body.Room, row)
	removeGroup(tx, body.Room, d.HolderGroup())
	return nil
}

// checkConversation refuses any change that could let a third party into a conversation.
func checkConversation(tx *fsm.Tx, body *roomspb.Set, exists bool) error {
	if tx.Version() < duties.Since || !strings.HasPrefix(body.Room, duties.RoomPrefix) {
		return nil
	}

	isConversation := conversations.Has(tx, body.Room)
	changesAccess := slices.Contains([]bool{body.Config != nil, len(body.Affiliations) > 0, body.Federated != nil, body.Invite != "",
		body.AddGroup != "", body.RemoveGroup != "", body.OwningGroup != nil}, true)
	if !exists || isConversation && changesAccess {
		return errConversation.New(body.Room)
	}
	return nil
}

// checkNoDutyMember refuses to list a duty among a room's members, who would take it for a reader.
func checkNoDutyMember(tx *fsm.Tx, body *roomspb.Set) error {
	if tx.Version() < duties.Since {
		return nil
	}

	for _, a := range body.Affiliations {
		if Affiliation(a.Affiliation) >= Member && user.IsDuty(tx, a.Jid) {
			return errDutyMember.New(a.Jid)
		}
	}
	return nil
}

// checkDutyDeletion refuses to delete the account of a duty that has open conversations.
func checkDutyDeletion(tx *fsm.Tx, name string) error {
	d, ok := duties.Get(tx, name)
	if !ok {
		return nil
	}
	if open := len(WithGroup(tx, d.HolderGroup())); open > 0 {
		return errStillOpen.New(name, strconv.Itoa(open))
	}
	return nil
}

// forgetConversation reports whether a destroyed room was a conversation. Those are not counted as persistent rooms.
func forgetConversation(tx *fsm.Tx, room string) bool {
	ok := conversations.Has(tx, room)
	if ok {
		conversations.Delete(tx, room)
	}
	return ok
}
