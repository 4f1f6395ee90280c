package user

import (
	"math"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/jid"
)

// Data that is never rewritten, such as a compliance record, stores a tick beside each JID. The pair identifies a local or
// peer account in the history of names, whatever the nodes' clocks show.

// firstTick precedes every row of names.
const firstTick = 1

// Tenure is the range of ticks in which one account had a JID. Until is exclusive.
type Tenure struct{ From, Until uint64 }

// NoTenure contains no tick.
var NoTenure = Tenure{firstTick, firstTick}

// Contains reports whether a tick is in the range.
func (t Tenure) Contains(tick uint64) bool { return t.From <= tick && tick < t.Until }

// HolderTick returns a tick in the tenure of the account that a bare JID names now, or 0 below cluster version 7.
// Until another account can use the JID, that is its last holder, whose stanzas may still be in flight.
func HolderTick(r fsm.Reader, name string) uint64 {
	if Tick(r) == 0 {
		if !cluster.AtLeast(r, SinceAccountIDs) {
			return 0
		}
		return firstTick
	}
	last := lastTenure(r, name)
	if last.Tenure == nil {
		return firstTick
	}
	if j, _ := jid.Parse(name); last.Vacant || Vacating(r, name) || !Exists(r, name) && IsLocal(r, j) {
		return last.tick - 1
	}
	return last.tick
}

// Holder is an account that has or had a JID.
type Holder struct {
	Tenure
	Name string // its present JID or alias
}

// Holders returns the tenures of a JID since cluster version 7, latest first. The first one is open, and may have no account.
func Holders(r fsm.Reader, name string) []Holder {
	all := []Holder{{Tenure{firstTick, math.MaxInt64}, name}}
	for t := range tenuresOf(r, name) {
		all[len(all)-1].From = t.tick
		all = append(all, Holder{Tenure{firstTick, t.tick}, Follow(r, t.next(), t.tick)})
	}
	return all
}
