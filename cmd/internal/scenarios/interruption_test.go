package scenarios_test

import (
	"strings"
	"testing"
	"time"

	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

const (
	askAlerts    = "<alerts xmlns='urn:muster:chat'/>"
	notifyAnyway = "<message type='headline' id='a' to='alice@example.com'><attention xmlns='urn:xmpp:attention:0'/></message>"

	// Virtual time begins on a Saturday, at 00:00 UTC.
	quietUntilOne = "<alerts xmlns='urn:muster:chat' zone='UTC'><quiet day='5' from='22:00' to='01:00'/></alerts>"
)

// wantPause checks the attributes of the answer about alice's alerts.
func (c *client) wantPause(paused, until, interruptible string) {
	c.w.t.Helper()
	answer := c.request(aliceJID, "get", askAlerts)
	payload, _ := answer.Payload()
	if el := answer.Element(payload); answer.IsError() || el.Attr("paused") != paused || el.Attr("until") != until || el.Attr("interruptible") != interruptible {
		c.w.t.Errorf("%s got %s, want %q %q %q", c.session.JID(), answer.Inner, paused, until, interruptible)
	}
}

// wantSummary checks that the browser and the app each get one summary.
func (w alertWorld) wantSummary(after time.Duration, count string) {
	w.t.Helper()
	time.Sleep(after)
	w.wantPushed(`"unread":` + count)
	w.wantApp("Unread messages: " + count)
}

func withAbsentAlice(t *testing.T, play func(w alertWorld)) {
	withAlerts(t, func(w alertWorld) {
		w.step("befriend alice bob")
		w.leaveDesk()
		play(w)
	})
}

// TestOneRuleForAlerts: the open page, Web Push and the app agree, whatever pauses the alerts.
func TestOneRuleForAlerts(t *testing.T) {
	slow.Test(t)
	silentIn := func(w alertWorld, what string) {
		w.desk.choose("alerts", "<alerts xmlns='urn:muster:chat' silent-in-"+what+"='true'/>")
	}
	for name, c := range map[string]struct {
		begin func(w alertWorld)
		end   string
		until string
	}{
		"quiet hours": {func(w alertWorld) { w.desk.choose("alerts", quietUntilOne) }, "wait 56m", "2000-01-01T01:00:00Z"},
		"desk phone":  {func(w alertWorld) { w.step("phone alice desk dnd") }, "phone alice desk hangs-up", ""},
		"override": {func(w alertWorld) {
			w.step("do presence.override user=alice@example.com state=do-not-disturb")
		}, "do presence.override user=alice@example.com state=automatic", ""},
		"call": {func(w alertWorld) {
			silentIn(w, "calls")
			w.step("phone alice desk on-the-phone")
		}, "phone alice desk hangs-up", ""},
		"meeting": {func(w alertWorld) {
			silentIn(w, "meetings")
			w.steps("meeting alice 0s 30m busy", "wait 6m")
		}, "wait 20m", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withAbsentAlice(t, func(w alertWorld) {
				w.desk.wantPause("", "", "")
				c.begin(w)
				w.desk.wantPause("true", c.until, "")
				w.bob.wantPause("true", c.until, "true")

				w.bob.write("one")
				w.bob.write("two")
				wantReceived(t, w.desk, "one", "two")
				w.wantBoth(5 * time.Minute)

				w.step(c.end)
				w.wantSummary(5*time.Second, "2")
				w.desk.wantPause("", "", "")
				w.wantBoth(time.Hour)
			})
		})
	}
}

func TestNeverSilencesAClosedBrowser(t *testing.T) {
	withAbsentAlice(t, func(w alertWorld) {
		w.desk.choose("settings", "<settings xmlns='urn:muster:chat' notify='never'/>")
		w.bob.write("one")
		w.wantApp("one")
		time.Sleep(5 * time.Minute)
		w.wantPushed()

		w.desk.choose("settings", "<settings xmlns='urn:muster:chat' notify='all'/>")
		w.bob.write("two")
		w.wantPushed("two")
	})
}

func TestCallsAndMeetingsAlertByDefault(t *testing.T) {
	withAbsentAlice(t, func(w alertWorld) {
		w.steps("meeting alice 0s 30m busy", "wait 6m", "phone alice desk on-the-phone")
		w.desk.wantPause("", "", "")
		w.bob.write("one")
		w.wantBoth(time.Minute, "one")
	})
}

func TestQuietHours(t *testing.T) {
	slow.Test(t)
	for name, play := range map[string]func(w alertWorld){
		"what is read meanwhile is not counted": func(w alertWorld) {
			w.bob.write("one")
			w.readChat()
			w.wantBoth(2 * time.Hour)
		},
		"the summary survives a failover": func(w alertWorld) {
			w.bob.write("one")
			w.steps("wait 20m", "kill 2")
			w.wantBoth(39 * time.Minute)
			w.wantSummary(2*time.Minute, "1")
			w.wantBoth(time.Hour)
		},
		"removing them ends the pause": func(w alertWorld) {
			w.bob.write("one")
			w.wantBoth(time.Minute)
			w.desk.choose("alerts", askAlerts)
			w.wantSummary(5*time.Second, "1")
		},
		"a disabled user gets no summary": func(w alertWorld) {
			w.bob.write("one")
			w.step("disable alice")
			w.wantBoth(2 * time.Hour)
		},
		"notify anyway is rate-limited": func(w alertWorld) {
			w.bob.send(notifyAnyway)
			w.wantPushed(`"urgent":true`)
			w.wantApp("")
			wantReceived(w.t.(*testing.T), w.desk, "attention")
			w.bob.wantPause("true", "2000-01-01T01:00:00Z", "")

			w.bob.send(notifyAnyway)
			wantReceived(w.t.(*testing.T), w.bob, string(stanza.ResourceConstraint))
			w.wantBoth(11 * time.Minute)
			w.bob.wantPause("true", "2000-01-01T01:00:00Z", "true")
		},
		"the recipient turns notify anyway off": func(w alertWorld) {
			w.desk.choose("alerts", strings.Replace(quietUntilOne, "zone=", "no-attention='true' zone=", 1))
			w.bob.wantPause("true", "2000-01-01T01:00:00Z", "")
			w.bob.send(notifyAnyway)
			wantReceived(w.t.(*testing.T), w.bob, string(stanza.NotAcceptable))
			w.wantBoth(time.Minute)
		},
		"a stranger learns nothing and cannot interrupt": func(w alertWorld) {
			w.steps("users carol", "online carol/pc 1")
			carol := w.client("carol/pc")
			carol.wantPause("", "", "")
			carol.send(notifyAnyway)
			carol.quiet("carol")
			w.wantBoth(time.Minute)
		},
		"a blocked contact learns nothing": func(w alertWorld) {
			w.desk.request("", "set", "<block xmlns='urn:xmpp:blocking'><item jid='bob@example.com'/></block>")
			if answer := w.bob.request(aliceJID, "get", askAlerts); strings.Contains(string(answer.Inner), "paused") {
				w.t.Errorf("bob got %s", answer.Inner)
			}
			w.bob.send(notifyAnyway)
			w.wantBoth(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAbsentAlice(t, func(w alertWorld) {
				w.desk.choose("alerts", quietUntilOne)
				play(w)
			})
		})
	}
}
