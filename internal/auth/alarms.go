package auth

import (
	"fmt"
	"strings"

	"muster/monitor"
)

// Names of the alarms about lock-out. They hold no account's address: an @ in a name stands for a node.
const (
	AlarmHeld    = "logins-held/"     // followed by the client address that is held back as a whole
	AlarmGuessed = "password-guessed" // the reason names the accounts
)

// maxAlarmed bounds what alarms name; muster login list shows the others.
const maxAlarmed = 10

// lockAlarms raises an alarm for each address that is held back as a whole, and one for the accounts that are guessed from everywhere.
func (s *Service) lockAlarms() {
	if s.o.Alarms == nil {
		return
	}
	want := map[string]monitor.Alarm{}
	var guessed []string
	for _, l := range s.Locks() {
		switch {
		case l.Account == "" && len(want) < maxAlarmed:
			want[AlarmHeld+l.Address] = monitor.Alarm{Severity: monitor.Warning, Since: l.Last, Reason: fmt.Sprintf(
				"logins from %s are held back: %d different people failed to log in there. Who has logged in from there before still gets in. "+
					"muster login unlock %s lifts it; if the address is a whole office's, add it to c2s.unlimited_networks", l.Address, l.Failures, l.Address)}
		case l.Account != "" && l.Address == "" && len(guessed) < maxAlarmed:
			guessed = append(guessed, l.Account)
		}
	}
	if len(guessed) > 0 {
		want[AlarmGuessed] = monitor.Alarm{Severity: monitor.Warning, Reason: "somebody guesses the password of " + strings.Join(guessed, ", ") +
			" from many addresses. The owners get in; muster user show says from where it is tried"}
	}
	s.alarmed.Lock()
	defer s.alarmed.Unlock()
	for name := range s.alarms { // order: each is cleared by itself
		if _, still := want[name]; !still {
			s.o.Alarms.Clear(name)
			delete(s.alarms, name)
		}
	}
	for name, a := range want { // order: each is raised by itself
		a.Name = name
		s.o.Alarms.Raise(a)
		s.alarms[name] = true
	}
}
