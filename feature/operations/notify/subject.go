package notify

import (
	"fmt"
	"slices"

	"muster/monitor"
)

// subjectOf names the worst state in which an email's events leave an alarm: active before cleared, then critical, then
// the latest. It also names a critical alarm that has come and gone, unless one is active.
func subjectOf(all []Message) string {
	if len(all) == 1 {
		return all[0].title()
	}

	const isCritical, isActive = 1, 2
	worst, highest, passed := all[0], 0, ""
	for i, m := range all {
		rank := 0
		if m.Severity == string(monitor.Critical) {
			rank += isCritical
		}
		if m.State == raised {
			rank += isActive
		}

		clears := func(later Message) bool { return later.Name == m.Name && later.State == cleared }
		switch ended := slices.ContainsFunc(all[i+1:], clears); {
		case ended && rank == isActive+isCritical:
			passed = m.Name
		case !ended && rank >= highest:
			worst, highest = m, rank
		}
	}

	if passed != "" && highest < isActive+isCritical {
		return fmt.Sprintf("%s (%d alarm changes; %s was critical)", worst.title(), len(all), passed)
	}
	return fmt.Sprintf("%s (worst of %d alarm changes)", worst.title(), len(all))
}
