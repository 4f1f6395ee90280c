package main

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	roster "muster/feature/contacts/roster/state"
	"muster/internal/testutil/slow"
)

// followerUser creates a user whose home node does not lead the control log.
func followerUser(t *testing.T, c *nodetest.Cluster) (string, *nodetest.Host) {
	t.Helper()
	for _, name := range numbered("user", 10) {
		c.CreateUsers(name)
		home, _ := c.Leader().Node().Router().HomeOf(nodetest.User(name))
		for _, h := range c.Hosts() {
			if h != c.Leader() && h.Node().Router().Node() == home.Node {
				return name, h
			}
		}
	}
	t.Fatal("the leader is every user's home node")
	return "", nil
}

// commitUnnoticed has a client's stanza change its roster, while its home node receives nothing.
func commitUnnoticed(c *nodetest.Cluster, home *nodetest.Host, cl *nodetest.Client, xml string) {
	control := c.Leader().Node().State()
	before := roster.Version(control, cl.User)
	for _, h := range c.Hosts() {
		if h != home {
			c.Cut(h, home)
		}
	}
	cl.Send(xml)
	c.Until("the entry is committed", trafficWait, func() bool { return roster.Version(control, cl.User) > before })
}

func subscriptionTo(cl *nodetest.Client, typ, status string) string {
	return "<presence type='" + typ + "' to='" + cl.User.String() + "'><status>" + status + "</status></presence>"
}

// expectSubscriptions checks that a client gets one stanza of each type, and that none is left to be sent.
func expectSubscriptions(t *testing.T, from *nodetest.Cluster, cl *nodetest.Client, types ...string) {
	t.Helper()
	for _, typ := range types {
		cl.Expect(`type="` + typ + `"`)
	}
	from.Until("the outbox is empty", trafficWait, func() bool { return len(roster.AllUnsent(controlOf(from))) == 0 })
	from.Heal()
	from.StartAll()
	time.Sleep(5 * time.Second)

	for _, typ := range types {
		if got := cl.Received(`type="` + typ + `"`); len(got) != 1 {
			t.Errorf("%s received %v", cl.Name(), got)
		}
	}
}

func TestSubscriptionOutlivesItsProposer(t *testing.T) {
	slow.Test(t)
	for _, where := range []string{"local", "peer"} {
		for _, action := range []string{"subscribe", "subscribed", "remove"} {
			t.Run(where+"/"+action, func(t *testing.T) {
				inMesh(t, func(t *testing.T, m *nodetest.Mesh) { testProposerDies(t, m, where == "peer", action) })
			})
		}
	}
}

func testProposerDies(t *testing.T, m *nodetest.Mesh, onPeer bool, action string) {
	a := m.Add("a", 3)
	name, home := followerUser(t, a)
	b := a
	if onPeer {
		b = m.Add("b", 1)
	}
	b.CreateUsers("bob")
	if onPeer {
		m.Peer(a, b)
	}
	sender, bob := a.Login(name, "desk", home), b.Login("bob", "desk", b.Leader())
	phone := a.Login(name, "phone", a.Leader())
	time.Sleep(3 * time.Second) // the first resynchronization

	exchange := func(from, to *nodetest.Client, typ string) {
		from.Send(subscriptionTo(to, typ, "setup"))
		to.Expect(`type="` + typ + `"`)
	}
	status := "hello"
	xml, want := subscriptionTo(bob, action, status), []string{action}
	switch action {
	case "subscribe":
		phone.Disconnect(true) // its new home would repeat a request to a peer (RFC 6121 section 3.1.2)
	case "subscribed":
		exchange(bob, sender, "subscribe")
		status = strings.Repeat("x", roster.MaxRequest)
		xml = subscriptionTo(bob, action, status)
	case "remove":
		exchange(bob, sender, "subscribe")
		exchange(sender, bob, "subscribed")
		exchange(sender, bob, "subscribe")
		exchange(bob, sender, "subscribed")
		xml = "<iq type='set' id='r'><query xmlns='jabber:iq:roster'><item jid='bob@sim.test' subscription='remove'/></query></iq>"
		want, status = []string{"unsubscribe", "unsubscribed"}, ""
	}
	time.Sleep(time.Second)

	commitUnnoticed(a, home, sender, xml)
	home.Kill(100)

	expectSubscriptions(t, a, bob, want...)
	bob.Expect(`type="`+want[0]+`"`, status)
	presence := bob.Received("<presence", name+"@sim.test/phone")
	online := len(presence) > 0 && !strings.Contains(presence[len(presence)-1], "unavailable")
	if online != (action == "subscribed") {
		t.Errorf("the contact received %v", presence)
	}
}

// The proposal times out, and the retries find no quorum.
func TestSubscriptionWithUnknownOutcomeDoesNotBounce(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a := m.Add("a", 3)
		name, home := followerUser(t, a)
		a.CreateUsers("bob")
		sender, bob := a.Login(name, "desk", home), a.Login("bob", "desk", a.Leader())
		bob.Send(subscriptionTo(sender, "subscribe", "setup"))
		sender.Expect(`type="subscribe"`)
		time.Sleep(time.Second)

		commitUnnoticed(a, home, sender, subscriptionTo(bob, "subscribed", "hello"))
		time.Sleep(25 * time.Second)

		expectSubscriptions(t, a, bob, "subscribed")
		if got := sender.Received(`type="error"`); got != nil {
			t.Errorf("the sender received %v", got)
		}
	})
}
