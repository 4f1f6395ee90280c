// Package reportsapi declares the operations on system reports, with their inputs and results.
// Package feature/operations/reports implements them.
package reportsapi

import (
	"muster/internal/format/report"
	"muster/internal/operation"
)

// The operations.
var (
	OpMake = operation.Declare[Wanted, report.Report]("report.make", operation.Reader,
		"Generate a report on the current state.")
	OpGet = operation.Declare[Named, report.Report]("report.get", operation.Reader,
		"Show a saved report.")
	OpCompare = operation.Declare[Pair, Differences]("report.compare", operation.Reader,
		"Compare a saved report with another one or with the current state.")
	OpDelete = operation.Declare[Named, Named]("report.delete", operation.Administrator,
		"Delete a saved report.", operation.Changes,
		operation.Destroys("This permanently deletes the saved report."))
)

// Wanted says which report.
type Wanted struct {
	Kind string `json:"kind" label:"Report" arg:"" enum:"overview,nodes,tables,settings,usage,limits,users,sessions,files" help:"Report type."`
	Keep bool   `json:"keep" label:"Save the report" help:"Save the report in the cluster for later viewing and comparison."`
}

// Audited implements operation.Auditable.
func (w *Wanted) Audited() bool { return w.Keep }

// Named names a stored report.
type Named struct {
	ID string `json:"id" label:"ID" arg:"" help:"Name of the report, as shown by muster report saved."`
}

// Pair names two reports.
type Pair struct {
	Before string `json:"before" label:"Earlier report" arg:"" help:"Name of a stored report."`
	After  string `json:"after" label:"Later report" arg:"" optional:"" help:"Name of a second saved report of the same type (default: the current state)."`
}

// Differences are what changed between two reports.
type Differences struct {
	Kind    string              `json:"kind"`
	Before  string              `json:"before"`
	After   string              `json:"after"`
	Changes []report.Difference `json:"changes"`
}
