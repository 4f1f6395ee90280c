package message

import (
	"muster/fsm"
	"muster/router"
	"muster/router/stanza"
)

// PersistFrom keeps a message of somebody who has no account here, in the place of that sender: false if the message is only
// of the moment, or as far as this node knows not wanted. Else done runs when it stands in the log, with its number, or cannot.
func (f *Feature) PersistFrom(c *router.Ctx, p *stanza.Packet, done func(c *router.Ctx, number uint64, err error)) bool {
	transit := f.r.IsRemote(p.To) && f.r.IsRemote(p.From) // to or from a peer cluster's user: it joins the outbound queue
	if to := p.To.Bare(); p.Kind != stanza.KindMessage || !transit && (!f.r.IsUser(to) || !f.r.Accepts(to, p).Passes()) {
		return false
	}
	e := f.entryIfKept(&router.Ctx{Actor: c.Actor}, p, true)
	if e == nil {
		return false
	}
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		w, err := f.Written(c, p, res)
		done(c, w.Number, err)
	}, e)
	return true
}
