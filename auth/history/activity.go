package history

import (
	"time"

	"muster/internal/model/usage"
)

// OnBehalf is the mechanism of a session that an application opens for a user. It is no activity of that user.
const OnBehalf = "on-behalf"

// activity includes the logins, because the records of releases up to 1.9 have nothing else.
func (r Record) activity() usage.Activity {
	all := r.Activity
	for _, v := range r.Logins {
		if v.Mechanism != OnBehalf {
			all = all.Merge(usage.LoginAt(v.At))
		}
	}
	return all
}

// Connected records that a user has a session, which may have begun on an earlier day.
func (b *Book) Connected(user string, now time.Time) {
	if !b.Of(user).activity().On(now) {
		b.change(user, func(r *Record) { r.Activity = r.activity().Merge(usage.ActiveOn(now)) })
		b.Active(user, usage.ActiveOn(now))
	}
}

// EachActive calls fn for the users with any activity whose JID sorts after a given one, until it returns false.
func (b *Book) EachActive(after string, fn func(user string, a usage.Activity) bool) error {
	return b.store.Scan(key(after+"\x00"), []byte{keyPrefix + 1}, func(k, v []byte) bool {
		user := string(k[1:])
		a := b.decode(user, v).activity()
		return a == usage.Activity{} || fn(user, a)
	})
}
