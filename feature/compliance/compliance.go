// Package compliance records every message, applies retention and legal holds to the records, and lets compliance
// officers search and export them. The package comment of feature/compliance/state has the contract of the record.
package compliance

import (
	"muster/feature/compliance/state"
	"muster/fsm"
	"muster/router"
)

// Feature is the compliance record.
type Feature struct {
	r        *router.Router
	external func() state.Store
}

// New returns the feature.
func New() *Feature { return &Feature{external: func() state.Store { return nil }} }

// UseStore plugs in an external store. store is called for each search, and returns nil while none is configured.
func (f *Feature) UseStore(store func() state.Store) *Feature {
	f.external = store
	return f
}

// Name implements router.Feature.
func (*Feature) Name() string { return "compliance" }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// MessageState implements router.Keeping.
func (*Feature) MessageState() fsm.Module { return state.MessageModule() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	return nil
}
