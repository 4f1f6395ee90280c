// Package accountapi declares the operations that rename and restore users, with their inputs and results.
// Package feature/identity/account implements them.
package accountapi

import (
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpRename = operation.Declare[Rename, Renamed]("user.rename", operation.Administrator,
		"Change a user's JID and keep the roster, rooms, message archive and all other data.", operation.Changes)
	OpDeleted = operation.Declare[DeletedQuery, DeletedUsers]("user.deleted", operation.HelpDesk,
		"List the deleted users that can be restored.")
	OpRestore = operation.Declare[Restore, Renamed]("user.restore", operation.Administrator,
		"Undo the deletion of a user, with the roster, message archive, rooms, files and ethical walls.", operation.Changes)
)

// DeletedQuery is the input of user.deleted.
type DeletedQuery struct {
	Prefix string `json:"prefix" label:"Beginning of the JID" arg:"" optional:"" help:"Only JIDs with this prefix."`
}

// DeletedUsers is the result of user.deleted.
type DeletedUsers struct {
	Users              []DeletedUser `json:"users"`
	operation.Overflow               // the list is cut off: use a prefix
}

// DeletedUser is a line of DeletedUsers.
type DeletedUser struct {
	User    string    `json:"user"`
	Name    string    `json:"name"`
	Alias   string    `json:"alias"`
	Deleted time.Time `json:"deleted"`
	Expires time.Time `json:"expires"`
	Held    bool      `json:"held"` // a legal hold prevents the purge
}

// Restore is the input of user.restore.
type Restore struct {
	User string `json:"user" label:"User" arg:"" help:"JID of the deleted user. If several deleted users had that JID, give the alias that muster user deleted shows."`
	As   string `json:"as" label:"New JID" help:"Restore the user under this JID, for example because another account has the old one."`
}

// Rename is the input of user.rename.
type Rename struct {
	User string `json:"user" label:"User" arg:"" account:"" also:"former" help:"Current JID of the user."`
	To   string `json:"to" label:"New JID" arg:"" audited:"" help:"New JID. Without a domain, the user's domain is kept."`
}

// Renamed is the result of user.rename and user.restore.
type Renamed struct {
	operation.Sentence
	User     string `json:"user"`     // new JID
	Complete bool   `json:"complete"` // false: messages are still being moved
}
