package bulkimport

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/operation"
)

// Rosters creates contacts from pairs of users or from a Cisco IM and Presence contact list.
var Rosters = &Kind{columns: sheet.RosterColumns, wide: sheet.CiscoOrder, batch: adminapi.MaxBatch,
	send: endpoint[adminapi.Pair]{adminapi.OpRosterImport, adminapi.OpRosterImportCheck}.send,
	parser: func(o *Options) parser {
		rosters := sheet.Rosters{Complete: o.complete}
		return func(v map[string]string) (any, bool, error) {
			item, merged, err := rosters.Add(v)
			return (*adminapi.Pair)(item), merged, err
		}
	},
}

// WriteRosters imports or checks one batch, and returns each item's error; Conflict if it exists.
func (t Target) WriteRosters(ctx context.Context, items []*sheet.RosterItem, dryRun bool) ([]error, error) {
	values := make([]any, len(items))
	for i, item := range items {
		values[i] = (*adminapi.Pair)(item)
	}
	outcomes, err := Rosters.sendRetrying(ctx, &Options{Target: t}, values, dryRun)
	results := make([]error, len(outcomes))
	for i, o := range outcomes {
		if o.Code != "" {
			results[i] = fault.New(operation.FaultCode(o.Code), "roster.import", o.Subject, o.Text)
		}
	}
	return results, err
}
