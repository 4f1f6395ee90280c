package freebusy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMerge(t *testing.T) {
	t.Parallel()
	day := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
	busy := func(s Status) bool { return s == Busy || s == Away }
	for _, tt := range []struct{ in, want string }{
		{"", ""},
		{"9-10 busy", "9-10"},
		{"10-11 busy, 9-10 busy", "9-11"}, // one after the other is one meeting
		{"9-12 busy, 10-11 out-of-office", "9-12"},
		{"9-10 tentative, 11-12 busy, 13-14 free", "11-12"},
		{"9-9 busy, 12-11 busy", ""}, // no time at all
		{"9-10 busy, 11-12 busy", "9-10 11-12"},
	} {
		var spans []Span
		for part := range strings.SplitSeq(tt.in, ", ") {
			var from, to int
			var s string
			if _, err := fmt.Sscanf(part, "%d-%d %s", &from, &to, &s); err == nil {
				spans = append(spans, Span{Start: day.Add(time.Duration(from) * time.Hour), End: day.Add(time.Duration(to) * time.Hour), Status: Status(s)})
			}
		}
		var got []string
		merged := Merge(spans, busy)
		for _, s := range merged {
			got = append(got, fmt.Sprintf("%d-%d", s.Start.Hour(), s.End.Hour()))
			if _, ok := At(merged, s.Start); !ok {
				t.Errorf("%s: a span begins without its start", tt.in)
			}
			if in, ok := At(merged, s.End); ok && in == s {
				t.Errorf("%s: a span goes on at its end", tt.in)
			}
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: %v, not %s", tt.in, got, tt.want)
		}
	}
}

func TestTimeline(t *testing.T) {
	span := func(from, to int64, s Status) Span {
		return Span{Start: time.Unix(from, 0), End: time.Unix(to, 0), Status: s}
	}
	in := []Span{span(1, 5, Tentative), span(2, 3, Away), span(7, 8, Busy), span(6, 9, Away)}
	if got := Timeline(in, func(Status) bool { return true }); !slices.Equal(got, []Span{span(1, 2, Busy), span(2, 3, Away), span(3, 5, Busy), span(6, 9, Away)}) {
		t.Errorf("all statuses: %v", got)
	}
	if got := Timeline(in, func(s Status) bool { return s == Busy }); !slices.Equal(got, in[2:3]) {
		t.Errorf("only busy: %v", got)
	}
}
