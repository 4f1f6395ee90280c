package backup

import (
	"muster/internal/fault"
)

// verdict is what is known about a stored object.
type verdict int

const (
	unknown verdict = iota // it could not be read, or not yet
	intact
	damaged // or missing
)

// verdictOf interprets the result of reading an object.
func verdictOf(err error) verdict {
	switch {
	case err == nil:
		return intact
	case lostObject(err), fault.Is(err, fault.BadRequest):
		return damaged
	}
	return unknown
}

// Reasons for the verdict unknown that are no failure of the store.
var (
	errPostponed    = fault.New(fault.Unavailable, "backup.inspect", "", textPostponed.Text())
	errUnverifiable = fault.New(fault.NotAcceptable, "backup.inspect", "", textUnverifiable.Text())
)
