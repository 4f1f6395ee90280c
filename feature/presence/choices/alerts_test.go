package choices

import (
	"fmt"
	"testing"
	"time"

	"muster/router/stanza"
)

func quietHours(t testing.TB, zone, periods string) QuietHours {
	t.Helper()
	payload, err := stanza.ParseElement([]byte("<alerts xmlns='urn:muster:chat' zone='" + zone + "'>" + periods + "</alerts>"))
	if err != nil {
		t.Fatal(err)
	}
	return parseAlerts(payload).Quiet
}

func TestQuietHours(t *testing.T) {
	const (
		saturdayNight = "<quiet day='6' from='22:00' to='07:00'/>"
		weekend       = "<quiet day='5' from='18:00' to='00:00'/><quiet day='6' from='00:00' to='00:00'/><quiet day='7' from='00:00' to='00:00'/>"
	)
	var always string
	for day := 1; day <= 7; day++ {
		always += fmt.Sprintf("<quiet day='%d' from='00:00' to='00:00'/>", day)
	}

	for _, c := range []struct{ name, zone, periods, at, want string }{
		{"before", "Europe/Berlin", saturdayNight, "2027-01-09T20:59:59Z", "not quiet"},
		{"start", "Europe/Berlin", saturdayNight, "2027-01-09T21:00:00Z", "2027-01-10T06:00:00Z"},
		{"after midnight", "Europe/Berlin", saturdayNight, "2027-01-10T05:59:59Z", "2027-01-10T06:00:00Z"},
		{"end", "Europe/Berlin", saturdayNight, "2027-01-10T06:00:00Z", "not quiet"},
		{"another weekday", "Europe/Berlin", saturdayNight, "2027-01-10T22:00:00Z", "not quiet"},
		{"the user's weekday", "Pacific/Auckland", saturdayNight, "2027-01-09T09:00:00Z", "2027-01-09T18:00:00Z"},
		{"daylight saving time begins", "Europe/Berlin", saturdayNight, "2027-03-27T21:00:00Z", "2027-03-28T05:00:00Z"},
		{"daylight saving time ends", "Europe/Berlin", saturdayNight, "2027-10-30T20:00:00Z", "2027-10-31T06:00:00Z"},
		{"an end in the skipped hour", "Europe/Berlin", "<quiet day='6' from='22:00' to='02:30'/>", "2027-03-28T00:59:00Z", "2027-03-28T01:30:00Z"},
		{"periods that touch", "UTC", weekend, "2027-01-08T19:00:00Z", "2027-01-11T00:00:00Z"},
		{"the whole week", "UTC", always, "2027-01-08T19:00:00Z", "0001-01-01T00:00:00Z"},
		{"an unknown zone", "Mars/Olympus", always, "2027-01-08T19:00:00Z", "not quiet"},
		{"malformed periods", "UTC", "<quiet day='8' from='00:00' to='00:00'/><quiet day='5' from='noon' to='24:00'/>", "2027-01-08T19:00:00Z", "not quiet"},
	} {
		at, _ := time.Parse(time.RFC3339, c.at)
		got := "not quiet"
		if period, quiet := quietHours(t, c.zone, c.periods).At(at); quiet {
			got = period.End.UTC().Format(time.RFC3339)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// FuzzAlerts: a quiet period includes the time for which it is returned.
func FuzzAlerts(f *testing.F) {
	f.Add("<alerts xmlns='urn:muster:chat' zone='America/Santiago'><quiet day='6' from='22:00' to='00:30'/></alerts>", uint32(1820116800))
	f.Fuzz(func(t *testing.T, xml string, seconds uint32) {
		payload, _ := stanza.ParseElement([]byte(xml))
		at := time.Unix(int64(seconds), 0)
		if p, quiet := parseAlerts(payload).Quiet.At(at); quiet && (at.Before(p.Start) || !p.End.IsZero() && !at.Before(p.End)) {
			t.Errorf("%v is outside %v", at, p)
		}
	})
}
