package compliance

import (
	"context"
	"slices"
	"strings"

	"muster/fsm/audit"
	"muster/internal/admin/complianceapi"
	"muster/internal/operation"
)

const auditPage = 100

// listAudit shows compliance officers, who cannot read the whole audit log, what was done with the record.
func (f *Feature) listAudit(_ context.Context, in *complianceapi.AuditQuery) (*complianceapi.AuditList, error) {
	out, last := &complianceapi.AuditList{Entries: []complianceapi.AuditLine{}}, uint64(0)
	filter := audit.Filter{Operation: mayConcernOfficers, Search: in.Search}
	audit.Search(f.r.State(), uint64(max(in.Before, 0)), filter, func(n audit.Event) bool {
		if !concernsOfficers(&n) || !operation.Matches(in.Search, n.Actor, n.Operation, n.Subject, n.Text) {
			return true
		}
		if out.More = len(out.Entries) == auditPage; out.More {
			out.Next = last
			return false
		}
		out.Entries, last = append(out.Entries, complianceapi.AuditLine{Time: n.Time, By: n.Actor, Operation: n.Operation, Subject: n.Subject, Error: n.Text}), n.Number
		return true
	})
	return out, nil
}

// mayConcernOfficers reports whether concernsOfficers can hold for an entry of an operation.
func mayConcernOfficers(operation string) bool {
	return strings.HasPrefix(operation, "settings.") || concernsOfficers(&audit.Event{Operation: operation})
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
