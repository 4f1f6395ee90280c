package outbox

import (
	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/router"
	"muster/router/stanza"
)

// sendResult sends the stanzas of an entry that was applied below cluster version 8. They are in its result, which only
// the proposer gets. The handler chooses between result and outbox, so no stanza is in both.
func sendResult(c *router.Ctx, res fsm.Result, own *stanza.Packet) {
	outcome, err := state.DecodeOutcome(res.Value)
	if err != nil {
		return // the entry's own handler wrote it; the rosters are right in any case
	}

	for _, s := range outcome.Stanzas {
		p := own
		if s.Auto {
			p = plain(s)
		}
		c.RouteSubscription(p, res.Index, router.Transfer{}, func(*router.Ctx, error) {})
	}
}
