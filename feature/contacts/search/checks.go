package search

import (
	"context"

	"muster/feature/contacts/visible"
	"muster/monitor/health"
)

var ruleUndecided = health.Declare(health.Condition{Name: "groups-undecided", Group: health.Users, Severity: health.Warning, Page: "settings",
	Title:  "The upgrade has left the LDAP contact groups hidden",
	Effect: "Groups that users cannot find, follow or mention: %d.",
	Cause:  "All users can list the members of a visible group, so an upgrade makes none visible.",
	Remedy: "Set search.groups to @contacts to show them all, to the names of some, or to an empty value to show none."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: ruleUndecided.Name, Run: func(context.Context) ([]health.Result, error) {
		hidden := visible.HiddenByUpgrade(f.r.State())
		if hidden == 0 {
			return nil, nil
		}
		return []health.Result{ruleUndecided.Result(false, hidden)}, nil
	}}}
}
