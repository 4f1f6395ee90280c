package state

import (
	"encoding/binary"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/user"
)

// PresentNames returns the JIDs that the users have now who were renamed from j, without aliases and placeholders.
func PresentNames(control fsm.Reader, j string) (all []string) {
	eachRename(control, j, func(to string, at time.Time) { all = append(all, PresentName(control, to, at)) })
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), user.IsStandIn)
}

// FormerJIDs returns the JIDs from which users were renamed.
func FormerJIDs(control fsm.Reader) (all []string) {
	for _, link := range fsm.Keys(control, formerNames, fsm.Prefix("")) {
		all = append(all, fsm.SplitKey(link)[1])
	}
	return slices.Compact(all)
}

// LastRenamed returns the last time before another at which a user was renamed from j; false if none was.
func LastRenamed(control fsm.Reader, j string, before time.Time) (last time.Time, ok bool) {
	eachRename(control, j, func(_ string, at time.Time) {
		if at.Before(before) && at.After(last) {
			last, ok = at, true
		}
	})
	return last, ok
}

// FormerNames returns the JIDs that one account had before its present one, oldest first, each with the time of its
// rename. Unlike Names, it leaves out the other holders of those JIDs.
func FormerNames(control fsm.Reader, present string, created time.Time) (all []Party) {
	for next := (Party{JID: present}); ; {
		var last Party
		control.Scan(formerNames, fsm.Prefix(next.JID), nil, func(k, old []byte) bool {
			if at := timeOf(int64(binary.BigEndian.Uint64(k[len(k)-8:]))); at.After(created) && (next.Until.IsZero() || at.Before(next.Until)) {
				last = Party{string(old), at}
			}
			return true
		})
		if last.JID == "" {
			return all
		}
		all, next = slices.Insert(all, 0, last), last
	}
}

// eachRename calls fn for each rename from j.
func eachRename(control fsm.Reader, j string, fn func(to string, at time.Time)) {
	for _, link := range fsm.Keys(control, formerNames, fsm.Prefix("", j)) {
		to := fsm.SplitKey(link)[2]
		control.Scan(formerNames, fsm.Prefix(to), nil, func(k, old []byte) bool {
			if string(old) == j {
				fn(to, timeOf(int64(binary.BigEndian.Uint64(k[len(k)-8:]))))
			}
			return true
		})
	}
}
