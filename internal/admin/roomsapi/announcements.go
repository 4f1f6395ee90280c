package roomsapi

import (
	"time"

	"muster/internal/operation"
)

// The operations on announcements and acknowledgements.
var (
	OpAddPoster = operation.Declare[RoomPosters, GroupResult]("room.add-poster", operation.Administrator,
		"Let users or a user group post in a room for announcements, and make them members.", operation.Commits)
	OpRemovePoster = operation.Declare[RoomPosters, GroupResult]("room.remove-poster", operation.Administrator,
		"End the right of users or a user group to post in a room for announcements.", operation.Commits)
	OpAcknowledgements = operation.Declare[RequestQuery, Acknowledgements]("room.acknowledgements", operation.Compliance,
		"List a room's requests for acknowledgement, or who has acknowledged one of them.", operation.Sensitive)
)

// RoomPosters is the input of room.add-poster and room.remove-poster.
type RoomPosters struct {
	Room  string   `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
	Users []string `json:"users" label:"Users" arg:"" optional:"" account:"any" help:"JIDs of the users."`
	Group string   `json:"group" label:"Group" group:"" help:"Name or ID of the user group."`
}

// RequestQuery is the input of room.acknowledgements.
type RequestQuery struct {
	Room    string `json:"room" label:"Room JID" arg:"" room:"" help:"JID of the room, such as lobby@conference.example.com."`
	Request string `json:"request" label:"Request ID" arg:"" optional:"" help:"ID of a request whose readers to list."`
}

// Acknowledgements is the output of room.acknowledgements.
type Acknowledgements struct {
	Requests []Request `json:"requests" label:"Requests"`
	Readers  []Reader  `json:"readers,omitempty" label:"Readers"`
}

// Request is a message that asks for acknowledgements.
type Request struct {
	ID           string    `json:"id"`
	Time         time.Time `json:"time"`
	Author       string    `json:"author" label:"Author"`
	Acknowledged int       `json:"acknowledged" label:"Acknowledged"`
	Asked        int       `json:"asked" label:"Asked"`
	Replaced     bool      `json:"replaced" label:"Replaced"` // by the request of a correction
}

// Reader is a user who was asked.
type Reader struct {
	JID          string    `json:"jid"`
	Acknowledged bool      `json:"acknowledged" label:"Acknowledged"`
	Time         time.Time `json:"time,omitzero"`
	Deleted      bool      `json:"deleted,omitempty" label:"Deleted"` // the account
}
