package interruption

import (
	"time"

	duties "muster/feature/identity/duties/state"
	"muster/feature/presence/choices"
	"muster/internal/jid"
	"muster/router"
)

// About is Of for an alert about one conversation. Quiet hours do not apply to a duty that the user holds, whether the
// conversation is one of its rooms or the duty itself.
func (f *Feature) About(u jid.JID, conversation string) (Pause, bool) {
	return decide(f.about(f.factsOf(u), u, conversation), time.Now())
}

func (f *Feature) about(of facts, u jid.JID, conversation string) facts {
	if _, quiet := of.alerts.Quiet.At(time.Now()); !quiet {
		return of
	}

	d, isDuty := duties.Get(f.router.State(), conversation)
	if room, err := jid.Parse(conversation); err == nil && f.router.Resolve(room).Class == router.ServiceJID {
		d, isDuty = duties.OfRoom(f.router.State(), room)
	}
	if isDuty && d.HeldBy(f.router.State(), u) {
		of.alerts.Quiet = choices.Alerts{}.Quiet
	}
	return of
}
