package compliance

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/fsm/audit"
	"muster/internal/operation"
)

const auditPage = 100

// AuditQuery is the input of compliance.audit.
type AuditQuery struct {
	Before int `json:"before" label:"Continue before" help:"Paging token for more results: the field next of the previous result."`
}

// AuditList is the compliance entries of the audit log, newest first.
type AuditList struct {
	Entries []AuditLine `json:"entries"`
	Next    uint64      `json:"next,omitempty"`
	operation.Overflow
}

// AuditLine is one of them.
type AuditLine struct {
	Time      time.Time `json:"time"`
	By        string    `json:"by"`
	Operation string    `json:"operation"`
	Subject   string    `json:"subject"`
	Error     string    `json:"error"`
}

// listAudit shows compliance officers, who cannot read the whole audit log, what was done with the record.
func (f *Feature) listAudit(_ context.Context, in *AuditQuery) (*AuditList, error) {
	out, last := &AuditList{Entries: []AuditLine{}}, uint64(0)
	audit.ScanBack(f.r.State(), uint64(max(in.Before, 0)), func(n audit.Event) bool {
		if !concernsOfficers(&n) {
			return true
		}
		if out.More = len(out.Entries) == auditPage; out.More {
			out.Next = last
			return false
		}
		out.Entries, last = append(out.Entries, AuditLine{n.Time, n.Actor, n.Operation, n.Subject, n.Text}), n.Number
		return true
	})
	return out, nil
}

// concernsOfficers reports whether an entry is about the record, its storage, ethical walls or the compliance server.
func concernsOfficers(n *audit.Event) bool {
	switch group, _, _ := strings.Cut(n.Operation, "."); group {
	case "compliance", "journal", "retention", "wall":
		return true
	case "settings":
		group, _, _ = strings.Cut(n.Subject, ".")
		return group == "compliance" || group == "journal" || group == "retention" || group == "policy" || group == "postgresql"
	}
	return slices.Contains([]string{"postgresql.accept-loss", "node.remove", "peer.remove"}, n.Operation) // these can lose records or attachments
}
