package node

import (
	"context"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/telephony/phones"
	"muster/fsm/config"
)

func TestDrainWaitsForCalls(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "local")
		l.commit(config.SetEntry("softphone.enabled", "true", 0), config.SetEntry("softphone.trunks", "127.0.0.2", 0), config.SetEntry("softphone.allowed_numbers", "8XXX", 0))
		l.do("phone.line", &phones.Line{User: labUser.String(), Number: "8001"})
		c := l.session("desk")
		message := func(name, inner string) string {
			return "<message type='chat' to='8500@softphone.x.test'><" + name + " xmlns='urn:xmpp:jingle-message:0' id='c'>" + inner + "</" + name + "></message>"
		}
		c.Exchange(message("propose", "<description xmlns='urn:xmpp:jingle:apps:rtp:1' media='audio'/>"), "<proceed")
		drain := func(limit time.Duration) time.Duration {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			start := time.Now()
			l.Drain(ctx)
			return time.Since(start).Truncate(time.Second)
		}
		if took := drain(5 * time.Second); took != 5*time.Second || l.nodeState().Calls != 1 {
			t.Errorf("the drain took %v with %d calls, want its limit and one call", took, l.nodeState().Calls)
		}
		time.AfterFunc(3*time.Second, func() { c.Try(message("retract", ""), "") })
		if took := drain(time.Minute); took != 3*time.Second {
			t.Errorf("the drain took %v, want it to end with the call", took)
		}
	})
}
