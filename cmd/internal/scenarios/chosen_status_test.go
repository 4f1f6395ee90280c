package scenarios_test

import (
	"strings"
	"testing"
	"time"

	"muster/feature/presence/composed"
)

const webChatCaps = "<c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='urn:muster:chat' ver='x'/>"

// wantShown checks the show and the status of the last presence that a client has from one of alice's resources.
func (c *client) wantShown(resource, show, status string) {
	c.w.t.Helper()
	p := c.lastFrom(aliceJID + "/" + resource)
	if p == nil {
		c.w.t.Fatalf("no presence from %s", resource)
	}

	for name, want := range map[string]string{"show": show, "status": status} {
		_, got, _ := strings.Cut(string(p.Inner), "<"+name+">")
		if got, _, _ = strings.Cut(got, "<"); got != want {
			c.w.t.Errorf("%s has the %s %q, want %q", resource, name, got, want)
		}
	}
}

func TestClosedTabFollowsTheLatestStatus(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		w.steps("login alice/closed 1", "login alice/open 2")
		open := w.client("alice/open")
		open.choose("current", "<status xmlns='urn:muster:chat' show='dnd'>Surgery</status>")
		w.step("alice/closed > <presence>" + webChatCaps + "</presence>")
		bob.wantShown("closed", "dnd", "Surgery")

		open.choose("current", "<status xmlns='urn:muster:chat' show='free'/>")
		bob.wantShown("closed", "", "")
		bob.wantPause("", "", "")

		open.choose("current", "<status xmlns='urn:muster:chat' show='away' until='2000-01-01T00:10:00Z'>Lunch</status>")
		bob.wantShown("closed", "away", "Lunch")
		time.Sleep(10 * time.Minute)
		bob.wantShown("closed", "", "")
	})
}

func TestAnotherClientEndsDoNotDisturb(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		w.step("login alice/desk 1")
		w.client("alice/desk").choose("current", "<status xmlns='urn:muster:chat' show='dnd'/>")
		w.steps("alice/desk > <presence><show>away</show></presence>", "alice/desk > <presence/>")
		bob.wantPause("true", "", "true")

		w.steps("alice/desk > <presence><show>dnd</show></presence>", "alice/desk > <presence/>")
		w.settle()
		bob.wantPause("", "", "")
	})
}

func TestDisconnectedClientYields(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		w.steps("login alice/laptop 1", "alice/laptop > <presence><show>dnd</show></presence>")
		w.settle()
		w.client("alice/laptop").session.SetUnreachable(time.Now())
		w.settle()
		if got := w.explain(aliceJID).State; got != composed.DoNotDisturb {
			t.Errorf("alone, the disconnected client results in %s", got)
		}

		w.step("online alice/phone 2")
		bob.wantShown(composed.Resource, "", "Available")
		bob.wantPause("", "", "")

		w.client("alice/laptop").session.SetUnreachable(time.Time{})
		if p := bob.lastFrom(aliceJID + "/" + composed.Resource); p.Type != "unavailable" {
			t.Errorf("the resumed client is still overruled by %s", p.Inner)
		}
	})
}

func TestLaterChoiceOverrulesAnotherClient(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		const doNotDisturb = "alice/jabber > <presence><show>dnd</show></presence>"
		w.steps("login alice/jabber 1", doNotDisturb, "login alice/web 2", "alice/web > <presence>"+webChatCaps+"</presence>", "wait 1m")
		web := w.client("alice/web")
		web.choose("current", "<status xmlns='urn:muster:chat' show='auto'/>")
		bob.wantPause("true", "", "true")

		web.choose("current", "<status xmlns='urn:muster:chat' show='free'/>")
		bob.wantShown(composed.Resource, "", "Available")
		bob.wantPause("", "", "")

		w.steps("wait 1m", doNotDisturb)
		bob.wantPause("true", "", "true")
		if p := bob.lastFrom(aliceJID + "/" + composed.Resource); p.Type != "unavailable" {
			t.Errorf("the later Do not disturb is overruled by %s", p.Inner)
		}
	})
}
