package history

import (
	"muster/internal/model/usage"
	"testing"
	"time"
)

func TestActivityDays(t *testing.T) {
	monday := time.Date(2027, 1, 4, 23, 59, 0, 0, time.UTC)
	day := func(n int) time.Time { return monday.AddDate(0, 0, n) }
	record := Record{
		Activity: usage.ActiveOn(day(3)),
		Logins:   []Visit{{At: day(5), Mechanism: OnBehalf}, {At: day(0)}, {At: day(-64)}},
	}

	a := record.activity()
	for n := -30; n < 10; n++ {
		if want := n == 0 || n == 3; a.On(day(n)) != want {
			t.Errorf("day %d must be active: %v", n, want)
		}
	}
	if a.Login != monday.Unix() {
		t.Errorf("the last login is %v", time.Unix(a.Login, 0))
	}
}
