package choices

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"muster/router/stanza"
)

// CheckLimits refuses the publication of an item that exceeds a limit. Stored and imported items are read up to it.
func CheckLimits(id string, payload *stanza.Element) *stanza.Error {
	tooLong := utf8.RuneCountInString(strings.TrimSpace(payload.Text())) > MaxText
	switch {
	case id == absenceItem && tooLong:
		return overLimit("the absence was not saved: shorten its message to %d characters", MaxText)
	case id == statusItem && tooLong:
		return overLimit("the status was not saved: shorten its message to %d characters", MaxText)
	case id == alertsItem && len(payload.All(Namespace, "quiet")) > maxQuietPeriods:
		return overLimit("the quiet hours were not saved: use at most %d periods", maxQuietPeriods)
	}
	return nil
}

func overLimit(format string, limit int) *stanza.Error {
	return stanza.NewError(stanza.NotAcceptable, fmt.Sprintf(format, limit))
}
