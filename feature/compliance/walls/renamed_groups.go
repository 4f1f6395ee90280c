package walls

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/operation"
)

type keepKey struct{}

// KeepRenamed returns a context in which wall.set resolves a name to the group that has had it since the wall was last set.
// A configuration file outlives a rename, and another group may have taken the name.
func KeepRenamed(ctx context.Context) context.Context { return context.WithValue(ctx, keepKey{}, true) }

// CanonicalParty removes the differences in spelling that wall.set ignores in an entry of a side.
func CanonicalParty(text string) string {
	kind, name, _ := strings.Cut(text, ":")
	kind, name = strings.ToLower(strings.TrimSpace(kind)), strings.TrimSpace(name)
	if j, err := jid.Parse(name); kind == state.Domain && err == nil {
		name = j.String()
	} else if kind == state.LDAPGroup {
		name = strings.ToLower(name)
	}
	return kind + ":" + name
}

// partyKey also ignores the letter case of group:NAME, which matters only for wall groups. They are never renamed.
func partyKey(text string) string { return strings.ToLower(CanonicalParty(text)) }

// PresentNames returns a wanted side of a wall with the present names of the groups that KeepRenamed applies to.
func PresentNames(r fsm.Reader, wall string, side int, wanted []string) (all []string) {
	renamed := renamedParties(r, wall, side, wanted)
	for _, text := range wanted {
		if kept := renamed[partyKey(text)]; kept != nil {
			all = append(all, names(r, kept)...)
		} else {
			all = append(all, text)
		}
	}
	return all
}

func (f *Feature) keptParties(ctx context.Context, wall string, side int, wanted []string) map[string][]state.Party {
	if ctx.Value(keepKey{}) == nil {
		return nil
	}
	return renamedParties(operation.Pending(ctx, f.r.State()), wall, side, wanted)
}

// renamedParties returns the stored parties that KeepRenamed applies to, by partyKey. A previous name is free for
// another group once the side also lists the present one.
func renamedParties(r fsm.Reader, wall string, side int, wanted []string) map[string][]state.Party {
	parties := state.GetWall(r, wall).Sides[side]
	if slices.Equal(partyKeys(wanted), partyKeys(names(r, parties))) {
		return nil
	}

	stored := map[string][]state.Party{}
	for _, p := range parties {
		for _, name := range groups.NamesSince(r, p.ID, p.Name) {
			former := p
			former.Name = name
			key := partyKey(former.String())
			stored[key] = append(stored[key], p)
		}
	}

	added := map[string]bool{}
	for _, text := range wanted {
		added[partyKey(text)] = stored[partyKey(text)] == nil
	}

	maps.DeleteFunc(stored, func(key string, parties []state.Party) bool {
		return !slices.ContainsFunc(names(r, parties), func(now string) bool { return partyKey(now) != key && !added[partyKey(now)] })
	})
	return stored
}

func partyKeys(side []string) (keys []string) {
	for _, text := range side {
		keys = append(keys, partyKey(text))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
