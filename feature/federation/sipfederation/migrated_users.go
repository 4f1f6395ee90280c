package sipfederation

import (
	"context"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/feature/federation/sipfederation/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
)

// arrivalBatch is how long new accounts are collected, so that a bulk import costs few scans of the rosters.
const arrivalBatch = 500 * time.Millisecond

// adoptArrivals keeps contacts working when users move here from the SIP server. Between local users the subject's
// roster decides who sees its presence, so a new account gets the other half of its colleagues' subscriptions.
func (f *Feature) adoptArrivals(ctx context.Context) (more bool, err error) {
	if len(f.arriving()) == 0 || pause.For(ctx, arrivalBatch) != nil {
		return false, nil
	}
	users := f.arriving()
	holders := roster.Holders(f.r.State(), users)
	for u := range users { // order: independent
		if err := f.r.Propose(ctx, state.AdoptEntry(u, holders[u])); err != nil {
			return false, fault.Wrap(err, fault.CodeOf(err), "sipfederation.adopt", u.String())
		}
	}
	return true, nil
}

func (f *Feature) arriving() map[jid.JID]bool {
	users := map[jid.JID]bool{}
	for name := range user.ArrivalTable.Keys(f.r.State()) {
		users[jid.MustParse(name)] = true
	}
	return users
}
