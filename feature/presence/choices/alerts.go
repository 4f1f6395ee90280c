package choices

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // quiet hours are in the user's zone, also where the system has no list of zones

	"muster/fsm"
	"muster/internal/jid"
	"muster/router/stanza"
)

// Alerts is when a user wants no alerts. The zero value is the default.
type Alerts struct {
	Quiet            QuietHours
	SilentInCalls    bool
	SilentInMeetings bool
	NoAttention      bool // senders cannot notify anyway (XEP-0224)
}

// AlertsOf returns a user's choices about alerts.
func (s Store) AlertsOf(r fsm.Reader, user jid.JID) Alerts {
	payload, _ := s.read(r, user, alertsItem)
	return parseAlerts(payload)
}

// maxQuietPeriods allows two for each day.
const maxQuietPeriods = 14

func parseAlerts(payload *stanza.Element) Alerts {
	if payload == nil {
		return Alerts{}
	}

	alerts := Alerts{
		Quiet:            QuietHours{zone: zoneNamed(payload.Attr("zone"))},
		SilentInCalls:    stanza.IsTrue(payload.Attr("silent-in-calls")),
		SilentInMeetings: stanza.IsTrue(payload.Attr("silent-in-meetings")),
		NoAttention:      stanza.IsTrue(payload.Attr("no-attention")),
	}
	if alerts.Quiet.zone == nil { // in another zone, the wrong hours would be quiet
		return alerts
	}

	for _, quiet := range payload.All(Namespace, "quiet") {
		if period, ok := parsePeriod(quiet); ok && len(alerts.Quiet.periods) < maxQuietPeriods {
			alerts.Quiet.periods = append(alerts.Quiet.periods, period)
		}
	}
	return alerts
}

func parsePeriod(quiet *stanza.Element) (weekly, bool) {
	day, badDay := strconv.Atoi(quiet.Attr("day"))
	from, badFrom := time.Parse("15:04", quiet.Attr("from"))
	to, badTo := time.Parse("15:04", quiet.Attr("to"))
	if badDay != nil || badFrom != nil || badTo != nil || day < 1 || day > 7 {
		return weekly{}, false
	}

	period := weekly{time.Weekday(day % 7), from.Hour()*60 + from.Minute(), to.Hour()*60 + to.Minute()}
	if period.to <= period.from {
		period.to += minutesPerDay
	}
	return period, true
}

// zones caches the known time zones by name.
var zones sync.Map

// zoneNamed returns an IANA time zone, or nil.
func zoneNamed(name string) *time.Location {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location)
	}
	if name == "" || name == "Local" || strings.Contains(name, ".") || strings.Contains(name, "//") { // one spelling per file bounds the cache
		return nil
	}

	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	zones.Store(name, zone)
	return zone
}

const minutesPerDay = 24 * 60

// QuietHours is a weekly schedule in wall-clock time.
type QuietHours struct {
	zone    *time.Location
	periods []weekly
}

// weekly is a period in minutes from the midnight with which its day begins.
type weekly struct {
	day      time.Weekday
	from, to int
}

// Period is a stretch of time. It includes its start, but not its end.
type Period struct{ Start, End time.Time }

// At returns the quiet period that includes a time. Periods that touch are one, and End is zero if they fill the week.
func (q QuietHours) At(t time.Time) (joined Period, quiet bool) {
	if len(q.periods) == 0 {
		return Period{}, false
	}

	for _, p := range q.around(t) {
		if !p.Start.After(joined.End) {
			joined.End = slices.MaxFunc([]time.Time{joined.End, p.End}, time.Time.Compare)
			continue
		}
		if p.Start.After(t) {
			break
		}
		joined = p
	}

	if !t.Before(joined.End) {
		return Period{}, false
	}
	if joined.End.After(t.In(q.zone).AddDate(0, 0, 7)) {
		joined.End = time.Time{}
	}
	return joined, true
}

// around returns the periods of the eight days before and after a time, by their start.
func (q QuietHours) around(t time.Time) (all []Period) {
	year, month, today := t.In(q.zone).Date()
	for day := today - 8; day <= today+8; day++ {
		weekday := time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Weekday()
		at := func(minute int) time.Time { return time.Date(year, month, day, 0, minute, 0, 0, q.zone) }
		for _, p := range q.periods {
			if p.day == weekday {
				all = append(all, Period{at(p.from), at(p.to)})
			}
		}
	}

	slices.SortFunc(all, func(a, b Period) int { return a.Start.Compare(b.Start) })
	return all
}
