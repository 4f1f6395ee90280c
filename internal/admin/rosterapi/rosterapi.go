// Package rosterapi declares the operations on rosters, with their inputs and results.
// Package feature/contacts/roster implements them.
package rosterapi

import "muster/internal/operation"

// The operations.
var (
	OpList = operation.Declare[Query, Contacts]("roster.list", operation.HelpDesk,
		"List a user's roster with subscription states.")
)

// Query says whose contacts are wanted.
type Query struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// Contacts are those of a user.
type Contacts struct {
	Contacts []Contact `json:"contacts"`
}

// Contact is one of them.
type Contact struct {
	Contact      string   `json:"contact"`
	Name         string   `json:"name,omitempty"`
	Groups       []string `json:"groups,omitempty"`
	Subscription string   `json:"subscription"`        // "both", "to": the user sees the contact, "from": the contact sees the user, "none"
	Asked        bool     `json:"asked,omitempty"`     // the user has asked, and waits for an answer
	Requested    bool     `json:"requested,omitempty"` // the contact has
}
