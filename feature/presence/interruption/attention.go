package interruption

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/router"
	"muster/router/stanza"
)

// "Notify anyway" is a headline message with <attention/> (XEP-0224). The recipient's home node grants or rejects it.

const nsAttention = "urn:xmpp:attention:0"

// Limits of the requests that interrupt one user.
const (
	senderInterval = 10 * time.Minute // between two of one sender
	grantWindow    = time.Hour
	maxGrants      = 6 // within grantWindow, of all senders

	grantLifetime = time.Minute // in which the recipient's page can confirm a request
)

// attention has the recent grants. They are not replicated: a new home node starts counting anew.
type attention struct {
	mu     sync.Mutex
	grants map[jid.JID][]grant // by recipient, oldest first
	swept  time.Time

	listener          func(c *router.Ctx, request *stanza.Packet)
	granted, rejected atomic.Uint64
}

type grant struct {
	sender jid.JID
	at     time.Time
}

func (a *attention) grantedSince(recipient jid.JID, since time.Time) (senders []jid.JID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, g := range a.grants[recipient] {
		if g.at.After(since) {
			senders = append(senders, g.sender)
		}
	}
	return senders
}

func (a *attention) allows(recipient, sender jid.JID, now time.Time) bool {
	return len(a.grantedSince(recipient, now.Add(-grantWindow))) < maxGrants &&
		!slices.Contains(a.grantedSince(recipient, now.Add(-senderInterval)), sender)
}

func (a *attention) add(recipient, sender jid.JID, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.grants == nil {
		a.grants = map[jid.JID][]grant{}
	}
	if now.Sub(a.swept) > grantWindow {
		a.swept = now
		maps.DeleteFunc(a.grants, func(_ jid.JID, all []grant) bool { return now.Sub(all[len(all)-1].at) > grantWindow })
	}

	earlier := a.grants[recipient]
	a.grants[recipient] = append(earlier[max(0, len(earlier)+1-maxGrants):], grant{sender, now})
}

// OnAttention registers the function that alerts a user's devices of a granted request. Call it before the router starts.
func (f *Feature) OnAttention(fn func(c *router.Ctx, request *stanza.Packet)) {
	f.attention.listener = fn
}

// filterAttention decides on a request during a pause. At other times, and from senders who must not learn of the pause,
// a request is an ordinary message.
func (f *Feature) filterAttention(c *router.Ctx, p *stanza.Packet) router.Verdict {
	if p.Kind != stanza.KindMessage || p.Type != stanza.TypeHeadline || !p.Has(nsAttention, "attention") {
		return router.Pass
	}

	of := f.factsFor(c.User(), p.From)
	now, sender := time.Now(), p.From.Bare()
	switch _, paused := decide(of, now); {
	case !paused:
		return router.Pass
	case of.alerts.NoAttention:
		f.attention.rejected.Add(1)
		return router.Bounce(stanza.NewError(stanza.NotAcceptable, "the recipient does not want to be notified while alerts are paused"))
	case !f.attention.allows(c.User(), sender, now):
		f.attention.rejected.Add(1)
		return router.Bounce(stanza.NewError(stanza.ResourceConstraint, "the recipient was notified recently; try again later"))
	}

	f.attention.add(c.User(), sender, now)
	f.attention.granted.Add(1)
	if f.attention.listener != nil {
		f.attention.listener(c, p)
	}
	return router.Pass
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Counter("muster_attention_granted_total", "Requests to notify anyway (XEP-0224) that interrupted a pause of alerts.", float64(f.attention.granted.Load())),
		metric.Counter("muster_attention_rejected_total", "Requests to notify anyway (XEP-0224) that were rate-limited, or that the recipient has turned off.", float64(f.attention.rejected.Load())),
	}
}
