package presence

import (
	"time"

	"muster/feature/presence/endtime"
	"muster/router"
	"muster/router/stanza"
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
					c.Publish(at, withoutStatus(at.Presence))
				}
			}
		})
	}))
}

func withoutStatus(p *stanza.Packet) *stanza.Packet {
	p = p.Without(func(ch *stanza.Child) bool {
		return endtime.IsTiming(ch) || ch.Space == stanza.NSClient && (ch.Local == "show" || ch.Local == "status")
	})
	if p.Has("urn:xmpp:idle:1", "idle") {
		return p.With(stanza.NewBuilder("").TextElement("show", "", "away").Bytes())
	}
	return p
}
