package directory

import (
	"context"
	"time"

	"muster/feature/identity/directory/state"
	"muster/internal/model/usersync"
)

// holdsLosses reports whether suspending the missing ones of the active users requires confirmation.
func (f *Feature) holdsLosses(missing, active int) bool {
	l := usersync.Losses{Users: active, Now: missing}
	if !f.syncsUsers() { // polling alone judges each poll separately
		return missing > usersync.FewLosses && l.NeedConfirmation()
	}
	l.Recent, l.Held = state.Losses(f.router.State(), time.Now().Add(-f.router.Live().Duration(setLossWindow)))
	return l.NeedConfirmation()
}

// countLosses updates the guard's replicated counts, so that they survive a failover. It precedes the suspensions: a
// failure in between counts too many, never too few.
func (f *Feature) countLosses(ctx context.Context, suspended, held int, confirmed bool) error {
	if _, was := state.Losses(f.router.State(), time.Now()); suspended == 0 && held == was {
		return nil
	}
	return f.router.Propose(ctx, state.LossesEntry(suspended, held, confirmed))
}
