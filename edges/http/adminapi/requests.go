package adminapi

import (
	"fmt"
	"io"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/model/tracing"
	"muster/internal/operation"
)

// The inputs of built-in operations that the console shares with their declarations in cmd/internal/node/operate. The tags
// path, query and body bind a field to a part of the HTTP request; default and max apply to query parameters. For account,
// see package operation. The console reads the audit subjects of settings back as their history.

// ByName selects a node or group.
type ByName struct {
	Name string `path:"name"`
}

// AuditSubject implements operation.Described.
func (in *ByName) AuditSubject() string { return in.Name }

// ByDomain selects an IM domain.
type ByDomain struct {
	Name string `path:"name" flag:"domain" arg:"" help:"Domain name."`
}

// AuditSubject implements operation.Described.
func (in *ByDomain) AuditSubject() string { return in.Name }

// ByGroup selects a redundancy group.
type ByGroup struct {
	Name string `path:"name" arg:"" help:"Name of the group."`
}

// AuditSubject implements operation.Described.
func (in *ByGroup) AuditSubject() string { return in.Name }

// NewPublisher selects the node that becomes the publisher.
type NewPublisher struct {
	Name string `path:"name" flag:"node" arg:"" help:"Name of the new publisher."`
}

// AuditSubject implements operation.Described.
func (in *NewPublisher) AuditSubject() string { return in.Name }

// ListUsers selects a page of users.
type ListUsers struct {
	Prefix string `query:"prefix" help:"Only JIDs with this prefix."`
	After  string `query:"after" help:"Start the list after this JID, to get the next page."`
	Limit  int    `query:"limit" default:"1000" help:"Maximum number of users."`
}

// RemoveNode selects the node to remove.
type RemoveNode struct {
	Name           string `path:"name"`
	AcceptFileLoss bool   `query:"accept_file_loss" help:"Remove the node even if it holds the last replica of uploaded files."`
}

// AuditSubject implements operation.Described.
func (in *RemoveNode) AuditSubject() string {
	if in.AcceptFileLoss {
		return in.Name + " accept_file_loss"
	}
	return in.Name
}

// ByNode selects the node of a failover or fallback.
type ByNode struct {
	Node string `path:"node" arg:"" help:"Name of the node."`
}

// AuditSubject implements operation.Described.
func (in *ByNode) AuditSubject() string { return in.Node }

// UpgradeTo names the release of an upgrade.
type UpgradeTo struct {
	To string `query:"to" help:"Release to upgrade to. Default: the most recently installed release, if the nodes run different releases."`
}

// ByUser selects an account.
type ByUser struct {
	User string `json:"user" path:"user" account:""`
}

// AuditSubject implements operation.Described.
func (in *ByUser) AuditSubject() string { return in.User }

// OnNode optionally limits an operation to one node.
type OnNode struct {
	Node string `query:"node" help:"Name of the node."`
}

// AuditSubject implements operation.Described.
func (in *OnNode) AuditSubject() string { return strings.TrimSpace(labeled("node", in.Node)) }

// NameOnNode selects a service, optionally of one node.
type NameOnNode struct {
	Name string `path:"name" arg:"" help:"Name of the service."`
	Node string `query:"node" help:"Name of the node (default: this node)."`
}

// AuditSubject implements operation.Described.
func (in *NameOnNode) AuditSubject() string { return in.Name + labeled("node", in.Node) }

// Body is an input that consists of the request body alone.
type Body[T any] struct {
	Body T `json:"body" body:""`
}

// AuditSubject implements operation.Described.
func (in *Body[T]) AuditSubject() string {
	switch v := any(in.Body).(type) {
	case []NewUser:
		var admins []string
		for _, u := range v {
			if u.Admin {
				admins = append(admins, u.JID)
			}
		}
		return several(v, func(u NewUser) string { return u.JID }) + labeled("+administrator", strings.Join(admins, ", "))
	case []Names:
		return several(v, func(n Names) string { return n.JID })
	case []Pair:
		return several(v, func(p Pair) string { return p.User + " and " + p.Contact })
	case Assign:
		return several(v.Users, func(u string) string { return u }) + " to " + v.Node
	case CertificateRequest:
		return strings.Join(v.Names, " ")
	case NewCertificate:
		return v.File + labeled("on", v.Node)
	case tracing.TraceQuery:
		return v.User + v.ID + labeled("with", v.With)
	}
	return ""
}

// ListsTargets implements operation.Bulk.
func (*Body[T]) ListsTargets() bool { return true }

// ChangeUser modifies an account.
type ChangeUser struct {
	User string     `json:"user" path:"user" account:""`
	Body UserChange `json:"body" body:""`
}

// RequiredRole implements operation.Restricted: only administrators grant administrator rights
// or hand an account over to the LDAP directory.
func (c *ChangeUser) RequiredRole() operation.Role {
	if c.Body.Admin != nil || c.Body.Directory {
		return operation.Administrator
	}
	return operation.HelpDesk
}

// AuditSubject implements operation.Described.
func (in *ChangeUser) AuditSubject() string { return in.User + " " + changes(&in.Body) }

// CheckLogin has the credentials for a login check.
type CheckLogin struct {
	User string        `json:"user" path:"user" account:""`
	Body LoginPassword `json:"body" body:""`
}

// AuditSubject implements operation.Described.
func (in *CheckLogin) AuditSubject() string { return in.User }

// LoginPassword is a user's current password.
type LoginPassword struct {
	Password string `json:"password"`
}

// ListSessions selects sessions.
type ListSessions struct {
	User  string `query:"user" account:"" help:"Only sessions of this user."`
	Limit int    `query:"limit" default:"1000" help:"Maximum number of sessions."`

	Clients bool `json:",omitempty" query:"clients" help:"Ask the nodes for the client software of each session."`
}

// EndSessions selects the sessions to end.
type EndSessions struct {
	Address string `json:"address" query:"address" arg:"" account:"" help:"Bare JID for all of a user's sessions, or full JID for one."`
}

// AuditSubject implements operation.Described.
func (in *EndSessions) AuditSubject() string { return "address " + in.Address }

// Unlock selects the lockouts to clear.
type Unlock struct {
	Subject string `query:"subject" account:"or-ip" help:"JID or IP address."`
}

// AuditSubject implements operation.Described.
func (in *Unlock) AuditSubject() string { return "subject " + in.Subject }

// SettingOnNode selects a setting, optionally of one node.
type SettingOnNode struct {
	Name string `path:"name"`
	Node string `query:"node" help:"Name of the node."`
}

// AuditSubject implements operation.Described.
func (in *SettingOnNode) AuditSubject() string { return (*NameOnNode)(in).AuditSubject() }

// SetSetting changes a setting.
type SetSetting struct {
	Name    string        `path:"name"`
	TagNode string        `query:"node" help:"Name of the node whose setting is changed, as in the request body. Required with an If-Match header."`
	Body    SettingChange `body:""`
}

// AuditSubject implements operation.Described.
func (in *SetSetting) AuditSubject() string {
	return in.Name + " = " + config.ForAudit(in.Name, in.Body.Value) + labeled("on", in.Body.Node)
}

// PutGroup creates or replaces a redundancy group.
type PutGroup struct {
	Name string `path:"name"`
	Body Group  `body:""`
}

// AuditSubject implements operation.Described.
func (in *PutGroup) AuditSubject() string {
	return fmt.Sprintf("%s nodes %s, high availability %v", in.Name, strings.Join(in.Body.Nodes, ", "), in.Body.HA)
}

// SetSite sets a node's site.
type SetSite struct {
	Name string   `path:"name"`
	Body NodeSite `body:""`
}

// AuditSubject returns the node and its new site.
func (in *SetSite) AuditSubject() string {
	if in.Body.Site == nil {
		return in.Name
	}
	return strings.TrimSpace(in.Name + " " + *in.Body.Site)
}

// NodeSite is a node's site; empty for none.
type NodeSite struct {
	Site *string `json:"site"` // required
}

// SetMode selects the user assignment mode.
type SetMode struct {
	Mode string `path:"mode" arg:"" enum:"balanced,manual,active-standby" help:"Assignment mode: balanced, manual or active-standby. New users get the node with the fewest users (balanced), no node until you assign one (manual), or the first node of a redundancy group (active-standby)."`
}

// AuditSubject implements operation.Described.
func (in *SetMode) AuditSubject() string { return in.Mode }

// NewToken requests a join token.
type NewToken struct {
	For time.Duration `query:"for" default:"24h" max:"720h" help:"Lifetime, such as 10m."`
}

// AuditSubject implements operation.Described.
func (in *NewToken) AuditSubject() string { return "for " + in.For.String() }

// Override forces a node's startup gates open.
type Override struct {
	Node   string        `query:"node" help:"Name of the node."`
	For    time.Duration `query:"for" default:"15m" max:"24h" help:"Duration, such as 10m."`
	Reason string        `query:"reason" help:"Reason for forcing the services to start, for the audit log."`
}

// AuditSubject implements operation.Described.
func (in *Override) AuditSubject() string {
	return strings.TrimSpace(labeled("node", in.Node) + labeled("reason", in.Reason) + labeled("for", in.For.String()))
}

// CreateBackup streams a backup.
type CreateBackup struct {
	Body BackupRequest `body:""`
	To   Download
}

// Download receives the output of an operation that produces a file.
type Download interface {
	io.Writer
	// SetSize announces the size in bytes before the first Write.
	SetSize(size int64)
}

// Diagnose is the input of cluster.diagnose.
type Diagnose struct {
	Profile time.Duration // of the CPU profile; 0: none
	To      io.Writer     // receives the ZIP archive
}
