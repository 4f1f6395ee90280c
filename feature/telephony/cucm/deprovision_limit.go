package cucm

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/model/usersync"
)

var setLossWindow = config.Duration("cucm.deletion_window", 24*time.Hour, 0, 30*24*time.Hour, config.Cluster,
	"Time window for detecting bulk deprovisioning. If more than 20 % of a CUCM cluster's users are deprovisioned within the window, disabling their accounts requires muster cucm confirm. 0: count each poll separately.")

// skip reports the users that CUCM refused to return, and keeps them from being disabled for their absence.
func (pl *plan) skip(r fsm.Reader, source string, skipped map[string]string) {
	if len(skipped) == 0 {
		return
	}
	pl.losses = slices.DeleteFunc(pl.losses, func(l step) bool { return l.said.Source == source && skipped[l.said.UUID] != "" })
	names := map[string]string{}
	state.Each(r, func(_ string, p state.Person) {
		if p.Source == source && skipped[p.UUID] != "" {
			names[p.UUID] = p.UserID
		}
	})
	for _, id := range slices.Sorted(maps.Keys(skipped)) {
		pl.refused = append(pl.refused, refusal{state.Refusal{UserID: cmp.Or(names[id], id), Why: skipped[id]}, source})
	}
}

// lost returns the users of a CUCM cluster who are to be disabled, and whether an administrator must confirm that: a
// reinstalled CUCM or a faulty bulk job must not log everybody out. Unconfirmed losses since a time count too.
func (pl *plan) lost(r fsm.Reader, source string, since time.Time) (losses []step, tooMany bool) {
	for _, l := range pl.losses {
		if l.said.Source == source {
			losses = append(losses, l)
		}
	}
	if len(losses) == 0 {
		return nil, false
	}
	was, _ := state.GetStatus(r, source)
	return losses, usersync.Losses{Users: pl.users[source], Now: len(losses), Recent: state.RecentlyGone(r, source, since), Held: was.Losses}.NeedConfirmation()
}
