package walls

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/feature/contacts/blocking/state"
	"muster/internal/operation"
)

type keepKey struct{}

// KeepRenamed returns a context in which wall.set resolves a name to the group that had it when the wall was last set.
// A configuration file outlives a rename, and another group may have taken the name.
func KeepRenamed(ctx context.Context) context.Context { return context.WithValue(ctx, keepKey{}, true) }

// partyKey normalizes an entry of a side.
func partyKey(text string) string {
	kind, name, _ := strings.Cut(strings.ToLower(text), ":")
	return strings.TrimSpace(kind) + ":" + strings.TrimSpace(name)
}

// renamedParties returns the stored parties that KeepRenamed applies to, by partyKey. A previous name is free for
// another group once the side also lists the present one.
func (f *Feature) renamedParties(ctx context.Context, wall string, side int, wanted []string) map[string][]state.Party {
	if ctx.Value(keepKey{}) == nil {
		return nil
	}

	r := operation.Pending(ctx, f.r.State())
	stored := map[string][]state.Party{}
	for _, w := range state.AllWalls(r) {
		if w.Name != wall {
			continue
		}
		for _, p := range w.Sides[side] {
			key := partyKey(p.String())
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
