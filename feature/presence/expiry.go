package presence

import (
	"time"

	"muster/feature/presence/choices"
	"muster/feature/presence/endtime"
	"muster/router"
)

// The web chat adds <expires at='…'/> to a status with an expiry. The server clears that status, because the session
// outlives a closed or frozen tab.

type expiryKey struct{}

func cancelExpiry(at *router.Attached) {
	if timer, ok := at.Data(expiryKey{}).(*time.Timer); ok {
		timer.Stop()
	}
}

// expiryOf returns when a session's published status ends.
func expiryOf(at *router.Attached) (end time.Time, ok bool) {
	if !at.Available() {
		return end, false
	}
	end = endtime.Expiry(at.Presence)
	return end, !end.IsZero()
}

func scheduleExpiry(c *router.Ctx) {
	cancelExpiry(c.Session)
	end, ok := expiryOf(c.Session)
	if !ok {
		return
	}
	r, client := c.Router(), c.Session.JID
	c.Session.SetData(expiryKey{}, time.AfterFunc(time.Until(end), func() {
		r.Active(client, func(c *router.Ctx) {
			if at := c.SessionByResource(client.Resource); at != nil {
				if current, _ := expiryOf(at); current.Equal(end) {
					c.Publish(at, withStatus(at.Presence, choices.Status{Show: choices.Automatic}))
				}
			}
		})
	}))
}
