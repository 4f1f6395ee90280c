package calendar

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textCalendarFailed         = phrase.New("alarm.calendar-failed", "calendars cannot be read, so no user is shown as in a meeting: %s. Diagnose with muster test calendar")
	textCalendarFailedCached   = phrase.New("alarm.calendar-failed.cached", "calendars cannot be read: %s. Cached meetings still apply; diagnose with muster test calendar")
	textCalendarLag            = phrase.New("alarm.calendar-lag", "%d calendars were not read within calendar.interval (%s), so changes appear up to %s late; check the server's response time and rate limits, or raise the interval")
	textCalendarBehind         = phrase.New("calendar.behind", "Reading all calendars takes longer than calendar.interval.")
	textCalendarTestFailed     = phrase.New("calendar.test-failed", "The test of %s failed at the step: %s.")
	textCalendarTestUnread     = phrase.New("calendar.test-unread", "The connection works, but no calendar was read. To test the permission, name a user.")
	textCalendarTestPassed     = phrase.New("calendar.test-passed", "All checks passed.")
	textCalendarFailing        = phrase.New("calendar.failing", "Calendars cannot be read. Diagnose with muster test calendar.")
	textCalendarStale          = phrase.New("calendar.stale", "Calendars cannot be read. The last success was %s ago. Diagnose with muster test calendar.")
	textCalendarNoNode         = phrase.New("calendar.no-node", "No node is reading calendars. Try again in a moment.")
	textCalendarOff            = phrase.New("calendar.off", "The calendar integration is off. Set calendar.kind and calendar.servers to turn it on.")
	textCalendarPasswordSet    = phrase.New("calendar.password-set", "The password is set. Verify it with muster test calendar.")
	textCalendarStarting       = phrase.New("calendar.starting", "Calendars are being read for the first time.")
	textCalendarTestIncomplete = phrase.New("calendar.test-incomplete", "The test cannot run because a setting is missing.")
	textCalendarWorking        = phrase.New("calendar.working", "Calendars are up to date. %d of %d users are in a meeting.")
	textCalendarPolled         = phrase.New("calendar.polled", "%s Streaming notifications are unavailable, so changes are polled: %s.")
	textCalendarOwnOff         = phrase.New("calendar.own-off", "Your calendar no longer affects your presence.")
	textCalendarOwnOn          = phrase.New("calendar.own-on", "Your contacts see when you are in a meeting, provided the calendar integration is configured.")
)
