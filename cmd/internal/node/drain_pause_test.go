package node

import (
	"fmt"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/testutil/slow"
	"muster/monitor"
)

// growToFive adds four nodes, and returns a function that ends the quorum by stopping three of them.
func (l *lab) growToFive() (loseQuorum func() (stopped []*machine)) {
	first := &machine{Node: l.Node, t: l.t, conf: &l.o.Config}
	others := []*machine{first.admit("second"), first.admit("third"), first.admit("fourth"), first.admit("fifth")}
	for _, m := range others {
		nodetest.Await(l.t, m.conf.Name+" does not settle", func() bool { return m.serves() && len(m.Group().Status().Voters) == 5 })
	}
	nodetest.Await(l.t, "no other node is ready", func() bool { return l.topology().ReadyElsewhere() })

	return func() []*machine {
		for _, m := range others[1:] {
			nodetest.Stop(l.t, m.Node)
		}
		nodetest.Await(l.t, "a node stays ready", func() bool { return !l.topology().ReadyElsewhere() })
		return others[1:]
	}
}

func TestStopWaitsForAnotherReadyNode(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		const devices = 8
		l := newLab(t, "local")
		account := user.User{IM: true, Presence: true}
		account.SHA256, account.SHA1 = l.verifiers(labPassword)
		for i := range monitor.DrainWindow/devices + 1 {
			name := fmt.Sprint("user", i)
			account.Name = name + "@x.test"
			l.commit(user.CreateEntry(account))
			for device := range devices {
				l.sessionOf(name, fmt.Sprint(device))
			}
		}
		stopped := l.growToFive()()

		left := make(chan int, 1)
		go func() {
			l.Drain(t.Context())
			left <- l.clients.Load().Connected
		}()
		time.Sleep(2 * drainAlone)
		if connected := l.clients.Load().Connected; connected <= monitor.DrainWindow {
			t.Errorf("only %d clients are left although no node can take them", connected)
		}

		for _, m := range stopped {
			m.boot()
		}
		if connected := <-left; connected > monitor.DrainWindow {
			t.Errorf("the stop would disconnect %d clients at once", connected)
		}
	})
}

func TestDrainBeforeStopOutlastsAShortOutage(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "local")
		loseQuorum := l.growToFive()
		l.check(l.setDrain(true))
		l.Drain(t.Context())
		loseQuorum()

		time.Sleep(2 * drainAlone)
		if !l.nodeState().Draining {
			t.Error("a short outage has ended the drain")
		}

		time.Sleep(stopAlone)
		if l.nodeState().Draining {
			t.Error("a lasting outage has not ended the drain")
		}
	})
}
