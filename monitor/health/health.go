// Package health declares the conditions under which components fail, and derives the alarms and the health check from them.
//
// Callers: features, edges and the node declare each Condition once, watch it as a Reporter or test it as a Checker. The
// node holds the cluster's Alarms; the operation system.check calls Run and NewReport. Invariants: a check changes nothing;
// a report is never OK while an alarm is active or a check has no result; every node's alarms reach every node.
package health

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/internal/operation"
)

// Status is the outcome of a check, or the severity of an alarm.
type Status string

// The statuses, from best to worst.
const (
	OK       Status = "ok"
	Skipped  Status = "skipped"  // the check does not apply, or the caller's role may not run it
	Attested Status = "attested" // the check cannot tell, and an administrator has stated that the condition holds
	Warning  Status = "warning"
	Unknown  Status = "unknown" // the check timed out or could not run
	Critical Status = "critical"
)

func (s Status) rank() int {
	return slices.Index([]Status{OK, Skipped, Attested, Warning, Unknown, Critical}, s)
}

// Bad reports whether the status needs an administrator's attention.
func (s Status) Bad() bool { return s.rank() >= Warning.rank() }

// The groups under which results are listed.
const (
	Nodes        = "nodes"
	Services     = "services"
	Data         = "data"
	Certificates = "certificates"
	Network      = "network"
	Users        = "users"
	Peers        = "peers"
	Integrations = "integrations"
	AlarmGroup   = "alarms"
)

// Result is one finding of a health check.
type Result struct {
	Name    string   `json:"name"`              // name of the condition
	Subject string   `json:"subject,omitempty"` // the object that was checked, such as a node, domain or alarm
	Group   string   `json:"group"`
	Status  Status   `json:"status"`
	Title   string   `json:"title"`
	Problem string   `json:"problem,omitempty"` // consequence of the failure
	Cause   string   `json:"cause,omitempty"`
	Fix     string   `json:"fix,omitempty"`
	Page    string   `json:"page,omitempty"`   // admin console page where the problem can be fixed, relative to /console/
	Alarms  []string `json:"alarms,omitempty"` // names of the active alarms that this result explains
	On      []string `json:"on,omitempty"`     // names of the affected nodes, unless the whole cluster is affected
	Action  *Action  `json:"action,omitempty"`
	Notice  bool     `json:"notice,omitempty"` // the check passed, but its title is shown like a finding

	explains []string
}

// UnnamedNodes returns the affected nodes, unless the title names them.
func (r Result) UnnamedNodes() []string {
	if !slices.ContainsFunc(r.On, func(node string) bool { return !strings.Contains(r.Title, node) }) {
		return nil
	}
	return r.On
}

// AsNotice returns r, marked to be shown although it passed.
func (r Result) AsNotice() Result {
	r.Notice = true
	return r
}

// Because returns r with the given cause. It changes nothing if r reports no problem or the cause is empty.
func (r Result) Because(cause string) Result {
	if r.Status.Bad() {
		r.Cause = cmp.Or(cause, r.Cause)
	}
	return r
}

// Explaining marks a failed result as the explanation for the given alarms, so that the report does not list them
// separately. An alarm is identified by its Condition.ID, or by ID@NODE.
func (r Result) Explaining(alarms ...string) Result {
	if r.Status.Bad() {
		r.explains = slices.Concat(r.explains, alarms)
	}
	return r
}

// maxListed is the maximum number of names that List includes in a message.
const maxListed = 10

// ListUsers is List for user names. It returns "" if the caller's role may not list users.
func ListUsers(ctx context.Context, names []string) string {
	if !operation.CallerOf(ctx).May(operation.HelpDesk) {
		return ""
	}
	return List(names)
}

// List joins up to maxListed names with commas, and adds an ellipsis if there are more.
func List(names []string) string {
	if len(names) > maxListed {
		names = append(names[:maxListed:maxListed], "…")
	}
	return strings.Join(names, ", ")
}
