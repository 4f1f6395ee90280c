package state

import (
	"encoding/binary"
	"slices"

	"muster/fsm"
)

// PresentNames returns the JIDs that the users have now who were renamed from j.
func PresentNames(control fsm.Reader, j string) (all []string) {
	for _, link := range fsm.Keys(control, formerNames, fsm.Prefix("", j)) {
		to := fsm.SplitKey(link)[2]
		control.Scan(formerNames, fsm.Prefix(to), nil, func(k, old []byte) bool {
			if string(old) == j {
				all = append(all, PresentName(control, to, timeOf(int64(binary.BigEndian.Uint64(k[len(k)-8:])))))
			}
			return true
		})
	}
	slices.Sort(all)
	return slices.Compact(all)
}
