// Package jabber registers the replicated state of its service. cmd/internal/modules lists it.
package jabber

import (
	"muster/feature/jabber/state"
	"muster/fsm"
	"muster/router"
)

// Feature implements router.Feature.
type Feature struct{}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Name implements router.Feature.
func (*Feature) Name() string { return "jabber" }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (*Feature) Setup(*router.Registry) error { return nil }
