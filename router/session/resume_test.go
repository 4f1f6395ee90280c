package session

import (
	"context"
	"testing"

	"muster/internal/fault"
)

func TestCancelledResumptionDoesNotReportTheSessionAsGone(t *testing.T) {
	g := newRig(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 2 {
		if _, _, err := g.table.Resume(ctx, ResumeRequest{User: addr("ann"), ID: 7, Key: []byte("key")}); !fault.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want Unavailable", err)
		}
	}
}
