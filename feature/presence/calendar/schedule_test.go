package calendar

import (
	"testing"
	"time"

	"muster/internal/model/freebusy"
)

func TestStatedEnd(t *testing.T) {
	read := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	day := func(n int) time.Time { return time.Date(2027, 1, n, 0, 0, 0, 0, time.FixedZone("Berlin", 3600)) }
	leave := func(from, to int) freebusy.Span {
		return freebusy.Span{Start: day(from), End: day(to), Status: freebusy.Away}
	}

	for name, c := range map[string]struct {
		entries []freebusy.Span
		want    time.Time
	}{
		"one entry":                      {[]freebusy.Span{leave(4, 18)}, day(18)},
		"a series that ends":             {[]freebusy.Span{leave(5, 6), leave(6, 7)}, day(7)},
		"a series that reaches the edge": {[]freebusy.Span{leave(5, 6), leave(6, 7), leave(7, 8), leave(8, 9)}, time.Time{}},
	} {
		spans := freebusy.Timeline(cutSeries(c.entries, windowEnd(read)), func(freebusy.Status) bool { return true })
		if got := (&person{read: read}).statedEnd(spans[0]); !got.Equal(c.want) {
			t.Errorf("%s: the stated end is %v, want %v", name, got, c.want)
		}
	}
}
