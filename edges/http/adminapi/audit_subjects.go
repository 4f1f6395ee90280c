package adminapi

import (
	"fmt"
	"strings"

	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/model/tracing"
	"muster/internal/operation"
)

// The audit subjects of the built-in operations. The console reads those of settings back as their history.

// AuditSubject implements operation.Described.
func (in *ByName) AuditSubject() string { return in.Name }

// AuditSubject implements operation.Described.
func (in *RemoveNode) AuditSubject() string {
	if in.AcceptFileLoss {
		return in.Name + " accept_file_loss"
	}
	return in.Name
}

// AuditSubject implements operation.Described.
func (in *ByNode) AuditSubject() string { return in.Node }

// AuditSubject implements operation.Described.
func (in *ByUser) AuditSubject() string { return in.User }

// AuditSubject implements operation.Described.
func (in *CheckLogin) AuditSubject() string { return in.User }

// AuditSubject implements operation.Described.
func (in *OnNode) AuditSubject() string { return strings.TrimSpace(labeled("node", in.Node)) }

// AuditSubject implements operation.Described.
func (in *NameOnNode) AuditSubject() string { return in.Name + labeled("node", in.Node) }

// AuditSubject implements operation.Described.
func (in *ChangeUser) AuditSubject() string { return in.User + " " + changes(&in.Body) }

// AuditSubject implements operation.Described.
func (in *EndSessions) AuditSubject() string { return "address " + in.Address }

// AuditSubject implements operation.Described.
func (in *Unlock) AuditSubject() string { return "subject " + in.Subject }

// AuditSubject implements operation.Described.
func (in *SettingOnNode) AuditSubject() string { return (*NameOnNode)(in).AuditSubject() }

// AuditSubject implements operation.Described.
func (in *SetSetting) AuditSubject() string {
	name := config.StoredName(in.Name) // a request can be rejected before it reaches the executor
	return name + " = " + config.ForAudit(name, in.Body.Value) + labeled("on", in.Body.Node)
}

// AuditSubject implements operation.Described.
func (in *PutGroup) AuditSubject() string {
	return fmt.Sprintf("%s nodes %s, high availability %v", in.Name, strings.Join(in.Body.Nodes, ", "), in.Body.HA)
}

// AuditSubject implements operation.Described.
func (in *SetMode) AuditSubject() string { return in.Mode }

// AuditSubject implements operation.Described.
func (in *NewToken) AuditSubject() string { return "for " + in.For.String() }

// AuditSubject implements operation.Described.
func (in *Override) AuditSubject() string {
	return strings.TrimSpace(labeled("node", in.Node) + labeled("reason", in.Reason) + labeled("for", in.For.String()))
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
		return v.User + v.ID
	}
	return ""
}

// Outcomes is the result of a batch.
type Outcomes []Outcome

// AuditOutcome implements operation.Batch. A batch is refused if all its items are.
func (all Outcomes) AuditOutcome() (detail string, err error) {
	refused := 0
	for _, o := range all {
		if o.Code != "" {
			refused++
		}
	}
	switch refused {
	case 0:
		return "", nil
	case len(all):
		return "", fault.New(operation.FaultCode(all[0].Code), "admin.batch", all[0].Subject, all[0].Text)
	}
	return fmt.Sprintf(" (%d refused)", refused), nil
}

// labeled returns " label value", or nothing for an empty value.
func labeled(label, value string) string {
	if value == "" {
		return ""
	}
	return " " + label + " " + value
}

// named is how many of a batch's subjects are named.
const named = 3

func several[T any](list []T, name func(T) string) string {
	var names []string
	for _, one := range list[:min(named, len(list))] {
		names = append(names, name(one))
	}
	text := strings.Join(names, ", ")
	if more := len(list) - named; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// changes names what is changed of a user, with the value where it is a right.
func changes(c *UserChange) string {
	var parts []string
	for _, right := range []struct {
		name string
		to   *bool
	}{{"IM", c.IM}, {"presence", c.Presence}, {"administrator", c.Admin}} {
		if right.to != nil {
			parts = append(parts, map[bool]string{true: "+", false: "-"}[*right.to]+right.name)
		}
	}
	if c.DisplayName != nil {
		parts = append(parts, "name "+*c.DisplayName)
	}
	if c.Email != nil {
		parts = append(parts, "e-mail "+*c.Email)
	}
	if c.Password != nil {
		parts = append(parts, "new password")
	}
	if c.Directory {
		parts = append(parts, "LDAP password")
	}
	return strings.Join(parts, ", ")
}

// AuditSubject returns the node and its new site.
func (in *SetSite) AuditSubject() string {
	if in.Body.Site == nil {
		return in.Name
	}
	return strings.TrimSpace(in.Name + " " + *in.Body.Site)
}
