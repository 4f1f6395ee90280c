package main

import (
	"testing"
	"time"
	_ "time/tzdata"
)

func TestTimeRangeNotice(t *testing.T) {
	for _, c := range []struct{ zone, since, until, want string }{
		{"UTC", "2026-03-01", "2026-03-01", ""},
		{"Asia/Shanghai", "", "", ""},
		{"Asia/Shanghai", "2026-03-01", "2026-03-01", "Time range: from 2026-03-01 00:00:00+08:00 to before 2026-03-02 00:00:00+08:00\n"},
		{"America/New_York", "", "2026-03-01 14:00", "Time range: before 2026-03-01 14:00:00-05:00\n"},
		{"America/New_York", "2026-03-01T14:00Z", "", "Time range: from 2026-03-01 14:00:00Z\n"},
		{"Europe/London", "2026-03-29", "2026-03-29", "Time range: from 2026-03-29 00:00:00Z to before 2026-03-30 00:00:00+01:00\n"},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		r := timeRange{zone: zone}
		r.resolve(c.since, false)
		r.resolve(c.until, true)
		if got := r.notice(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
