package main

import (
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http"
	botstate "muster/feature/identity/bots/state"
	"muster/feature/messaging/bots"
	message "muster/feature/messaging/message/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/botapi"
	"muster/internal/testutil/slow"
)

const simBot, botRoom = "ci-bot@" + nodetest.SimDomain, "ops@conference." + nodetest.SimDomain

// createWebhooks returns the secrets of a webhook for alice and one for her room.
func createWebhooks(c *nodetest.Cluster) (secrets []string) {
	c.CreateUsers("alice")
	c.MustDo("bot.create", bots.NewBot{Bot: simBot}, nil)
	c.MustDo("room.create", map[string]string{"room": botRoom, "owner": nodetest.User("alice").String()}, nil)
	for _, to := range []string{nodetest.User("alice").String(), botRoom} {
		var hook bots.Webhook
		c.MustDo("webhook.create", bots.NewWebhook{Name: "CI", To: to, Bot: simBot}, &hook)
		secrets = append(secrets, path.Base(hook.URL))
	}
	time.Sleep(2 * time.Second) // virtual: every node applies the entries
	return secrets
}

func postWebhook(t *testing.T, f *bots.Feature, secret, text string) error {
	_, err := f.PostWebhook(t.Context(), botapi.Request{Secret: secret, Key: text, Body: strings.NewReader(`{"text":"` + text + `"}`)})
	return err
}

// TestWebhookRetries sends each message through all nodes at once while one is killed, and again after all were killed.
func TestWebhookRetries(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		c := m.Add("a", 3)
		secrets, hosts, at := createWebhooks(c), c.Hosts(), nodetest.FeatureOf[*bots.Feature]
		c.SetDelay(2*time.Millisecond, time.Millisecond)
		postAll := func(text string) {
			for _, secret := range secrets {
				c.Until("the retry succeeds", time.Minute, func() bool { return postWebhook(t, at(c.AnyReady()), secret, text) == nil })
			}
		}
		wantStored := func() {
			t.Helper()
			time.Sleep(2 * time.Second)
			if n := message.Messages.Range(c.AnyReady().Node().MessageState()).Count(); n != len(hosts)*len(secrets) {
				t.Fatalf("%d messages are stored", n)
			}
		}
		for i, victim := range hosts {
			var posts sync.WaitGroup
			for _, h := range hosts {
				for _, secret := range secrets {
					f := at(h)
					posts.Go(func() { _ = postWebhook(t, f, secret, fmt.Sprint(i)) })
				}
			}
			time.Sleep(time.Duration(4+4*i) * time.Millisecond)
			victim.Kill(0)
			posts.Wait()
			postAll(fmt.Sprint(i))
			c.StartAll()
		}
		c.KillAll()
		c.StartAll()
		wantStored()
		postAll("0")
		wantStored()

		hosts[1].Kill(0)
		hosts[2].Kill(0)
		for range 3 {
			if err := postWebhook(t, at(hosts[0]), secrets[1], "no quorum"); http.Status(fault.CodeOf(err)) != 503 {
				t.Fatalf("without a quorum: %v", err)
			}
		}
		c.StartAll()
		c.Until("another node raises the alarm", 3*time.Minute, func() bool { return len(at(hosts[1]).Alarms()) == 1 })
		postAll("no quorum")
		c.Until("the alarm clears", 3*time.Minute, func() bool { return len(at(hosts[1]).Alarms()) == 0 })
	})
}

func TestBotsAndPeers(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		secrets, alice := createWebhooks(a), nodetest.User("alice").String()
		a.Must(botstate.GrantEntry(&botstate.Credential{Id: "own", Hash: make([]byte, 32), Name: "Own", Account: alice, Target: botRoom, ByOwner: true}))
		b.CreateUsers("bob")
		m.Peer(a, b)
		bob := b.Login("bob", "pc", nil)
		a.MustDo("message.send", bots.Send{Bot: simBot, To: bob.User.String(), Text: "across"}, nil)
		bob.Expect("across", "urn:muster:bot:0")

		b.Must(config.SetEntry("peering.accept_moves_from", "a", 0))
		a.MustDo("user.move", map[string]any{"users": []string{alice}, "to": "b"}, nil)
		a.Until("the moved creator's webhook ends", 3*time.Minute, func() bool { return botstate.Get(a.AnyReady().Node().State(), "own").Ended != "" })
		if err := postWebhook(t, nodetest.FeatureOf[*bots.Feature](a.AnyReady()), secrets[0], "moved"); !fault.Is(err, fault.Unauthorized) {
			t.Errorf("the webhook for a moved user: %v", err)
		}
	})
}

func TestBotMessageToDisabledPeerUser(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		bob, enabled := nodetest.User("bob").String(), false
		a.MustDo("bot.create", bots.NewBot{Bot: simBot}, nil)
		b.CreateUsers("bob")
		m.Peer(a, b)
		b.Must(user.UpdateEntry(bob, user.Update{IM: &enabled}))
		a.MustDo("message.send", bots.Send{Bot: simBot, To: bob, Text: "disk full"}, nil)
		a.Until("the bounce raises the alarm", time.Minute, func() bool {
			alarms := nodetest.FeatureOf[*bots.Feature](a.AnyReady()).Alarms()
			return len(alarms) == 1 && alarms[0].Name == "bot-bounced"
		})
		if n := message.Messages.Range(b.AnyReady().Node().MessageState()).Count(); n != 0 {
			t.Errorf("the peer stores %d messages", n)
		}
	})
}
