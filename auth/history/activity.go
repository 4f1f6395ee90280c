package history

import (
	"time"
)

// OnBehalf is the mechanism of a session that an application opens for a user. It is no activity of that user.
const OnBehalf = "on-behalf"

// Activity says when a user has logged in or been connected. The zero value means never.
type Activity struct {
	Login int64  `json:"login,omitempty"` // time of the last login, in Unix seconds
	Day   int64  `json:"day,omitempty"`   // the last active day in UTC, counted from 1970
	Days  uint32 `json:"days,omitempty"`  // bit N: active N days before Day
}

func activeOn(at time.Time) Activity {
	return Activity{Day: at.Unix() / int64(24*time.Hour/time.Second), Days: 1}
}

func loginAt(at time.Time) Activity { return activeOn(at).Merge(Activity{Login: at.Unix()}) }

// Merge combines two records of one user.
func (a Activity) Merge(b Activity) Activity {
	day := max(a.Day, b.Day)
	return Activity{Login: max(a.Login, b.Login), Day: day, Days: a.Days<<(day-a.Day) | b.Days<<(day-b.Day)}
}

// On reports whether the user was active on the day of the given time. It knows 32 days.
func (a Activity) On(at time.Time) bool {
	before := a.Day - activeOn(at).Day
	return before >= 0 && a.Days>>before&1 == 1
}

// Since reports whether the user was active on the day of the given time, or later.
func (a Activity) Since(at time.Time) bool { return a.Day >= activeOn(at).Day }

// activity includes the logins, because the records of releases up to 1.9 have nothing else.
func (r Record) activity() Activity {
	all := r.Activity
	for _, v := range r.Logins {
		if v.Mechanism != OnBehalf {
			all = all.Merge(loginAt(v.At))
		}
	}
	return all
}

// Connected records that a user has a session, which may have begun on an earlier day.
func (b *Book) Connected(user string, now time.Time) {
	if !b.Of(user).activity().On(now) {
		b.change(user, func(r *Record) { r.Activity = r.activity().Merge(activeOn(now)) })
	}
}

// EachActive calls fn for the users with any activity whose JID sorts after a given one, until it returns false.
func (b *Book) EachActive(after string, fn func(user string, a Activity) bool) error {
	return b.store.Scan(key(after+"\x00"), []byte{keyPrefix + 1}, func(k, v []byte) bool {
		user := string(k[1:])
		a := b.decode(user, v).activity()
		return a == Activity{} || fn(user, a)
	})
}
