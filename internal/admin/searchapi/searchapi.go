// Package searchapi declares the search for users and groups, with its input and result.
// Package feature/contacts/search implements it.
package searchapi

import "muster/internal/operation"

// OpSearch searches as users do, but in all IM domains and regardless of ethical walls.
var OpSearch = operation.Declare[Query, Results]("user.search", operation.HelpDesk,
	"Find enabled users by name, title, department and phone number, and the user groups that users can see.")

// Query is the input of user.search.
type Query struct {
	Search string `json:"search" label:"Search text" arg:"" help:"Words of a name, title, department, phone number or group name, in any order."`
}

// Results is the output of user.search. Matches by name come first.
type Results struct {
	Users  []User  `json:"users"`
	Groups []Group `json:"groups"`
	operation.Overflow
}

// User is a user who was found.
type User struct {
	JID        string `json:"jid"`
	Name       string `json:"name"`
	Title      string `json:"title" label:"Job title"`
	Department string `json:"department" label:"Department"`
	Phone      string `json:"phone" label:"Phone"`
}

// Group is a user group that was found.
type Group struct {
	Group   string `json:"group"`
	Members int    `json:"members"`
	ID      string `json:"id"`
}
