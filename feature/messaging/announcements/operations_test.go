package announcements

import (
	"testing"
	"time"
)

func FuzzExpiry(f *testing.F) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for text, hours := range map[string]float64{"8h": 8, "7d": 168, "2030-01-01T12:00:00+02:00": 10,
		"0": 0, "-1h": 0, "7": 0, "2y": 0, "soon": 0, "2029-12-31T00:00:00Z": 0} {
		if at, err := parseExpiry(text, now); (err != nil) != (hours == 0) || err == nil && at.Sub(now).Hours() != hours {
			f.Errorf("%q: %v, %v", text, at, err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if at, err := parseExpiry(text, now); err == nil && (!at.After(now) || at.Sub(now) > maxLifetime) {
			t.Errorf("%q expires at %v", text, at)
		}
	})
}

func TestAnnouncementIsValidXMLText(t *testing.T) {
	if got := plainText(" a\r\nb\x00c\vd\uffffe\xff "); got != "a\nb c d e\ufffd" {
		t.Errorf("got %q", got)
	}
}
