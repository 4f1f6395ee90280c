// Package groupsapi declares the operations on user groups that the console's pages call, with their inputs and results.
// Package feature/identity/groups implements them.
package groupsapi

import "muster/internal/operation"

// The operations.
var (
	OpShow = operation.Declare[GroupName, GroupDetails]("usergroup.show", operation.Reader,
		"Show a user group's rights, and where it is used.")
	OpCreate = operation.Declare[NewGroup, GroupDetails]("usergroup.create", operation.Administrator,
		"Create a local user group.", operation.Changes)
)

// GroupName is the input of usergroup.show.
type GroupName struct {
	Group string `json:"group" label:"Group" arg:"" group:"" help:"Name or ID of the user group."`
}

// NewGroup is the input of usergroup.create.
type NewGroup struct {
	Name  string   `json:"name" label:"Name" arg:"" audited:"" help:"Name of the new user group."`
	Users []string `json:"users" label:"Members" arg:"" optional:"" account:"" help:"Usernames, JIDs or email addresses of the first members."`
}

// GroupDetails describes a user group.
type GroupDetails struct {
	Group       string `json:"group"`
	Source      string `json:"source"`
	Members     int    `json:"members"`
	Role        string `json:"role"` // as usergroup.set takes it
	CreateRooms bool   `json:"create_rooms" label:"May create rooms"`
	Rosters     bool   `json:"rosters"`
	Problem     string `json:"problem"`
	ID          string `json:"id"`
	Uses        []Use  `json:"used_by"`
}

// Use is something that names a group.
type Use struct {
	Kind string `json:"kind"` // such as "room" or "legal hold"
	Name string `json:"name"`
}
