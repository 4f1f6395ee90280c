// Package reports saves and compares administrative reports, which are tabular snapshots of the system's state.
//
// Invariant: a role that may not view a type of report cannot view saved reports of that type either.
package reports

import (
	"muster/feature/records/reports/state"
	"muster/fsm"
	"muster/router"
)

// Feature has the operations.
type Feature struct {
	shelf *Shelf // of tables; nil: this node has none
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.Use(router.Part[*Shelf](reg.Env()))
	return nil
}
