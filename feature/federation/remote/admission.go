package remote

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"muster/feature/records/e2ee"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// refuseContent bounces the sender's first waiting stanza if the pipeline's stage Content rejects it. A remote room
// removes an occupant who bounces, so the occupant is notified instead.
func (f *Feature) refuseContent(c *router.Ctx, a *sender, at arrival) bool {
	rejection := f.r.CheckContent(at.p)
	if rejection == nil {
		return false
	}
	a.arriving, a.busy = a.arriving[1:], a.busy+1
	if at.p.Type != stanza.TypeGroupchat || at.p.To.IsBare() {
		c.Reply(at.p.ErrorReply(rejection))
	} else if e2ee.Of(at.p) == e2ee.Encrypted && f.r.IsLocal(at.p.To) {
		c.SetTransfer(at.id)
		f.Inject(c, e2ee.Placeholder(at.p))
	}
	f.settled(c, a, at, nil)
	return true
}

// submit passes the sender's first waiting message through the router's filters. The stanzas behind it wait.
func (f *Feature) submit(c *router.Ctx, a *sender) {
	first := a.arriving[0]
	a.busy++
	key := admissionKey(first.p)
	if first.id.Time != 0 {
		key = fmt.Sprintf("%016x%016x", first.id.Time, first.id.ID)
	}
	c.Admit(router.Submission{Message: first.p, Key: key}, func(c *router.Ctx, p *stanza.Packet, rejection *stanza.Error) {
		if rejection != nil {
			a.arriving = a.arriving[1:]
			c.Reply(first.p.ErrorReply(rejection))
			f.settled(c, a, first, nil)
			return
		}
		a.arriving[0].p, a.arriving[0].admitted, a.arriving[0].key = p, true, key
		if a.busy--; a.busy == 0 {
			f.next(c)
		}
	})
}

// admissionKey identifies a remote message across retransmissions. Without an ID, two equal messages cannot be told
// from one that is retransmitted, so each gets a key of its own.
func admissionKey(p *stanza.Packet) string {
	if p.ID == "" {
		return rand.Text()
	}
	var b []byte
	for _, part := range append([]string{p.From.String(), p.To.String(), p.Type, p.ID}, said(p)...) {
		b = wire.AppendText(b, part)
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:16])
}
