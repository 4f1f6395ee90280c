package scenarios_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/fsm/restore"
	"muster/internal/admin/backupsapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/router/jobs"
	"muster/router/stanza"
)

// TestConfirmRestoreWhileStarting: a node that has not applied the restore record yet must not report success.
func TestConfirmRestoreWhileStarting(t *testing.T) {
	w := emptyWorld(t)
	w.node = w.newNode(1, nil)
	w.nodes[1] = w.node
	w.logs.Create(log.NewestVersion, 1)
	if out, err := w.tryOperation("backup.confirm-restore", &operation.None{}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("while starting: %+v, %v", out, err)
	}

	w.must(restore.RecordEntry(restore.Source{ClusterID: "c-0"}))
	w.base.Announce("1.2.3")
	if err := w.router.Start(); err != nil {
		t.Fatal(err)
	}
	w.runLeaderJobs()
	defer w.close()
	if operate[backupsapi.Done](w, "backup.confirm-restore", &operation.None{}); restore.Pending(w.machine) {
		t.Error("the started node did not confirm the restore")
	}
}

func (w *world) markRestored() {
	w.must(restore.RecordEntry(restore.Source{ClusterID: "c-0"}))
	w.settle()
}

func TestUnconfirmedRestoreSendsNothingToPartners(t *testing.T) {
	slow.Test(t)
	withPartner(t, func(w *world, p *partner) {
		for _, n := range w.nodes {
			go n.router.Jobs().Run(w.t.Context(), func(where jobs.Placement) bool { return where == jobs.EveryNode })
		}
		alice := w.login("alice/desk")
		w.fromPartner("<presence from='bob@partner.example' to='alice@example.com' type='subscribe'/>")
		alice.send("<presence to='bob@partner.example' type='subscribed'/>")
		time.Sleep(time.Second)
		p.take()

		p.turn(true)
		alice.send("<message to='bob@partner.example' type='chat'><body>queued</body></message>")
		time.Sleep(time.Second)
		w.markRestored()
		p.turn(false)
		alice.take()

		alice.send("<presence/>")
		alice.send("<message to='bob@partner.example' type='chat'><body>new</body></message>")
		alice.send("<iq to='bob@partner.example' type='get' id='ping'><ping xmlns='urn:xmpp:ping'/></iq>")
		time.Sleep(2 * time.Hour) // beyond federation.patience
		wantSaid(t, p)
		refused := slices.DeleteFunc(alice.take(), func(p *stanza.Packet) bool { return !p.IsError() })
		if len(refused) != 1 || !strings.Contains(string(refused[0].Inner), "restored from a backup") {
			t.Errorf("only the request must fail: %v", refused)
		}

		time.AfterFunc(time.Second, w.lagControlLog(2, 3)) // one of them sends to bob
		w.must(restore.ConfirmEntry())
		time.Sleep(5 * time.Second)

		// The presence answers a probe of the server's own, so RFC 6120 section 10.1 does not order it among the messages.
		got := p.take()
		messages := slices.DeleteFunc(slices.Clone(got), func(said string) bool { return said == "presence alice" })
		if len(got) != 3 || !slices.Equal(messages, []string{"message alice queued", "message alice new"}) {
			t.Errorf("the partner got %q, not both messages in order and one presence", got)
		}
	})
}

func TestUnconfirmedRestoreSendsNothingOverSIP(t *testing.T) {
	slow.Test(t)
	g, alice := federatedWith(t, 1, "simple")
	inbound, _ := g.befriend(alice, g.partner(1), sipPat)
	_ = g.services[1].Stop(context.Background())
	g.must(restore.RecordEntry(restore.Source{ClusterID: "c-0"}))
	g.lock.Lock()
	g.requests = nil
	g.lock.Unlock()

	g.start(1)
	alice.send("<message to='" + sipPat + "' type='chat'><body>queued</body></message>")
	time.Sleep(2 * time.Second)
	g.lock.Lock()
	if len(g.requests) > 0 {
		t.Errorf("the partner got %v", g.requests)
	}
	g.lock.Unlock()

	g.must(restore.ConfirmEntry())
	g.gets("MESSAGE", "queued")
	g.gets("NOTIFY", inbound.headers["call-id"], sipOpen)
	g.gets("SUBSCRIBE sip:" + sipPat)
}

func TestUnconfirmedRestoreSendsNoPush(t *testing.T) {
	pushWorld(t, 1, func(w *world, alice, bob, relay *client) {
		alice.mu.Lock()
		alice.asleep = true
		alice.mu.Unlock()
		w.markRestored()
		bob.write("one")
		time.Sleep(3 * time.Minute)
		if p := relay.notified(); p != nil {
			t.Errorf("the push service got %s", p.AppendTo(nil))
		}

		w.must(restore.ConfirmEntry())
		bob.write("two")
		if relay.notified() == nil {
			t.Error("no notification after the confirmation")
		}
	})

	withWebPush(t, func(w *webPushWorld) {
		w.markRestored()
		w.bob.write("one")
		w.wantPushed()

		w.must(restore.ConfirmEntry())
		w.bob.write("two")
		w.wantPushed(`"kind":"chat"`)
	})
}
