package sipfederation

import (
	"context"
	"time"

	roster "muster/feature/roster/state"
	"muster/feature/sipfederation/state"
	"muster/fsm/user"
	"muster/internal/jid"
)

// arrivalBatch is how long new accounts are collected, so that a bulk import costs few scans of the rosters.
const arrivalBatch = 500 * time.Millisecond

func (f *Feature) wakeArrivals() {
	select {
	case f.arrivals <- struct{}{}:
	default:
	}
}

// adoptArrivals keeps contacts working when users move here from the SIP server. Between local users the subject's
// roster decides who sees its presence, so a new account gets the other half of its colleagues' subscriptions.
func (f *Feature) adoptArrivals(ctx context.Context) {
	for {
		if len(f.arriving()) == 0 {
			select {
			case <-f.arrivals:
				continue
			case <-ctx.Done():
				return
			}
		}
		select {
		case <-time.After(arrivalBatch):
		case <-ctx.Done():
			return
		}
		users := f.arriving()
		holders := roster.Holders(f.r.State(), users)
		for u := range users { // order: independent
			if err := f.r.Propose(ctx, state.AdoptEntry(u, holders[u])); err != nil {
				f.r.Logger().Warn("sipfederation_adoption_failed", "user", u, "error", err)
				return // the job is started again
			}
		}
	}
}

func (f *Feature) arriving() map[jid.JID]bool {
	users := map[jid.JID]bool{}
	f.r.State().Scan(user.ArrivalTable, nil, nil, func(k, _ []byte) bool {
		users[jid.MustParse(string(k))] = true
		return true
	})
	return users
}
