package message

import (
	"muster/feature/messaging/message/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// lastCheck caches an actor's latest account check until the control log changes.
type lastCheck struct {
	index    uint64
	from, to jid.JID
	check    state.Check
}

type lastCheckKey struct{}

// checkAccounts returns the Check for a message between two bare JIDs. The messages of a batch share one, so that a
// fence refuses all of them or none (router.MessageStore.BatchLimit).
func (f *Feature) checkAccounts(c *router.Ctx, from, to jid.JID) state.Check {
	last, index := router.Value(c.Actor, lastCheckKey{}, func() *lastCheck { return new(lastCheck) }), c.State().Index()
	inBatch := c.Session != nil && c.Session.BatchIndex() > 0
	if last.from != from || last.to != to || last.index != index && !inBatch {
		var accounts []string
		for _, j := range []jid.JID{from, to} {
			if j.Local != "" {
				accounts = append(accounts, j.String())
			}
		}
		*last = lastCheck{index, from, to, state.CheckAccounts(c.State(), accounts...)}
	}
	check := last.check
	if admitted := c.Transfer().Checked; admitted != 0 {
		check.Index = min(check.Index, admitted)
	}
	return check
}

// bounceInFlight is RetentionConfig.Bounce.
func (f *Feature) bounceInFlight(m *state.Message) {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return
	}
	if reply := p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "the account "+m.To+" was deleted")); reply != nil {
		f.r.RoutePacket(reply)
	}
}
