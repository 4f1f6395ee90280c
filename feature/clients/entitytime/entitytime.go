// Package entitytime reports the server's time (XEP-0202), from which clients compute their clock offset.
//
// Scenario tests are in feature/clients/entitytime/testdata.
package entitytime

import (
	"time"

	"muster/router"
	"muster/router/stanza"
)

// Feature is the XEP-0202 responder.
type Feature struct{}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (*Feature) Setup(reg *router.Registry) error {
	reg.HandleIQ(router.Domain, stanza.NSTime, "time", answer)
	reg.Advertise(router.Domain, stanza.NSTime)
	return nil
}

func answer(c *router.Ctx, iq *stanza.Packet) {
	if iq.Type != stanza.TypeGet {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "a time request must be an IQ of type get")))
		return
	}
	c.Reply(iq.Result(render(time.Now())))
}

// render writes the time in both forms of XEP-0202: the zone's offset, and UTC as XEP-0082 writes it.
func render(now time.Time) []byte {
	b := stanza.NewBuilder("").Open("time", stanza.NSTime)
	b.TextElement("tzo", "", now.Format("-07:00"))
	b.TextElement("utc", "", now.UTC().Format("2006-01-02T15:04:05.000Z"))
	return b.Bytes()
}
