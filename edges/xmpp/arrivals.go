package xmpp

import (
	"time"

	"muster/router/stanza"
)

// arrivals lists when the messages in a resumable session's queue came, in the queue's order. A message that has waited
// for a resumption gets a delay stamp (router.Session.Dated).
type arrivals []arrival

type arrival struct {
	p  *stanza.Packet
	at time.Time
}

// isDated reports whether clients show a stanza with a time. Such a stanza is never replaced in the held queue.
func isDated(p *stanza.Packet) bool {
	if p.Kind != stanza.KindMessage || p.IsError() || holdable(p) {
		return false
	}
	return counts(p) || p.Has(stanza.NSClient, "body")
}

func (a *arrivals) add(p *stanza.Packet) {
	if isDated(p) {
		*a = append(*a, arrival{p, time.Now()})
	}
}

// acknowledged is called for each stanza that leaves the queue.
func (a *arrivals) acknowledged(p *stanza.Packet) {
	if len(*a) == 0 || (*a)[0].p != p {
		return
	}

	(*a)[0] = arrival{}
	*a = (*a)[1:]
	if len(*a) == 0 {
		*a = nil
	}
}

// times returns the arrival of each stanza of the queue, or the zero time if it is not dated.
func (a arrivals) times(queue []*stanza.Packet) []time.Time {
	if len(a) == 0 {
		return nil
	}

	all := make([]time.Time, len(queue))
	for i, p := range queue {
		if len(a) > 0 && a[0].p == p {
			all[i], a = a[0].at, a[1:]
		}
	}
	return all
}
