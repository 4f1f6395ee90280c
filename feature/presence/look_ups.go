package presence

import (
	"strings"

	"muster/internal/jid"
	"muster/router"
)

// Cisco's clients start and end a temporary subscription with available directed presence, so by RFC 6121 section 4.6
// the recipient stays on the session's list. Such a recipient gives up its place when the list is full.

// lookUpPrefix begins the value of directedAttr if the first presence to that recipient was a temporary subscription.
const lookUpPrefix = "look-up:"

// TemporarySubscriptions knows whom a session follows outside its roster.
type TemporarySubscriptions interface {
	// Follows reports whether the session has subscribed to the user, or may have and its capabilities are not known yet.
	Follows(at *router.Attached, subject jid.JID) bool
}

// UseTemporarySubscriptions must be called before Setup.
func (f *Feature) UseTemporarySubscriptions(t TemporarySubscriptions) { f.temporary = t }

func (f *Feature) follows(at *router.Attached, subject jid.JID) bool {
	return f.temporary != nil && f.temporary.Follows(at, subject)
}

func isLookUp(value string) bool { return strings.HasPrefix(value, lookUpPrefix) }

// hasRoomForDirected reports whether the session may send directed presence to one more JID. At the limit, it withdraws
// the directed presence of the temporary subscriptions that have ended.
func (f *Feature) hasRoomForDirected(c *router.Ctx) bool {
	n, limit := directed(c.Session), int(c.Router().Live().Int(MaxDirected))
	if *n < limit {
		return true
	}

	c.Session.Attrs(directedAttr, func(key, value string) {
		if !isLookUp(value) {
			return
		}
		to, err := jid.Parse(key[len(directedAttr):])
		if err == nil && !f.follows(c.Session, to) {
			f.part(c, key, nil)
			*n--
		}
	})
	return *n < limit
}
