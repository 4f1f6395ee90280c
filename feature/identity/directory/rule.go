package directory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/feature/identity/groups/state"
	"muster/fsm/config"
	"muster/internal/admin/directoryapi"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/model/person"
	"muster/internal/phrase"
)

var (
	textRulePreview  = phrase.New("directory.rule-preview", "Contact groups: %d. Rooms: %d. Nothing was changed.")
	textRuleSaved    = phrase.New("directory.rule-saved", "Contact groups: %d. Rooms: %d. The rule is saved, and the groups are being synchronized.")
	textRuleUnused   = phrase.New("directory.rule-unused", "no user group matches %s; check the names, ldap.groups_base and the search account's read access")
	textRuleMisses   = phrase.New("directory.rule-misses", "%s No group matches: %s. Check the spelling, and write * for a comma in a name.")
	textRuleNoServer = phrase.New("directory.rule-no-server", "LDAP is not configured; run muster ldap connect first")
)

// What the rule does for a group.
const (
	ruleYes      = "yes"
	ruleNo       = "no"
	ruleTooLarge = directoryapi.TooLarge
	ruleRemoved  = "removed" // from rosters
	ruleClosed   = "closed"  // its room
)

const contactGroups = "ldap.groups"

// rule previews and saves which groups appear in rosters, and which have a MUC room.
func (f *Feature) rule(ctx context.Context, in *directoryapi.Rule) (*directoryapi.RuleEffects, error) {
	if f.explorer == nil || f.setting("ldap.servers") == "" {
		return nil, fault.New(fault.NotAcceptable, "directory.rule", "", textRuleNoServer.Text())
	}

	in = &directoryapi.Rule{Contacts: foldNoGroups(in.Contacts), Rooms: foldNoGroups(in.Rooms), Preview: in.Preview}
	settings := map[string]string{
		contactGroups:            ruleValue(in.Contacts, f.setting(contactGroups), f.contactFilter),
		config.RoomGroups.Name(): ruleValue(in.Rooms, f.setting(config.RoomGroups.Name()), strings.TrimSpace),
	}
	for name, value := range settings { // order: any error will do
		if err := config.ValidateSetting(name, value); err != nil {
			return nil, err
		}
	}

	reported, err := f.explorer.TryGroups(draft.With(ctx, draft.Values{Settings: settings}), config.Domains(f.router.State()))
	if err != nil {
		return nil, err
	}
	out := &directoryapi.RuleEffects{Groups: f.ruleEffects(reported, config.SplitItems(settings[config.RoomGroups.Name()]))}

	var selected, contacts, rooms int
	for _, g := range out.Groups {
		if g.Contacts == ruleYes || g.Contacts == ruleTooLarge {
			selected++
		}
		if g.Contacts == ruleYes {
			contacts++
		}
		if g.Room == ruleYes {
			rooms++
		}
	}

	switch {
	case selected == 0 && selects(in.Contacts):
		return nil, fault.New(fault.NotFound, "directory.rule", in.Contacts, textRuleUnused.Text(in.Contacts))
	case rooms == 0 && selects(in.Rooms):
		return nil, fault.New(fault.NotFound, "directory.rule", in.Rooms, textRuleUnused.Text(in.Rooms))
	case in.Preview || in.Contacts+in.Rooms == "":
		out.Text = withMisses(textRulePreview.Text(contacts, rooms), in, out.Groups)
		return out, nil
	}

	out.Text = withMisses(textRuleSaved.Text(contacts, rooms), in, out.Groups)
	return out, f.save(ctx, settings, "")
}

func foldNoGroups(given string) string {
	if strings.EqualFold(strings.TrimSpace(given), directoryapi.NoGroups) {
		return directoryapi.NoGroups
	}
	return given
}

// withMisses adds the names in a rule that match no group to the rule's summary.
func withMisses(summary string, in *directoryapi.Rule, effects []directoryapi.RuleEffect) string {
	var misses []string
	for _, given := range []string{in.Contacts, in.Rooms} {
		if !selects(given) || strings.HasPrefix(given, "(") {
			continue
		}
		for _, name := range config.SplitItems(given) {
			matches := func(g directoryapi.RuleEffect) bool { return state.MatchesName([]string{name}, g.Group) }
			if !slices.ContainsFunc(effects, matches) && !slices.Contains(misses, name) {
				misses = append(misses, name)
			}
		}
	}

	if len(misses) == 0 {
		return summary
	}
	return textRuleMisses.Text(summary, strings.Join(misses, ", "))
}

func selects(given string) bool { return given != "" && given != directoryapi.NoGroups }

// ruleValue returns the value of a setting after one part of a rule.
func ruleValue(given, stored string, convert func(string) string) string {
	switch given {
	case "":
		return stored
	case directoryapi.NoGroups:
		return ""
	}
	return convert(given)
}

func (f *Feature) contactFilter(given string) string {
	if strings.HasPrefix(given, "(") {
		return given
	}
	return f.explorer.GroupFilter(given)
}

// ruleEffects lists the groups that have or lose a contact group or a room, by name.
func (f *Feature) ruleEffects(reported []person.Group, roomNames []string) []directoryapi.RuleEffect {
	byID := map[string]directoryapi.RuleEffect{}
	formerNames := config.SplitItems(f.setting(config.RoomGroups.Name()))
	for _, g := range state.All(f.router.State()) {
		if g.Gone || g.IsWallGroup() {
			continue
		}

		effect := directoryapi.RuleEffect{Group: g.Name, Members: g.Members, Contacts: ruleNo, Room: ruleNo}
		if g.Rostered && g.Source() == state.LDAP {
			effect.Contacts = ruleRemoved
		}
		if state.MatchesName(formerNames, g.Name) {
			effect.Room = ruleClosed
		}
		if g.Source() != state.LDAP && state.MatchesName(roomNames, g.Name) {
			effect.Room = ruleYes
		}
		byID[g.ID] = effect
	}

	for _, g := range reported {
		members, direct := countMembers(g)
		effect := directoryapi.RuleEffect{Group: g.Name, Members: members, Contacts: cmp.Or(byID[g.ID].Contacts, ruleNo), Room: cmp.Or(byID[g.ID].Room, ruleNo)}
		if g.Rostered && members > state.MaxRosterMembers && (direct == 0 || direct > state.MaxRosterMembers) {
			effect.Contacts = ruleTooLarge
		} else if g.Rostered {
			effect.Contacts = ruleYes
		}
		if state.MatchesName(roomNames, g.Name) {
			effect.Room = ruleYes
		}
		byID[g.ID] = effect
	}

	all := []directoryapi.RuleEffect{}
	for _, effect := range byID { // order: sorted below
		if effect.Contacts != ruleNo || effect.Room != ruleNo {
			all = append(all, effect)
		}
	}
	slices.SortFunc(all, func(a, b directoryapi.RuleEffect) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.Group), strings.ToLower(b.Group)), cmp.Compare(a.Members, b.Members))
	})
	return all
}

// countMembers counts each user once, although LDAP reports a JID for each IM domain.
func countMembers(g person.Group) (all, direct int) {
	seen := map[string]bool{}
	for _, m := range g.Members {
		if !seen[m.JID.Local] && len(m.Path) == 0 && !m.Primary {
			direct++
		}
		seen[m.JID.Local] = true
	}
	return len(seen), direct
}
