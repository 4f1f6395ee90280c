// Package logsapi declares the operations on the server log, with their inputs and results.
// Package feature/operations/logs implements them.
package logsapi

import (
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpSearch = operation.Declare[Query, Result]("log.search", operation.Administrator,
		"Search the recent server log of all nodes, newest first.", operation.Sensitive)
)

// Query selects log entries.
type Query struct {
	Search string `json:"search" label:"Search text" arg:"" optional:"" help:"Words that an entry must all contain, in any case."`
	Node   string `json:"node" label:"Node" help:"Search only this node."`
	Level  string `json:"level" label:"Level" enum:"debug,info,warn,error" help:"Minimum level (default: debug)."`
	Until  string `json:"until" label:"Until" help:"Omit entries after this time, such as 2027-01-04T09:15:00Z."`
	Limit  int    `json:"limit" label:"Maximum number of results" help:"Maximum number of entries, up to 1000 (default: 200)."`
}

// Result is the merged log.
type Result struct {
	operation.Remark
	Entries []Entry    `json:"entries"`
	Nodes   []Coverage `json:"nodes"`
	operation.Cutoff
}

// Coverage is the time of the oldest entry that a node retains.
type Coverage struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since,omitzero"`
}

// Entry is a line of a node's log.
type Entry struct {
	Time    time.Time `json:"time"`
	Node    string    `json:"node"`
	Level   string    `json:"level"`
	Event   string    `json:"event"`
	Details string    `json:"details"`
}
