package checklist

import (
	"context"
	"strings"

	"muster/fsm/config"
	"muster/internal/phrase"
)

var (
	titleEmployees = phrase.New("checklist.employees", "Choose what employees see of each other, and how they are notified")
	textUndecided  = phrase.New("checklist.employees.undecided", "These settings are off until you decide, because each discloses something: %s. Read their descriptions, and set each to true or false, or dismiss this item to leave them off.")
)

// EmployeeChoices are a site's policy. Each setting's description says who learns what. Needs is a setting that must have a value.
var EmployeeChoices = []struct{ Setting, Needs string }{
	{"presence.auto_approve", ""},
	{"presence.end_times", ""},
	{"presence.meeting_alone", ""},
	{"push.web", ""},
	{"chat.email", "notify.mail_server"},
}

func (f facts) employees(context.Context) (string, error) {
	var undecided []string
	for _, choice := range EmployeeChoices {
		needed, _, _ := config.Effective(f.state, choice.Needs, 0)
		possible := choice.Needs == "" || needed != ""
		if possible && f.undecided(choice.Setting) {
			undecided = append(undecided, choice.Setting)
		}
	}

	if len(undecided) == 0 {
		return "", nil
	}
	return textUndecided.Text(strings.Join(undecided, ", ")), nil
}
