package main

import (
	"testing"

	"muster/cmd/internal/nodetest"
)

// TestReferences: every operation that the console or an import refers to exists, with the types that it expects.
func TestReferences(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		if err := newAccessRig(t).x.CheckReferences(); err != nil {
			t.Error(err)
		}
	})
}
