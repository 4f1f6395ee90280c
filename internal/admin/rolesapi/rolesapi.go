// Package rolesapi declares the operations on roles, API tokens and second factors, with their inputs and results.
// Package feature/identity/roles implements them.
package rolesapi

import (
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpRoleList = operation.Declare[operation.None, List]("role.list", operation.Auditor,
		"List users who have an administrative role.")
	OpRoleSet = operation.Declare[Given, Given]("role.set", operation.Administrator,
		"Assign or remove a user's administrative role.", operation.Commits)
	OpTOTPList = operation.Declare[operation.None, TOTPList]("totp.list", operation.Administrator,
		"List users who have a role, and whether they have enrolled a TOTP second factor.")
	OpTokenList = operation.Declare[operation.None, TokenList]("token.list", operation.Administrator,
		"List REST API tokens.")
	OpTokenCreate = operation.Declare[NewToken, MadeToken]("token.create", operation.Administrator,
		"Create a REST API token (see /api/openapi.json).", operation.Commits)
	OpTokenRevoke = operation.Declare[TokenName, TokenName]("token.revoke", operation.Administrator,
		"Revoke a REST API token immediately on all nodes.", operation.Commits,
		operation.Destroys("This permanently invalidates the token."))
)

// Given is who has which role.
type Given struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Role string `json:"role" label:"Role" arg:"" enum:"none,reader,auditor,compliance,help-desk" help:"Role to assign. A reader sees the cluster status, an auditor the audit log, and compliance the message content; help-desk manages users and logins. For full rights, use muster user admin."`
}

// List is who may do what.
type List struct {
	Roles      []Given `json:"roles"`
	FromGroups []Given `json:"from_groups,omitempty"`
}

// NewToken says which token is wanted.
type NewToken struct {
	Name string `json:"name" label:"Token name" arg:"" help:"Name of the token, such as monitoring."`
	Role string `json:"role" label:"Role" enum:"reader,auditor,compliance,help-desk,administrator" default:"reader" help:"Role of the token (default: reader)."`
	Days int    `json:"days" label:"Validity in days" help:"Lifetime in days, at most 732 (default: 365)."`
}

// MadeToken is a new token.
type MadeToken struct {
	Token   string    `json:"token"` // shown this once
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Expires time.Time `json:"expires"`
}

// TokenName names a token.
type TokenName struct {
	Name string `json:"name" label:"Token name" arg:"" help:"The token's name."`
}

// TokenList is all tokens.
type TokenList struct {
	Tokens []TokenLine `json:"tokens"`
}

// TokenLine is a token without its secret.
type TokenLine struct {
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Owner   string    `json:"owner"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
}

// TOTPList is the result of totp.list.
type TOTPList struct {
	Users []TOTPLine `json:"users"`
}

// TOTPLine is a user who has a role.
type TOTPLine struct {
	User        string    `json:"user"`
	Role        string    `json:"role"`
	Enrolled    bool      `json:"enrolled"`
	LockedUntil time.Time `json:"locked_until,omitzero"`
}
