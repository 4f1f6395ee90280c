package audit

import (
	"context"
	"slices"

	"muster/feature/records/ownerless"
	"muster/fsm/audit"
)

// Ownerless implements ownerless.Source. It finds the entries with personal values of erased accounts.
func (f *Feature) Ownerless(earlier bool) (ownerless.Content, error) {
	var numbers []uint64
	finds := ownerless.Accounts(f.router.State(), earlier)
	findsOther := ownerless.Accounts(f.router.State(), !earlier)
	audit.EachWithErasedValues(f.router.State(), func(number uint64, aliases []string) {
		// An entry loses the values of its actor and its target at once, so neither may be held or await consent.
		stays := func(alias string) bool { return !finds(alias) && !(earlier && findsOther(alias)) }
		if slices.ContainsFunc(aliases, finds) && !slices.ContainsFunc(aliases, stays) {
			numbers = append(numbers, number)
		}
	})

	erase := func(ctx context.Context) error {
		for some := range slices.Chunk(numbers, audit.MaxErased) {
			if err := f.router.Propose(ctx, audit.EraseEntry(some)); err != nil {
				return err
			}
		}
		return nil
	}
	return ownerless.Content{Count: len(numbers), Erase: erase}, nil
}
