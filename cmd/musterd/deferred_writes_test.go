package main

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/internal/testutil/slow"
	"muster/log/deferred"
)

// office is a cluster of three nodes with one client per user.
type office struct {
	*nodetest.Cluster
	desks []*nodetest.Client
}

func inOffice(t *testing.T, users int, test func(t *testing.T, o *office)) {
	synctest.Test(t, func(t *testing.T) {
		open := nodetest.With(node.Open, func(o *node.Options) { o.Features = features() })
		o := &office{Cluster: nodetest.StartCluster(t, 3, nodetest.ClusterOptions{Open: open, Seed: 7})}

		for i := range users {
			name := fmt.Sprint("user", i)
			o.CreateUsers(name)
			o.desks = append(o.desks, o.Login(name, "desk", o.Hosts()[i/2%3]))
		}
		time.Sleep(time.Second)

		test(t, o)
		o.Verify()
	})
}

// commits counts the records of both logs.
func (o *office) commits() int {
	n := o.Leader().Node()
	return int(n.State().Index() + n.MessageState().Index())
}

func chatLine(to *nodetest.Client, id int) string {
	return fmt.Sprintf("<message type='chat' id='m%d' to='%s'><body>line %[1]d.</body></message>", id, to.User)
}

func chatReport(to *nodetest.Client, element string, id int) string {
	return fmt.Sprintf("<message type='chat' to='%s'><%s id='m%d'/><store xmlns='urn:xmpp:hints'/></message>", to.User, element, id)
}

func receiptFor(to *nodetest.Client, id int) string {
	return chatReport(to, "received xmlns='urn:xmpp:receipts'", id)
}

func markerFor(to *nodetest.Client, id int) string {
	return chatReport(to, "displayed xmlns='urn:xmpp:chat-markers:0'", id)
}

func readPosition(of *nodetest.Client, id int) string {
	return fmt.Sprintf("<iq type='set' id='p%d.'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:xmpp:mds:displayed:0'>"+
		"<item id='%s'><displayed xmlns='urn:xmpp:mds:displayed:0'/></item></publish></pubsub></iq>", id, of.User)
}

// A line of chat is a message, a receipt, a marker, a read position and three delivery confirmations. Only the message
// gets a commit of its own. The others share one per tick and log.
func TestCommitsPerLineOfChat(t *testing.T) {
	slow.Test(t)
	const (
		users     = 60
		seconds   = 3
		perSecond = 25 // ten ticks on two logs, and some reports that a client's next line hurries
	)

	for _, rate := range []int{20, 60} {
		t.Run(fmt.Sprint(rate, " lines per second"), func(t *testing.T) {
			inOffice(t, users, func(t *testing.T, o *office) {
				lines, before := rate*seconds, o.commits()
				pair := func(line int) (from, to *nodetest.Client) { return o.desks[line%users], o.desks[(line+users/2)%users] }

				for i := range lines {
					from, to := pair(i)
					from.Send(chatLine(to, i))
					time.AfterFunc(17*time.Millisecond, func() { to.Send(receiptFor(from, i)) })
					time.AfterFunc(223*time.Millisecond, func() {
						to.Send(markerFor(from, i))
						to.Send(readPosition(from, i))
					})
					time.Sleep(time.Second / time.Duration(rate))
				}
				time.Sleep(time.Second)

				shared := o.commits() - before - lines
				t.Logf("%.2f commits per line, of which %.1f per second are shared", float64(lines+shared)/float64(lines), float64(shared)/seconds)
				if most := perSecond * seconds; shared > most {
					t.Errorf("%d lines took %d commits beside their own; want at most %d", lines, shared, most)
				}

				for i := range lines {
					from, to := pair(i)
					to.Expect(fmt.Sprintf("line %d.", i))
					from.Expect("<received", fmt.Sprintf(`id="m%d"`, i))
					from.Expect("<displayed", fmt.Sprintf(`id="m%d"`, i))
					to.Expect(`type="result"`, fmt.Sprintf("p%d.", i))
				}
			})
		})
	}
}

func TestMessageDoesNotWaitForReports(t *testing.T) {
	inOffice(t, 6, func(t *testing.T, o *office) {
		for i, from := range o.desks { // sessions on their home node and on others
			to := o.desks[(i+1)%len(o.desks)]
			time.Sleep(time.Second)
			time.Sleep(time.Until(deferred.Tick(time.Now())) + deferred.Interval/5)

			from.Send(receiptFor(to, i))
			from.Send(markerFor(to, i))
			from.Send(readPosition(to, i))
			time.Sleep(deferred.Interval / 5)
			if early := to.Received("<received"); len(early) > 0 {
				t.Fatalf("a receipt did not wait for the tick: %s", early)
			}

			from.Send(chatLine(to, i))
			time.Sleep(deferred.Interval / 2)
			got := to.Received(`type="chat"`)
			if len(got) != 3 || got[2] != to.Expect("<body>") {
				t.Fatalf("before the tick, %s has %q; want two reports and then the message", to.Name(), got)
			}
		}
	})
}
