package calendar

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textCalendarFailed       = phrase.New("alarm.calendar-failed", "calendars cannot be read, so no user is shown as in a meeting: %s. Diagnose with muster calendar test")
	textCalendarFailedCached = phrase.New("alarm.calendar-failed.cached", "calendars cannot be read: %s. Cached meetings still apply; diagnose with muster calendar test")
	textCalendarTestFailed   = phrase.New("calendar.test-failed", "The test of %s failed at the step: %s.")
	textCalendarTestPassed   = phrase.New("calendar.test-passed", "All checks passed.")
)
