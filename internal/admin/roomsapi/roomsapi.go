// Package roomsapi declares the operations on MUC rooms, with their inputs and results.
// Package feature/messaging/rooms and its extensions implement them.
package roomsapi

import (
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpAttendance = operation.Declare[AttendanceQuery, Attendance]("room.attendance", operation.Compliance,
		"Show who joined and left a room, and when. The setting rooms.archive_joins must be on.", operation.Sensitive)
	OpImport = operation.Declare[RoomImport, RoomsImported]("room.import", operation.Administrator,
		"Import MUC rooms with their owners and members. Existing data is retained.", operation.Changes)
	OpList = operation.Declare[RoomQuery, RoomList]("room.list", operation.Reader,
		"List MUC rooms with their occupant counts.")
	OpShow = operation.Declare[RoomName, RoomDetails]("room.show", operation.Reader,
		"Show a room's configuration and affiliations.")
	OpOccupants = operation.Declare[RoomName, RoomOccupants]("room.occupants", operation.Reader,
		"List a room's current occupants.")
	OpConfigure = operation.Declare[RoomConfigure, Done]("room.configure", operation.Administrator,
		"Change a room's configuration. Options that are left out keep their values.", operation.Changes,
		operation.Confirms("The room {room} was configured."),
		operation.MayDestroy("A room that is not persistent is deleted permanently as soon as it is empty, with its message archive, members and webhooks."))
	OpCreate = operation.Declare[RoomNew, Done]("room.create", operation.Administrator,
		"Create a persistent MUC room.", operation.Changes,
		operation.Confirms("The room {room} was created."))
	OpDestroy = operation.Declare[RoomName, Done]("room.destroy", operation.Administrator,
		"Delete a room and its message archive permanently.", operation.Changes,
		operation.Confirms("The room {room} was deleted."),
		operation.Destroys("This permanently deletes the room with its message archive, members and webhooks."))
	OpAffiliation = operation.Declare[RoomAffiliation, Done]("room.affiliation", operation.Administrator,
		"Set a user's affiliation with a room: owner, admin, member, outcast or none.", operation.Commits,
		operation.Confirms("The affiliation of {jid} with {room} is now {affiliation}."))
	OpAddGroup = operation.Declare[RoomGroup, GroupResult]("room.add-group", operation.Administrator,
		"Make the present and future members of a user group members of a room.", operation.Commits)
	OpRemoveGroup = operation.Declare[RoomGroup, GroupResult]("room.remove-group", operation.Administrator,
		"Remove a user group from the members of a room.", operation.Commits)
	OpFederation = operation.Declare[RoomFederation, Done]("room.federation", operation.Administrator,
		"Open a MUC room to federated users, or close it again.", operation.Commits,
		operation.Confirms("The room {room} is now {access} to federated users."))
)

// Attendance is who came to a room and left it.
type Attendance struct {
	Entries []AttendanceEntry `json:"entries"`
	operation.Overflow
}

// AttendanceEntry is one coming or going.
type AttendanceEntry struct {
	Time     time.Time `json:"time"`
	Event    string    `json:"event"` // "entered", "left"
	Nickname string    `json:"nickname"`
	JID      string    `json:"jid"`
}

// AttendanceQuery says of which room.
type AttendanceQuery struct {
	Room  string `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
	Limit int    `json:"limit" label:"Maximum number of results" help:"Maximum number of recent entries (default: 100)."`
}

// RoomGroup is the input of room.add-group and room.remove-group.
type RoomGroup struct {
	Room  string `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
	Group string `json:"group" label:"Group" arg:"" group:"" help:"Name or ID of the user group."`
}

// GroupResult is their output.
type GroupResult struct {
	operation.Sentence
}

// RoomQuery says which rooms are wanted.
type RoomQuery struct {
	Search string `json:"search" label:"Search text" help:"List only rooms whose JID, name or description contains this text."`
	After  string `json:"after" label:"Start after this JID" help:"Start the list after this room JID, to get the next page."`
	Limit  int    `json:"limit" label:"Maximum number of results" help:"Maximum number of rooms (default: 100)."`

	SoleOwner string `json:"sole_owner" label:"Only owner" account:"any" help:"List only the persistent rooms whose only owner is this user."`
	Ownerless bool   `json:"ownerless" label:"Rooms without an owner" help:"List only the persistent rooms that need an owner and have none."`
}

// RoomList is a part of the rooms.
type RoomList struct {
	operation.Remark            // says that the list is cut off
	Rooms            []RoomLine `json:"rooms"`
	Next             string     `json:"next,omitempty"` // the value of After for the next page
}

// RoomLine is a room in a list.
type RoomLine struct {
	Room       string `json:"room"`
	Name       string `json:"name"`
	Persistent bool   `json:"persistent"`
	Occupants  int    `json:"occupants"`
}

// RoomName names a room.
type RoomName struct {
	Room string `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
}

// RoomDetails is a room as the log has it.
type RoomDetails struct {
	Room string `json:"room"`
	Options[bool, int]
	Subject      string       `json:"subject"`
	Password     bool         `json:"password"`
	Federated    bool         `json:"federated"`
	Invited      []string     `json:"invited,omitempty"`                 // federated users
	Groups       []string     `json:"groups,omitempty"`                  // user groups whose members are members
	Posters      []string     `json:"posters,omitempty" label:"Posters"` // of announcements: JIDs, and group:NAME
	BelongsTo    string       `json:"belongs_to,omitempty"`              // the user group of rooms.for_groups
	Closed       bool         `json:"closed,omitempty"`                  // that group is gone
	Created      time.Time    `json:"created"`
	Affiliations []RoomPerson `json:"affiliations"`
}

// RoomConfigure is the input of room.configure. An option that is left out keeps its value.
type RoomConfigure struct {
	Room string `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
	Options[operation.Switch, operation.Number]
	Password string   `json:"password" label:"Password" secret:"" help:"Require this password to join."`
	Clear    []string `json:"clear" label:"Options to reset" help:"Room options to reset to empty: name, description or password."`
}

// RoomPerson is what somebody is to a room.
type RoomPerson struct {
	JID         string `json:"jid"`
	Affiliation string `json:"affiliation"`
	Nickname    string `json:"nickname"`
}

// RoomOccupants is who is in a room.
type RoomOccupants struct {
	Occupants []RoomOccupant `json:"occupants"`
}

// RoomOccupant is one client in a room.
type RoomOccupant struct {
	Nickname    string `json:"nickname"`
	JID         string `json:"jid"`
	Role        string `json:"role"`
	Affiliation string `json:"affiliation"`
	Away        bool   `json:"away"` // its node is gone; it may be resumed
}

// RoomNew describes a new room. An option that is left out has the cluster's default.
type RoomNew struct {
	Room  string `json:"room" label:"Room JID" arg:"" room:"" also:"new" help:"JID of the room, such as lobby@conference.example.com."`
	Owner string `json:"owner" label:"Owner" required:"" account:"any" help:"JID of the owner."`
	Options[operation.Switch, operation.Number]
	Password string `json:"password" label:"Password" secret:"" help:"Require this password to join."`
	Hidden   bool   `json:"hidden" label:"Hidden room" help:"Hide the room from room lists and search."`
}

// Done is the result of a change. It has a summary if the confirmation would not say enough.
type Done struct{ operation.Remark }

// RoomAffiliation says who is to be what to a room.
type RoomAffiliation struct {
	Room        string `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
	JID         string `json:"jid" label:"JID" arg:"" account:"or-domain" also:"federated" help:"Username, JID or email address of a user, or a whole domain as @example.com."`
	Affiliation string `json:"affiliation" label:"Affiliation" arg:"" enum:"owner,admin,member,none,outcast" help:"New affiliation."`

	MoreJIDs     []string `json:"more_jids" label:"More users" arg:"" optional:"" account:"or-domain" also:"federated" help:"Further users or domains. All get the affiliation, or none does."`
	AllowUnknown bool     `json:"allow_unknown" label:"Allow JIDs without an account" help:"Accept the JID of a former or future user for a ban, and a JID in a domain that is not federated."`
}

// AllowsUnknown implements operation.Lenient. A removal is refused only if the room does not list the JID either.
func (a *RoomAffiliation) AllowsUnknown() bool { return a.AllowUnknown || a.Affiliation == "none" }

// RoomFederation is the input of room.federation.
type RoomFederation struct {
	Room   string `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
	Access string `json:"access" label:"Access for federated users" arg:"" enum:"open,closed" help:"open: federated users can find and read the room like local users. closed: they can only if they are occupants, members or invited."`
}
