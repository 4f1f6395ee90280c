// Package checklistapi declares the operations on the installation checklist, with their inputs and results.
// Package feature/operations/checklist implements them. It is not in internal/admin, because its result has types of package health.
package checklistapi

import (
	"muster/internal/operation"
	"muster/monitor/health"
)

// The operations.
var (
	OpList = operation.Declare[struct{}, List]("checklist.list", operation.Reader,
		"Show which steps of the installation are done, open or dismissed.")
	OpDismiss = operation.Declare[Choice, Done]("checklist.dismiss", operation.Administrator,
		"Dismiss an item of the installation checklist that does not apply to this cluster.", operation.Changes)
	OpRestore = operation.Declare[Choice, Done]("checklist.restore", operation.Administrator,
		"Return a dismissed item to the installation checklist.", operation.Changes)
)

// List is the result of checklist.list.
type List struct {
	Finished bool          `json:"finished"` // every item is done or dismissed
	Items    []health.Item `json:"items"`
}

// Choice names an item.
type Choice struct {
	Item string `json:"item" label:"Checklist item" arg:"" enum:"voters,uploads,certificates,alarms,compliance,retention,backups,employees,accounts,contacts,login" help:"Name of the checklist item."`
}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}
