package notify

import (
	"fmt"
	"slices"

	"muster/monitor"
)

// subjectOf names the worst event of an email: a raised alarm before a cleared one, then a critical one, then one that
// is still active, then the latest.
func subjectOf(all []Message) string {
	if len(all) == 1 {
		return all[0].title()
	}

	worst, highest := all[0], 0
	for i, m := range all {
		rank := 0
		if m.State == raised {
			rank += 4
		}
		if m.Severity == string(monitor.Critical) {
			rank += 2
		}
		if !slices.ContainsFunc(all[i:], func(later Message) bool { return later.Name == m.Name && later.State == cleared }) {
			rank++
		}
		if rank >= highest {
			worst, highest = m, rank
		}
	}

	return fmt.Sprintf("%s (worst of %d alarm changes)", worst.title(), len(all))
}
