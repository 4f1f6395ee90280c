package adminapi

import (
	"io"
	"time"

	"muster/internal/operation"
)

// Inputs of the built-in operations. The tags path, query and body bind a field to a part of the
// HTTP request; default and max apply to query parameters. For account, see package operation.
type (
	// None is the input of an operation without parameters.
	None struct{}

	// ByName selects a node, group or domain.
	ByName struct {
		Name string `path:"name"`
	}

	// RemoveNode selects the node to remove.
	RemoveNode struct {
		Name           string `path:"name"`
		AcceptFileLoss bool   `query:"accept_file_loss" help:"Remove the node even if it holds the last replica of uploaded files."`
	}

	// ByNode selects the node of a failover or fallback.
	ByNode struct {
		Node string `path:"node"`
	}

	// UpgradeTo names the release of an upgrade.
	UpgradeTo struct {
		To string `query:"to" help:"Release to upgrade to. Default: the most recently installed release, if the nodes run different releases."`
	}

	// ByUser selects an account.
	ByUser struct {
		User string `json:"user" path:"user" account:""`
	}

	// OnNode optionally limits an operation to one node.
	OnNode struct {
		Node string `query:"node" help:"Name of the node."`
	}

	// NameOnNode selects a service, optionally of one node.
	NameOnNode struct {
		Name string `path:"name"`
		Node string `query:"node" help:"Name of the node."`
	}

	// Body is an input that consists of the request body alone.
	Body[T any] struct {
		Body T `json:"body" body:""`
	}

	// ListUsers selects a page of users.
	ListUsers struct {
		Prefix string `query:"prefix" help:"Only JIDs with this prefix."`
		After  string `query:"after" help:"Start the list after this JID, to get the next page."`
		Limit  int    `query:"limit" default:"1000" help:"Maximum number of users."`
	}

	// ChangeUser modifies an account.
	ChangeUser struct {
		User string     `json:"user" path:"user" account:""`
		Body UserChange `json:"body" body:""`
	}

	// CheckLogin has the credentials for a login check.
	CheckLogin struct {
		User string        `json:"user" path:"user" account:""`
		Body LoginPassword `json:"body" body:""`
	}

	// LoginPassword is a user's current password.
	LoginPassword struct {
		Password string `json:"password"`
	}

	// ListSessions selects sessions.
	ListSessions struct {
		User  string `query:"user" account:"" help:"Only sessions of this user."`
		Limit int    `query:"limit" default:"1000" help:"Maximum number of sessions."`
	}

	// EndSessions selects the sessions to end.
	EndSessions struct {
		Address string `json:"address" query:"address" account:"" help:"Bare JID of a user, or full JID of one session."`
	}

	// Unlock selects the lockouts to clear.
	Unlock struct {
		Subject string `query:"subject" account:"or-ip" help:"JID or IP address."`
	}

	// SettingOnNode selects a setting, optionally of one node.
	SettingOnNode NameOnNode

	// SetSetting changes a setting.
	SetSetting struct {
		Name    string        `path:"name"`
		TagNode string        `query:"node" help:"Name of the node whose setting is changed, as in the request body. Required with an If-Match header."`
		Body    SettingChange `body:""`
	}

	// PutGroup creates or replaces a redundancy group.
	PutGroup struct {
		Name string `path:"name"`
		Body Group  `body:""`
	}

	// SetSite sets a node's site.
	SetSite struct {
		Name string   `path:"name"`
		Body NodeSite `body:""`
	}

	// NodeSite is a node's site; empty for none.
	NodeSite struct {
		Site *string `json:"site"` // required
	}

	// SetMode selects the user assignment mode.
	SetMode struct {
		Mode string `path:"mode"`
	}

	// NewToken requests a join token.
	NewToken struct {
		For time.Duration `query:"for" default:"24h" max:"720h" help:"Lifetime, such as 10m."`
	}

	// Override forces a node's startup gates open.
	Override struct {
		Node   string        `query:"node" help:"Name of the node."`
		For    time.Duration `query:"for" default:"15m" max:"24h" help:"Duration, such as 10m."`
		Reason string        `query:"reason" help:"Reason for forcing the services to start, for the audit log."`
	}

	// CreateBackup streams a backup.
	CreateBackup struct {
		Body BackupRequest `body:""`
		To   Download
	}
)

// Download receives the output of an operation that produces a file.
type Download interface {
	io.Writer
	// SetSize announces the size in bytes before the first Write.
	SetSize(size int64)
}

// RequiredRole implements operation.Restricted: only administrators grant administrator rights
// or hand an account over to the LDAP directory.
func (c *ChangeUser) RequiredRole() operation.Role {
	if c.Body.Admin != nil || c.Body.Directory {
		return operation.Administrator
	}
	return operation.HelpDesk
}

// Diagnose is the input of cluster.diagnose.
type Diagnose struct {
	Profile time.Duration // of the CPU profile; 0: none
	To      io.Writer     // receives the ZIP archive
}
