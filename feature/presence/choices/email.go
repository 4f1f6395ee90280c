package choices

import (
	"strconv"
	"time"

	"muster/fsm"
	"muster/internal/jid"
)

// The range of the time for which a message stays unread before it causes an email.
const (
	MinEmailDelay = 15 * time.Minute
	maxEmailDelay = 24 * time.Hour
)

// Email is a user's choice about email for missed messages.
type Email struct {
	Never     bool
	Delay     time.Duration
	Language  string    // of the user's web chat; "": not known
	Published time.Time // zero: the user has chosen nothing
}

// EmailOf returns a user's choice, or the default.
func (s Store) EmailOf(r fsm.Reader, user jid.JID) Email {
	payload, published := s.read(r, user, emailItem)
	minutes, _ := strconv.ParseUint(payload.Attr("after"), 10, 16) // a malformed number is none
	return Email{
		Never:     payload.Attr("after") == "never",
		Delay:     min(max(time.Duration(minutes)*time.Minute, MinEmailDelay), maxEmailDelay),
		Language:  payload.Attr("language"),
		Published: published,
	}
}
