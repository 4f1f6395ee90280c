package auth

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmHeld = health.DeclareAlarm(health.Condition{Name: "logins-held/ADDRESS", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title: "Logins from %s are locked out", Page: "logins",
		Effect: "Logins from the IP address are locked out after failed login attempts for many different users. Users who have logged in from there before are not affected.",
		Remedy: "Run `muster login unlock ADDRESS`. If many users share the IP address (NAT), add it to `c2s.unlimited_networks`."})
	alarmGuessed = health.DeclareAlarm(health.Condition{Name: "password-guessed", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title: "Password guessing detected", Page: "logins",
		Effect: "Many IP addresses are guessing the passwords of the named accounts. The owners can still log in.",
		Remedy: "Find the attacking IP addresses with `muster user show` and block them at the firewall."})
)

// maxAlarmed bounds the alarms that an attacker can cause; muster login list shows the others.
const maxAlarmed = 10

// Alarms implements health.Reporter: one for each IP address that is locked out as a whole, and one for the accounts
// that are guessed from everywhere.
func (s *Service) Alarms() (all []health.Alarm) {
	var guessed []string
	for _, l := range s.Locks() {
		switch {
		case l.Account == "" && len(all) < maxAlarmed:
			all = append(all, alarmHeld.Of(l.Address).AlarmSince(l.Last, textLoginsHeld.Text(l.Address, l.Failures, l.Address)))
		case l.Account != "" && l.Address == "":
			guessed = append(guessed, l.Account)
		}
	}
	if len(guessed) > 0 {
		all = append(all, alarmGuessed.Alarm(textPasswordGuessed.Text(health.List(guessed))))
	}
	return all
}
