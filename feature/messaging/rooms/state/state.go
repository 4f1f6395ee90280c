// Package state stores MUC rooms (XEP-0045) in the control log: configuration, subject, avatar and affiliations.
//
// Callers: the rooms feature proposes and reads. An unconfigured room needs no row, and exists as long as it has
// occupants.
//
// Invariants: a room never loses its last owner unless that account is deleted or the room belongs to a group;
// counters equal the number of rows; a destroyed room leaves no data once its messages are erased, and a deleted user no affiliation.
package state

import (
	"slices"
	"strings"
	"time"

	bots "muster/feature/identity/bots/state"
	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits of what a room may be given.
const (
	MaxText         = 4096      // bytes of a subject or a description
	MaxName         = 1023      // bytes of a name, a password, a nickname
	MaxAvatar       = 256 << 10 // bytes of the vCard that holds it
	MaxAffiliations = 20_000    // of one room
	MaxHats         = 500       // of one room
	MaxInvited      = 500       // invitations of federated users per room; the oldest expires first
	MaxPins         = 50        // pinned messages per room
	MaxKicks        = 1000      // kicked sessions per room; the oldest expires first
)

// kickRetention is how long a kick is stored at least, unless MaxKicks displaces it. It exceeds any resumption timeout.
const kickRetention = 48 * time.Hour

// AccessSince is the cluster version that stores federation access, invitations and kicks.
const AccessSince = 5

// PinsSince is the cluster version that stores pinned messages and the permissions to pin and to mention everybody.
const PinsSince = 6

// Tables of this module.
var (
	Rooms        = fsm.NewTable[string, *roomspb.RoomRow]("rooms.rooms", fsm.Naming(fsm.WithAccount, fsm.Confidential))
	Affiliations = fsm.NewTable[AffiliationKey, *roomspb.Affiliation]("rooms.affiliations", fsm.ByKey(2, fsm.WithAccount, fsm.Shown))
	byUser       = fsm.NewTable[userRoomKey, fsm.None]("rooms.users", fsm.ByKey(1, fsm.WithAccount, fsm.Internal))
	nicks        = fsm.NewTable[nickKey, string]("rooms.nicks", fsm.Naming(fsm.WithAccount, fsm.Internal)) // → bare JID that it is reserved for
	counts       = fsm.NewTable[string, *roomspb.CountRow]("rooms.counts", fsm.Impersonal)
)

// AffiliationKey names a room and a bare JID or domain.
type AffiliationKey struct{ Room, JID string }

type (
	userRoomKey struct{ JID, Room string }
	nickKey     struct{ Room, Nick string }
)

const persistentCount = "persistent"

// Module returns the module of rooms.
func Module() fsm.Module {
	return fsm.Module{
		Name:           "feature/messaging/rooms/state",
		Tables:         []fsm.AnyTable{Rooms, Affiliations, byUser, nicks, counts, hatWearers.Table, MemberGroups, byGroup, groupChats.users, groupChats.keys, inviters.users, inviters.keys, conversations, Ended},
		Handlers:       map[log.Kind]fsm.Handler{log.RoomSet: fsm.Handle(set), log.RoomDestroy: fsm.Handle(destroy), log.DutyAsk: fsm.Handle(ask), log.DutyDone: fsm.Handle(done)},
		UserDeleting:   eraseUser,
		UserDeleted:    deleteUser,
		UserRenamed:    renameUser,
		UserRetained:   retainUser,
		UserRestored:   restoreUser,
		UserDeparted:   fsm.KeepRows,
		ContactRenamed: fsm.ForContacts(renameUser),
		RightsShelved:  shelveUser,
		Redate:         redate,
		Revoked:        laterRemoval,
		RevokedBy:      []fsm.AnyTable{groups.Members},
		ContactDeleted: fsm.AsForUsers(deletePeerUser),
	}
}

// Affiliation is what somebody is to a room for good (XEP-0045 section 5.2). The values are stored.
type Affiliation uint32

// The affiliations, the lowest first.
const (
	Outcast Affiliation = iota + 1
	None
	Member
	Admin
	Owner
)

var affiliationNames = map[Affiliation]string{Outcast: "outcast", None: "none", Member: "member", Admin: "admin", Owner: "owner"}

// String returns the protocol's word.
func (a Affiliation) String() string { return affiliationNames[a] }

// ParseAffiliation reads the protocol's word.
func ParseAffiliation(s string) (Affiliation, bool) {
	for a := Outcast; a <= Owner; a++ {
		if affiliationNames[a] == s {
			return a, true
		}
	}
	return None, false
}

// Config is how a room is set up; the zero value is a room that anybody may enter.
type Config = roomspb.Config

// Hat is what somebody is in a room beside their affiliation (XEP-0317).
type Hat = roomspb.Hat

// Kick voids a session's membership as of a version, so that the session cannot return without joining.
type Kick = roomspb.Kick

// Person is what somebody is to a room.
type Person struct {
	JID         string // bare JID or domain; for PersonOf also ByGroup
	Affiliation Affiliation
	Nick        string // reserved for them; "": none
	Reason      string
}

// Subject is what a room is about at the moment.
type Subject struct {
	Text, Nick string
	Time       time.Time // zero: it was never set
}

// Change says what to change of a room; nil fields stay.
type Change struct {
	Room    jid.JID
	Config  *Config
	Subject *Subject
	People  []Person // others stay what they are
	Avatar  []byte   // a canonical vCard; empty but not nil: none
	Limit   int      // how many persistent rooms there may be; 0: no limit
	Create  bool     // refuse it if the room has been configured before

	// From AccessSince on.
	Federated *bool  // open the room to federation, or close it
	Invite    string // bare JID of a federated user who was invited
	Kicks     []*Kick

	// From PinsSince on: archive IDs of messages.
	Pin   string
	Unpin []string

	// From groups.Since on: IDs of user groups.
	AddGroup, RemoveGroup string

	// From GroupChatsSince on.
	By               string // bare JID of the user whose client changes People
	GroupChatCreator string // bare JID; a new room is created as that user's group chat
	GroupChatLimit   int

	// From log.GroupChatTitles on: occupant IDs to add to Room.Awaited, and to remove from it.
	Await, Unawait []string

	OwningGroup *OwningGroup // from log.GroupRooms on
	Posters     []*Poster    // from log.Departments on; applied after People
}

// SetEntry changes a room, and makes its row if there is none. Faults: Conflict if it would be without an owner
// or is to be created and exists; TooLarge; BadRequest.
func SetEntry(c Change) *log.Entry {
	body := &roomspb.Set{Room: c.Room.Bare().String(), Config: clean(c.Config), Limit: uint32(c.Limit), Create: c.Create,
		Federated: c.Federated, Invite: fsm.Text(c.Invite), Kicks: c.Kicks, Pin: c.Pin, Unpin: c.Unpin, AddGroup: c.AddGroup, RemoveGroup: c.RemoveGroup,
		By: c.By, GroupChatCreator: c.GroupChatCreator, GroupChatLimit: uint32(c.GroupChatLimit), Await: c.Await, Unawait: c.Unawait,
		OwningGroup: c.OwningGroup, Posters: c.Posters}
	if c.Subject != nil {
		body.Subject = &roomspb.Subject{Text: fsm.Text(c.Subject.Text), Nick: fsm.Text(c.Subject.Nick), Time: c.Subject.Time.UnixNano()}
	}
	if c.Avatar != nil {
		body.Avatar = c.Avatar
	}
	for _, p := range c.People {
		body.Affiliations = append(body.Affiliations, &roomspb.Affiliation{Jid: fsm.Text(p.JID), Affiliation: uint32(p.Affiliation),
			Nick: fsm.Text(p.Nick), Reason: fsm.Text(p.Reason)})
	}
	return log.New(log.RoomSet, body)
}

// clean makes sure that texts can be encoded.
func clean(c *Config) *Config {
	if c != nil {
		for _, h := range c.Hats {
			h.Jid, h.Uri, h.Title, h.Hue = fsm.Text(h.Jid), fsm.Text(h.Uri), fsm.Text(h.Title), fsm.Text(h.Hue)
		}
		c.Name, c.Description, c.Lang, c.Password = fsm.Text(c.Name), fsm.Text(c.Description), fsm.Text(c.Lang), fsm.Text(c.Password)
	}
	return c
}

// DestroyEntry forgets a room. Fault: NotFound if it has no row.
func DestroyEntry(room jid.JID) *log.Entry {
	return log.New(log.RoomDestroy, &roomspb.Destroy{Room: room.Bare().String()})
}

func set(tx *fsm.Tx, body *roomspb.Set) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "room.set", body.Room, text) }
	if room, err := jid.Parse(body.Room); err != nil || room.Local == "" || !room.IsBare() || room.String() != body.Room {
		return refuse(fault.BadRequest, "a room has an address such as lobby@conference.example.com")
	}
	row, have := Rooms.Get(tx, body.Room)
	if have && body.Create {
		return refuse(fault.Conflict, "there is such a room already")
	}
	if err := checkConversation(tx, body, have); err != nil {
		return err
	}
	if err := checkNoDutyMember(tx, body); err != nil {
		return err
	}
	if !have {
		row.Created, row.Config = tx.Time().UnixNano(), &Config{}
	}
	if text := tooLong(body); text != "" {
		return refuse(fault.TooLarge, text)
	}
	if body.Config != nil {
		if err := countRoom(tx, row.Config, !have, body); err != nil {
			return err
		}
		if tx.Version() >= AccessSince && row.Config.GetAnonymous() && !body.Config.Anonymous {
			row.Disclosed = tx.Time().UnixNano()
		}
		row.Config = body.Config
	}
	if body.Subject != nil {
		row.Subject = body.Subject
	}
	if body.Avatar != nil {
		row.Avatar = body.Avatar
	}
	if tx.Version() >= AccessSince {
		if !have && body.Config == nil && (body.Federated != nil || body.Invite != "" || len(body.Kicks) > 0) {
			return refuse(fault.NotFound, "there is no such room")
		}
		setRemoteAccess(row, body)
		addKicks(row, body.Kicks, tx.Time())
	}
	if tx.Version() >= PinsSince && (body.Pin != "" || len(body.Unpin) > 0) {
		if !have && body.Config == nil {
			return refuse(fault.NotFound, "there is no such room")
		}
		if setPins(row, body); len(row.Pins) > MaxPins {
			return refuse(fault.TooLarge, "the room has the maximum number of pinned messages; unpin one first")
		}
	}
	if tx.Version() >= groups.Since && body.AddGroup+body.RemoveGroup != "" {
		if !have && body.Config == nil {
			return refuse(fault.NotFound, "there is no such room")
		}
		if setGroups(tx, body); len(GroupsOf(tx, jid.MustParse(body.Room))) > MaxGroups {
			return refuse(fault.TooLarge, "a room is limited to 100 groups")
		}
	}
	if tx.Version() >= log.GroupChatTitles && len(body.Await)+len(body.Unawait) > 0 {
		if !have && body.Config == nil {
			return refuse(fault.NotFound, "there is no such room")
		}
		setAwaited(row, body)
	}
	if tx.Version() >= log.GroupRooms {
		if err := setOwningGroup(tx, row, body); err != nil {
			return err
		}
	}
	had := row.Owners
	for _, a := range body.Affiliations {
		owners := row.Owners
		if err := affiliateBy(tx, body.Room, row, a, body.By); err != nil {
			return err
		}
		if row.Owners < owners {
			bots.OwnerRemoved(tx, body.Room, a.Jid)
		}
	}
	if tx.Version() >= log.Departments {
		if err := setPosters(tx, row, body); err != nil {
			return err
		}
	}
	if row.Affiliations > MaxGroupChatMembers && IsGroupChat(tx, jid.MustParse(body.Room)) {
		return refuse(fault.TooLarge, "a group chat is limited to 100 members; give it a name to add more")
	}
	if had > 0 && row.Owners == 0 && row.OwningGroup == nil {
		return refuse(fault.Conflict, "a room needs an owner; name another one first")
	}
	row.Revision = tx.Index()
	Rooms.Put(tx, body.Room, row)
	return nil
}

// setRemoteAccess updates which federated users have access. Setting an affiliation, also "none", ends that user's invitation.
func setRemoteAccess(row *roomspb.RoomRow, body *roomspb.Set) {
	if body.Federated != nil {
		row.Federated = *body.Federated
	}
	row.Invited = slices.DeleteFunc(row.Invited, func(who string) bool {
		return who == body.Invite || slices.ContainsFunc(body.Affiliations, func(a *roomspb.Affiliation) bool { return a.Jid == who })
	})
	if body.Invite != "" {
		row.Invited = append(row.Invited[max(0, len(row.Invited)+1-MaxInvited):], body.Invite)
	}
}

func setPins(row *roomspb.RoomRow, body *roomspb.Set) {
	row.Pins = slices.DeleteFunc(row.Pins, func(id string) bool { return slices.Contains(body.Unpin, id) })
	if body.Pin != "" && !slices.Contains(row.Pins, body.Pin) {
		row.Pins = append(row.Pins, body.Pin)
	}
}

// addKicks stores kicks and drops expired ones.
func addKicks(row *roomspb.RoomRow, kicks []*Kick, now time.Time) {
	row.Kicks = slices.DeleteFunc(row.Kicks, func(k *Kick) bool { return now.Sub(time.Unix(0, k.Time)) > kickRetention })
	for _, k := range kicks {
		k.Time = now.UnixNano()
	}
	row.Kicks = append(row.Kicks, kicks...)
	row.Kicks = row.Kicks[max(0, len(row.Kicks)-MaxKicks):]
}

// tooLong says which text is over its limit; "" if none is.
func tooLong(body *roomspb.Set) string {
	c := body.Config
	switch {
	case len(c.GetName()) > MaxName || len(c.GetPassword()) > MaxName || len(c.GetLang()) > MaxName:
		return "the room's name or password is too long"
	case len(c.GetHats()) > MaxHats || slices.ContainsFunc(c.GetHats(), func(h *Hat) bool { return len(h.Jid)+len(h.Uri)+len(h.Title) > MaxText }):
		return "the room has too many hats, or one with too long a name"
	case len(c.GetDescription()) > MaxText:
		return "the room's description is too long"
	case len(body.Subject.GetText()) > MaxText || len(body.Subject.GetNick()) > MaxName:
		return "the subject is too long"
	case len(body.Avatar) > MaxAvatar:
		return "the room's avatar is too large"
	}
	return ""
}

func countPersistent(tx *fsm.Tx, before, after bool, limit uint32) error {
	if before == after {
		return nil
	}
	n := Persistent(tx)
	if after && limit > 0 && n >= int(limit) {
		return fault.New(fault.TooLarge, "room.set", "", "there are as many persistent rooms as there may be (setting "+LimitSetting+")")
	}
	if after {
		n++
	} else {
		n--
	}
	counts.PutOrDelete(tx, persistentCount, &roomspb.CountRow{Count: uint32(n)}, n != 0)
	return nil
}

// LimitSetting is the name of the setting that Change.Limit comes from, for the refusal.
const LimitSetting = "rooms.max_persistent"

// affiliate makes somebody something to a room, and keeps the row's counters.
func affiliate(tx *fsm.Tx, room string, row *roomspb.RoomRow, a *roomspb.Affiliation) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "room.set", a.Jid, text) }
	who, err := jid.Parse(a.Jid)
	is := Affiliation(a.Affiliation)
	switch {
	case err != nil || !who.IsBare() || who.String() != a.Jid:
		return refuse(fault.BadRequest, "an affiliation is for an address without a resource")
	case affiliationNames[is] == "" || who.Local == "" && is > Member:
		return refuse(fault.BadRequest, "there is no such affiliation, or it is not for a whole domain")
	case len(a.Nick) > MaxName || len(a.Reason) > MaxText:
		return refuse(fault.TooLarge, "the nickname or the reason is too long")
	}
	key := AffiliationKey{room, a.Jid}
	old, ok := Affiliations.Get(tx, key)
	if ok {
		forgetOne(tx, room, row, old)
	}
	if is == None {
		return nil
	}
	if a.Nick == "" && is != Outcast {
		a.Nick = old.Nick
	}
	a.Poster = (a.Poster || old.Poster) && is != Outcast
	if holder, taken := Holder(tx, jid.MustParse(room), a.Nick); taken && a.Nick != "" && holder != a.Jid {
		return refuse(fault.Conflict, "the nickname is reserved for somebody else")
	}
	if strings.Contains(a.Nick, "\x00") {
		return refuse(fault.BadRequest, "malformed nickname")
	}
	if row.Affiliations >= MaxAffiliations {
		return refuse(fault.TooLarge, "the room's lists are full")
	}
	row.Affiliations++
	if is == Owner {
		row.Owners++
	}
	Affiliations.Put(tx, key, a)
	byUser.Add(tx, userRoomKey{a.Jid, room})
	if a.Nick != "" {
		nicks.Put(tx, nickKey{room, a.Nick}, a.Jid)
	}
	return nil
}

func forgetOne(tx *fsm.Tx, room string, row *roomspb.RoomRow, a *roomspb.Affiliation) {
	row.Affiliations--
	if Affiliation(a.Affiliation) == Owner {
		row.Owners--
	}
	Affiliations.Delete(tx, AffiliationKey{room, a.Jid})
	byUser.Delete(tx, userRoomKey{a.Jid, room})
	inviters.delete(tx, AffiliationKey{room, a.Jid})
	if a.Nick != "" {
		nicks.Delete(tx, nickKey{room, a.Nick})
	}
}

func destroy(tx *fsm.Tx, body *roomspb.Destroy) error {
	if body.Erased != 0 && tx.Version() >= log.OwnedContent {
		confirmErased(tx, body)
		return nil
	}

	row, ok := Rooms.Get(tx, body.Room)
	if !ok {
		return fault.New(fault.NotFound, "room.destroy", body.Room, "there is no such room")
	}
	for _, p := range people(tx, body.Room) {
		forgetOne(tx, body.Room, row, &roomspb.Affiliation{Jid: p.JID, Affiliation: uint32(p.Affiliation), Nick: p.Nick})
	}
	removeGroups(tx, body.Room)
	Rooms.Delete(tx, body.Room)
	bots.TargetDeleted(tx, body.Room)
	if row.Config.GetPersistent() {
		markEnded(tx, body.Room)
	}
	if forgetConversation(tx, body.Room) {
		return nil
	}
	return uncountRoom(tx, body.Room, row.Config)
}

// deleteUser takes a user off the lists of all rooms.
func deleteUser(tx *fsm.Tx, name string) error {
	if err := checkDutyDeletion(tx, name); err != nil {
		return err
	}

	groupChats.move(tx, name, "")
	inviters.move(tx, name, "")
	for _, room := range roomsOf(tx, name) {
		row, exists := Rooms.Get(tx, room)
		a, affiliated := Affiliations.Get(tx, AffiliationKey{room, name})
		if exists && affiliated {
			forgetOne(tx, room, row, a)
			row.Revision = tx.Index()
			Rooms.Put(tx, room, row)
		}
	}
	return nil
}

func roomsOf(r fsm.Reader, name string) (all []string) {
	for key := range byUser.Keys(r, name) {
		all = append(all, key.Room)
	}
	return all
}
