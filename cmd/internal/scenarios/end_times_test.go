package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/presence/composed"
	"muster/feature/presence/endtime"
	"muster/internal/admin/composedapi"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

func (w *world) steps(lines ...string) {
	w.t.Helper()
	for _, line := range lines {
		w.step(line)
	}
}

// withColleagues is a cluster in which bob is online and a contact of alice. Her home is node 2, and his is node 3.
func withColleagues(t *testing.T, play func(w *world, bob *client)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.steps("users alice bob carol", "home alice 2", "home bob 3", "befriend alice bob", "online bob/pad 3")
		play(w, w.client("bob/pad"))
	})
}

// lastFrom returns the last presence from a JID that a client has received, or nil.
func (c *client) lastFrom(from string) (last *stanza.Packet) {
	c.w.settle()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.seen {
		if p.Kind == stanza.KindPresence && p.From.String() == from {
			last = p
		}
	}
	return last
}

func (w *world) explain(user string) *composedapi.Explained {
	w.t.Helper()
	return w.do("presence.explain", []string{"user=" + user}).(*composedapi.Explained)
}

// wantEnd checks alice's state and its end on XMPP, in presence.explain and in presence.list.
func (w *world) wantEnd(watcher *client, resource string, state composed.State, end time.Time) {
	w.t.Helper()
	want := endtime.Format(end)
	if p := watcher.lastFrom(aliceJID + "/" + resource); p == nil || p.Type != "" || endtime.Format(endtime.Of(p)) != want {
		w.t.Errorf("the watcher has %v, want the end %q", p, want)
	}
	if got := w.explain(aliceJID); got.State != state || got.Until != want {
		w.t.Errorf("presence.explain has %s until %q, want %s until %q", got.State, got.Until, state, want)
	}
	if got := fmt.Sprint(w.do("presence.list", []string{"users=" + aliceJID})); !strings.Contains(got, want) {
		w.t.Errorf("presence.list has %s, want the end %q", got, want)
	}
}

func TestEndTimes(t *testing.T) {
	slow.Test(t)
	var unknown time.Time
	for name, play := range map[string]func(w *world, bob *client){
		"meetings within five minutes are one": func(w *world, bob *client) {
			start := time.Now()
			w.calendars.meet(aliceJID, 0, 30*time.Minute, "busy")
			w.calendars.meet(aliceJID, 35*time.Minute, time.Hour, "busy")
			w.calendars.meet(aliceJID, 66*time.Minute, 2*time.Hour, "busy")
			w.steps("set calendar.spread 0s", "wait 10m")
			w.wantEnd(bob, "Status", composed.InAMeeting, start.Add(time.Hour))

			w.step("wait 22m")
			w.wantEnd(bob, "Status", composed.InAMeeting, start.Add(time.Hour))

			w.step("wait 30m")
			w.wantEnd(bob, "desk", composed.Available, unknown)
		},
		"the delay that spreads the load is not shown": func(w *world, bob *client) {
			end := time.Now().Add(time.Hour)
			w.calendars.meet(aliceJID, 0, time.Hour, "busy")
			w.steps("set calendar.spread 30s", "wait 10m")
			w.wantEnd(bob, "Status", composed.InAMeeting, end)
		},
		"a failover keeps the end": func(w *world, bob *client) {
			end := time.Now().Add(time.Hour)
			w.steps("meeting alice 0s 1h busy", "wait 10m", "kill 2", "wait 1m")
			w.wantEnd(bob, "Status", composed.InAMeeting, end)
		},
		"the setting applies at once": func(w *world, bob *client) {
			end := time.Now().Add(time.Hour)
			w.steps("meeting alice 0s 1h busy", "wait 10m", "set presence.end_times false", "wait 5s")
			w.wantEnd(bob, "Status", composed.InAMeeting, unknown)

			w.steps("set presence.end_times true", "wait 5s")
			w.wantEnd(bob, "Status", composed.InAMeeting, end)
		},
		"the opt-out hides the meeting": func(w *world, bob *client) {
			w.steps("meeting alice 0s 1h busy", "wait 10m", "do calendar.person user=alice@example.com calendar=off", "wait 1m")
			w.wantEnd(bob, "desk", composed.Available, unknown)
		},
		"an override": func(w *world, bob *client) {
			end := time.Now().Add(30 * time.Minute)
			w.step("do presence.override user=alice@example.com state=busy minutes=30")
			w.wantEnd(bob, "Status", composed.Busy, end)
		},
		"a lease is no end": func(w *world, bob *client) {
			w.step("do endpoint.set user=alice@example.com endpoint=theatre state=busy seconds=600")
			w.wantEnd(bob, "Status", composed.Busy, unknown)
		},
		"a renewal does not pass the stated end": func(w *world, bob *client) {
			end := time.Now().Add(15 * time.Minute)
			w.steps("do endpoint.set user=alice@example.com endpoint=theatre state=busy seconds=600 ends="+endtime.Format(end),
				"wait 9m", "do endpoint.renew user=alice@example.com endpoint=theatre seconds=3600")
			w.wantEnd(bob, "Status", composed.Busy, end)

			w.step("wait 7m")
			w.wantEnd(bob, "desk", composed.Available, unknown)
		},
		"a timed status": func(w *world, bob *client) {
			end := time.Now().Add(time.Hour)
			w.client("alice/desk").send("<presence><show>dnd</show><expires xmlns='urn:muster:chat' at='" + endtime.Format(end) + "'/></presence>")
			w.wantEnd(bob, "desk", composed.DoNotDisturb, end)

			w.step("wait 61m")
			w.wantEnd(bob, "desk", composed.Available, unknown)
		},
		"a client cannot write the element": func(w *world, bob *client) {
			w.client("alice/desk").send("<presence><until xmlns='urn:muster:presence:0' at='2100-01-01T00:00:00Z'/></presence>")
			w.wantEnd(bob, "desk", composed.Available, unknown)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withColleagues(t, func(w *world, bob *client) {
				w.steps("set presence.end_times true", "online alice/desk 1")
				play(w, bob)
			})
		})
	}
}

// TestEndTimesAreOffByDefault: meetings that are five minutes apart also stay two.
func TestEndTimesAreOffByDefault(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		w.steps("online alice/desk 1", "meeting alice 0s 30m busy", "meeting alice 35m 1h busy", "wait 10m")
		w.wantEnd(bob, "Status", composed.InAMeeting, time.Time{})

		w.step("wait 22m")
		w.wantEnd(bob, "desk", composed.Available, time.Time{})
	})
}

func TestSIPWatcherGetsEndTime(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	o.steps("set presence.end_times true", "do presence.override user=alice@example.com state=in-a-meeting minutes=30")
	o.poll("the override", func() bool { return o.explain(aliceJID).Until != "" })

	watcher := o.phone(1)
	watcher.subscribe("", "Event: presence", "Expires: 600", "Accept: application/pidf+xml")
	if got, want := watcher.notified().body, `activities until="`+o.explain(aliceJID).Until+`"`; !strings.Contains(got, want) {
		t.Errorf("the document lacks %s:\n%s", want, got)
	}
}

func TestFederatedContactGetsNoEndTime(t *testing.T) {
	var sent client // has what leaves the cluster
	withPeer(t, func(p *stanza.Packet, done func(error)) {
		done(sent.Deliver(p))
	}, func(w *world, alice *client) {
		sent.w = w
		w.step("set presence.end_times true")
		w.fromPeer("<presence type='subscribe' from='remy@example.com' to='alice@example.com'/>")
		alice.send("<presence type='subscribed' to='remy@example.com'/>")
		alice.send("<presence><show>dnd</show><expires xmlns='urn:muster:chat' at='2031-01-01T00:00:00Z'/></presence>")
		w.steps("do presence.override user=alice@example.com state=busy minutes=30", "wait 5s", "do presence.override user=alice@example.com state=automatic",
			"users carol", "do absence.set user=alice@example.com message=On_leave until=2031-01-18 deputy=carol", "wait 5s")
		alice.send("<presence type='unavailable'/>")
		w.step("wait 5s")

		wantStatus(t, sent.lastFrom(aliceJID), "On leave")
		for _, p := range sent.take() {
			if xml := string(p.AppendTo(nil)); strings.Contains(xml, "urn:muster") || strings.Contains(xml, "2031") || strings.Contains(xml, "carol") {
				t.Errorf("the federated contact got %s", xml)
			}
		}
	})
}

func TestPriorityDecidesBetweenAwayAndAvailable(t *testing.T) {
	const idle = "<idle xmlns='urn:xmpp:idle:1' since='2000-01-01T00:00:00Z'/>"
	withColleagues(t, func(w *world, _ *client) {
		w.steps("online alice/desk 1", "online alice/phone 2")
		for _, c := range []struct {
			desk, phone string
			want        composed.State
		}{
			{"<show>away</show>", "<priority>5</priority>", composed.Available},
			{"<show>away</show><priority>5</priority>", "", composed.Away},
			{"<show>away</show>", "", composed.Away},
			{"<show>away</show><priority>5</priority>" + idle, "", composed.Available},
			{"<show>dnd</show>", "<priority>5</priority>", composed.DoNotDisturb},
		} {
			w.client("alice/desk").send("<presence>" + c.desk + "</presence>")
			w.client("alice/phone").send("<presence>" + c.phone + "</presence>")
			if got := w.stateOf("alice"); got != c.want {
				t.Errorf("desk %q and phone %q: %s, want %s", c.desk, c.phone, got, c.want)
			}
		}
	})
}

func TestUnreachableSessionIsAway(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		w.step("online alice/desk 1")
		alice := w.client("alice/desk")
		alice.send("<presence><status>Writing</status></presence>")

		alice.session.SetUnreachable(time.Now())
		p := bob.lastFrom(aliceJID + "/desk")
		wantStatus(t, p, "Writing")
		if !strings.Contains(string(p.Inner), "<show>away</show>") || !p.Has(stanza.NSIdle, "idle") || w.stateOf("alice") != composed.Away {
			t.Errorf("without a connection: %s, composed %s", p.Inner, w.stateOf("alice"))
		}

		alice.session.SetUnreachable(time.Time{})
		if p := bob.lastFrom(aliceJID + "/desk"); p.Has(stanza.NSClient, "show") || p.Has(stanza.NSIdle, "idle") || w.stateOf("alice") != composed.Available {
			t.Errorf("after the resumption: %s, composed %s", p.Inner, w.stateOf("alice"))
		}
	})
}

// TestMeetingsEndWithoutLogEntries counts the entries of both logs while the meetings of many users end.
func TestMeetingsEndWithoutLogEntries(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.step("set presence.end_times true")
		w.meetTogether(100)
		w.step("wait 119m")
		if got := w.explain("user042@" + domain); got.State != composed.InAMeeting || got.Until == "" {
			t.Fatalf("before the end: %+v", got)
		}

		entries := func() int {
			return len(w.logs.Control.Records()) + len(w.logs.Messages.Records())
		}
		w.noProbes.Store(true)
		before := entries()
		w.step("wait 5m")
		if got := entries() - before; got != 0 || w.stateOf("user042") != composed.Offline {
			t.Errorf("%d log entries, and the state is %s", got, w.stateOf("user042"))
		}
	})
}
