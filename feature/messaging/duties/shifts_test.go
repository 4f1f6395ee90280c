package duties

import (
	"testing"
	"time"
	_ "time/tzdata"

	"muster/internal/fault"
)

func TestParseEnd(t *testing.T) {
	now := time.Date(2027, 1, 18, 12, 0, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"":                         "0001-01-01T00:00:00Z",
		" 8h ":                     "2027-01-18T19:00:00Z",
		"18:00":                    "2027-01-18T17:00:00Z",
		"12:00":                    "2027-01-19T11:00:00Z",
		"2027-01-20 07:30":         "2027-01-20T06:30:00Z",
		"2027-01-20T07:30:00.000Z": "2027-01-20T07:30:00Z",
		"2027-01-20T07:30+08:00":   "2027-01-19T23:30:00Z",
	} {
		if got, err := parseEnd(text, now); err != nil || got.UTC().Format(time.RFC3339) != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}

	for text, want := range map[string]fault.Code{"soon": fault.BadRequest, "25:00": fault.BadRequest, "0s": fault.NotAcceptable, "2027-01-18 11:59": fault.NotAcceptable} {
		if _, err := parseEnd(text, now); !fault.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}

func TestEndAcrossDaylightSaving(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}

	evening := time.Date(2027, 3, 27, 20, 0, 0, 0, berlin)
	for text, want := range map[string]string{"08:00": "08:00", "2027-03-28 08:00": "08:00", "12h": "09:00"} {
		if got, err := parseEnd(text, evening); err != nil || got.Format("15:04") != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
}
