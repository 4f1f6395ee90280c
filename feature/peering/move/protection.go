package move

import (
	"time"

	"muster/feature/peering/move/state"
	compliance "muster/feature/records/state"
	"muster/internal/fault"
	"muster/internal/jid"
)

// checkProtection refuses the move of a user who is under a legal hold or behind an ethical wall, unless it is forced.
// Faults: NotAllowed, and Unavailable while the holds are not known.
func (f *Feature) checkProtection(name, peerName string, force bool) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "user.move", name, text) }
	guard, walls := compliance.NewGuard(f.r.State(), f.r.Messages(), time.Now()), f.r.Walls()

	switch kept := guard.Keeps(compliance.Item{Kind: compliance.Account, Parties: []string{name}}, compliance.Removal); {
	case kept == compliance.Adopting:
		return refuse(fault.Unavailable, string(kept)+" (muster status postgresql)")
	case force:
		return nil
	case kept == compliance.OnHold:
		return refuse(fault.NotAllowed, name+" is under a legal hold, which does not apply on "+peerName+"; place the hold there, then use --force")
	case walls != nil && walls.Covers(jid.MustParse(name)):
		return refuse(fault.NotAllowed, name+" is behind an ethical wall, which must also apply on "+peerName+"; check muster wall list there, then use --force")
	}
	return nil
}

// recheckProtection finds a hold or a wall that has begun to cover the user since the move was started.
func (f *Feature) recheckProtection(m *state.Move) error {
	if !m.Recheck {
		return nil
	}
	return f.checkProtection(m.User, m.PeerName, false)
}
