// Package usage defines when a user has logged in or been connected.
//
// Callers: a node's login history and the replicated table of feature/operations/activity. Invariant: merging is
// idempotent and commutative, so records can arrive twice and in any order.
package usage

import "time"

// Activity says when a user has logged in or been connected. The zero value means never.
type Activity struct {
	Login int64  `json:"login,omitempty"` // time of the last login, in Unix seconds
	Day   int64  `json:"day,omitempty"`   // the last active day in UTC, counted from 1970
	Days  uint32 `json:"days,omitempty"`  // bit N: active N days before Day
}

// ActiveOn returns the activity of being connected at a time.
func ActiveOn(at time.Time) Activity {
	return Activity{Day: at.Unix() / int64(24*time.Hour/time.Second), Days: 1}
}

// LoginAt returns the activity of one login.
func LoginAt(at time.Time) Activity { return ActiveOn(at).Merge(Activity{Login: at.Unix()}) }

// Merge combines two records of one user.
func (a Activity) Merge(b Activity) Activity {
	day := max(a.Day, b.Day)
	return Activity{Login: max(a.Login, b.Login), Day: day, Days: a.Days<<(day-a.Day) | b.Days<<(day-b.Day)}
}

// On reports whether the user was active on the day of the given time. It knows 32 days.
func (a Activity) On(at time.Time) bool {
	before := a.Day - ActiveOn(at).Day
	return before >= 0 && a.Days>>before&1 == 1
}

// Since reports whether the user was active on the day of the given time, or later.
func (a Activity) Since(at time.Time) bool { return a.Day >= ActiveOn(at).Day }

// LastLogin returns the time of the last login; zero if there is none.
func (a Activity) LastLogin() time.Time {
	if a.Login == 0 {
		return time.Time{}
	}
	return time.Unix(a.Login, 0).UTC()
}
