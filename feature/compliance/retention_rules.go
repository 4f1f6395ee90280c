package compliance

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
)

const (
	day     = 24 * time.Hour
	maxDays = 100 * 366
	forever = "forever"
)

var (
	textRuleSet     = phrase.New("compliance.rule-set", "Retention period of %s: %s.")
	textRuleRemoved = phrase.New("compliance.rule-removed", "The retention rule of %s is removed.")
)

func (f *Feature) retain(ctx context.Context, in *complianceapi.NewRule) (*complianceapi.Done, error) {
	rule, err := f.ruleFor(in.Scope, strings.TrimSpace(in.Name))
	if err != nil {
		return nil, err
	}
	period := strings.ToLower(strings.TrimSpace(in.Period))
	if period == "default" {
		return &complianceapi.Done{Text: textRuleRemoved.Text(rule.Title)}, f.r.Propose(ctx, state.RemoveRuleEntry(rule.Scope, rule.Name))
	}
	if rule.Period, err = parsePeriod(period); err != nil {
		return nil, err
	}
	return &complianceapi.Done{Text: textRuleSet.Text(rule.Title, formatPeriod(rule.Period))}, f.r.Propose(ctx, state.RuleEntry(rule))
}

// ruleFor finds a domain, or a group by name or ID. The rule of a deleted group can still be changed.
func (f *Feature) ruleFor(scope, name string) (state.Rule, error) {
	if scope == state.Domain {
		j, err := jid.Parse(name)
		if err != nil || !j.IsDomain() {
			return state.Rule{}, invalid("name", strconv.Quote(name)+" is not a domain")
		}
		return state.Rule{Scope: scope, Name: j.Domain, Title: j.Domain}, nil
	}
	var found []state.Rule
	named := groups.Named(f.r.State(), name)
	if others := slices.DeleteFunc(slices.Clone(named), groups.Group.IsWallGroup); len(others) > 0 { // a wall group of the same name needs its ID
		named = others
	}
	for _, g := range named {
		found = append(found, state.Rule{Scope: scope, Name: g.ID, Title: g.Name})
	}
	for _, r := range state.Rules(f.r.State()) {
		if len(found) == 0 && r.Scope == scope && (r.Name == name || strings.EqualFold(r.Title, name)) {
			found = append(found, r)
		}
	}
	switch len(found) {
	case 0:
		return state.Rule{}, fault.New(fault.NotFound, "compliance.retain", name, "there is no group "+name+"; list the groups with muster usergroup list")
	case 1:
		return found[0], nil
	}
	return state.Rule{}, fault.New(fault.Conflict, "compliance.retain", name, "several groups have this name; give an ID instead, such as "+found[0].Name)
}

// parsePeriod reads the units of settings.
func parsePeriod(text string) (time.Duration, error) {
	if text == forever {
		return 0, nil
	}
	period, err := time.ParseDuration(config.Normalize(state.Retention.Name(), text))
	if err != nil || period < day || period > maxDays*day {
		return 0, invalid("period", "must be from 1 day to 100 years, such as 90d, 2w, 6mo or 7y (6m means minutes), forever or default")
	}
	return period, nil
}

func formatPeriod(d time.Duration) string {
	switch {
	case d == 0:
		return forever
	case d%day == 0:
		return strconv.FormatInt(int64(d/day), 10) + "d"
	}
	return d.String()
}

func (f *Feature) listRules(context.Context, *complianceapi.None) (*complianceapi.RuleList, error) {
	out := &complianceapi.RuleList{Default: formatPeriod(f.r.Live().Duration(state.Retention)), Rules: []complianceapi.RuleLine{}}
	for _, r := range state.Rules(f.r.State()) {
		out.Rules = append(out.Rules, complianceapi.RuleLine{Scope: r.Scope, Name: r.Title, Period: formatPeriod(r.Period)})
	}
	return out, nil
}
