package scenarios_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/feature/presence/composed"
	"muster/feature/telephony/calls"
	callstate "muster/feature/telephony/calls/state"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
)

const (
	rtpAudio      = "<description xmlns='urn:xmpp:jingle:apps:rtp:1' media='audio'/>"
	audioContent  = "<content creator='initiator' name='0'>" + rtpAudio + "</content>"
	screenContent = "<content creator='initiator' name='1'><description xmlns='urn:xmpp:jingle:apps:rtp:1' media='video'><category name='slides'/></description></content>"
	fileContent   = "<content creator='initiator' name='screenshot'><description xmlns='urn:xmpp:jingle:apps:file-transfer:5'/></content>"

	callerJID, calleeJID, partnerJID = "alice@example.com/x", "bob@example.com/x", "pat@partner.example/x"
)

// callMessage has neither a type nor a store hint, as in early versions of XEP-0353.
func callMessage(to, name, inner string) string {
	return fmt.Sprintf("<message to='%s'><%s xmlns='urn:xmpp:jingle-message:0' id='s'>%s</%[2]s></message>", to, name, inner)
}

func jingleIQ(to, action, inner string) string {
	return fmt.Sprintf("<iq type='set' id='j' to='%s'><jingle xmlns='urn:xmpp:jingle:1' action='%s' sid='s'>%s</jingle></iq>", to, action, inner)
}

func sentBy(from, xml string) string { return strings.Replace(xml, " to=", " from='"+from+"' to=", 1) }

type jingleWorld struct {
	*world
	t               *testing.T
	partner         *partner
	alice, bob, pad *client
}

func withJingle(t *testing.T, name string, play func(w *jingleWorld)) {
	t.Run(name, func(t *testing.T) {
		withPartner(t, func(w *world, p *partner) {
			w.startRecording(true)
			j := &jingleWorld{world: w, t: t, partner: p}
			j.steps("users bob carol", "home alice 1", "home bob 2", "befriend alice bob", "online alice/x 1", "online bob/x 3", "online bob/pad 2 urn:xmpp:carbons:2", "online carol/x 1", "forget")
			j.alice, j.bob, j.pad = w.client("alice/x"), w.client("bob/x"), w.client("bob/pad")
			play(j)
		})
	})
}

func (w *jingleWorld) steps(lines ...string) {
	for _, line := range lines {
		w.step(line)
	}
}

func (w *jingleWorld) establish() {
	w.alice.send(callMessage("bob@example.com", "propose", rtpAudio))
	w.bob.send(callMessage(callerJID, "proceed", ""))
	w.alice.send(jingleIQ(calleeJID, "session-initiate", audioContent))
	w.wantOnPhone()
	w.bob.send(jingleIQ(callerJID, "session-accept", audioContent))
	w.wantOnPhone("alice", "bob")
}

// wantOnPhone takes five seconds.
func (w *jingleWorld) wantOnPhone(want ...string) {
	w.t.Helper()
	w.step("wait 5s")
	got := slices.DeleteFunc([]string{"alice", "bob", "carol"}, func(name string) bool {
		return !w.living().router.IsUser(jid.MustParse(at(name))) || w.stateOf(name) != composed.OnThePhone
	})
	if !slices.Equal(got, want) {
		w.t.Errorf("on the phone: %q, want %q", got, want)
	}
}

// wantCalls matches the call records once no call state is left.
func (w *jingleWorld) wantCalls(patterns ...string) {
	w.t.Helper()
	w.step("wait 70s")
	got := slices.DeleteFunc(w.recorded(0), func(r string) bool { return !strings.HasPrefix(r, "call ") })
	if !slices.EqualFunc(got, patterns, func(r, pattern string) bool { return regexp.MustCompile(pattern).MatchString(r) }) {
		w.t.Errorf("recorded %q, want %q", got, patterns)
	}
	if rows := slices.Collect(callstate.Calls.Values(w.living().messages)); len(rows) > 0 {
		w.t.Errorf("rows are left: %v", rows)
	}
}

func (w *jingleWorld) wantGot(c *client, pattern string) {
	w.t.Helper()
	var got []byte
	for _, p := range c.take() {
		got = p.AppendTo(got)
	}
	if !regexp.MustCompile(pattern).Match(got) {
		w.t.Errorf("%s got %s, want %s", c.session.JID(), got, pattern)
	}
}

func TestJingleCall(t *testing.T) {
	withJingle(t, "answered", func(w *jingleWorld) {
		w.establish()
		w.wantGot(w.pad, "<propose.*<sent.*<proceed.*On the phone")
		w.pad.send(callMessage(callerJID, "reject", ""))
		w.pad.send(jingleIQ(callerJID, "session-terminate", "<reason><decline/></reason>"))
		w.pad.send(callMessage(callerJID, "finish", ""))
		w.alice.send(callMessage("bob@example.com/pad", "retract", ""))
		w.client("carol/x").send(jingleIQ(callerJID, "session-terminate", ""))
		w.alice.send(jingleIQ(calleeJID, "description-info", screenContent))
		w.step("wait 4m")
		w.wantOnPhone("alice", "bob")
		if s := w.do("calls.status", nil).(*calls.CallStatus); s.Established != 1 || s.Ringing != 0 {
			w.t.Errorf("status: %+v", s)
		}
		w.bob.send(jingleIQ(callerJID, "session-terminate", ""))
		w.alice.send(callMessage(calleeJID, "finish", ""))
		w.wantOnPhone()
		w.wantGot(w.pad, "<received.*<finish")
		w.wantCalls(`^call alice>bob Call \(audio, screen\) at \S+: answered, duration 4m1\ds$`)
	})
	withJingle(t, "declined after the caller's device has gone", func(w *jingleWorld) {
		w.alice.send(callMessage("bob@example.com", "propose", rtpAudio))
		w.step("lose alice/x")
		w.bob.send(callMessage(callerJID, "reject", ""))
		w.wantGot(w.pad, "<sent.*<reject")
		w.wantCalls("declined$")
	})
	withJingle(t, "nobody can answer for another user", func(w *jingleWorld) {
		w.alice.send(jingleIQ(calleeJID, "session-initiate", audioContent))
		w.alice.send(jingleIQ(calleeJID, "session-accept", audioContent))
		w.alice.send(callMessage(at("carol"), "propose", rtpAudio))
		w.client("carol/x").send(jingleIQ(callerJID, "session-accept", audioContent))
		w.wantOnPhone()
		w.step("wait 3m")
		w.wantCalls("bob.*missed.*timeout", "carol.*failed.*timeout")
	})
	withJingle(t, "signaling in the record", func(w *jingleWorld) {
		w.establish()
		w.bob.send(jingleIQ(callerJID, "session-terminate", "<reason><success/><text>sell now</text></reason>"))
		w.wantCalls("answered")
		var found complianceapi.Found
		w.mustOfficer("search", map[string]any{"types": []string{"chat"}}, &found)
		for _, want := range []string{"[Call signaling: propose]", "[Call signaling: proceed]", "sell now"} {
			if !strings.Contains(fmt.Sprint(found.Records), want) {
				w.t.Errorf("no %q in %+v", want, found.Records)
			}
		}
	})
	withJingle(t, "federated", func(w *jingleWorld) {
		w.fromPartner(sentBy(partnerJID, jingleIQ(callerJID, "session-initiate", audioContent)))
		w.alice.send(jingleIQ(partnerJID, "session-accept", audioContent))
		w.wantOnPhone("alice")
		w.fromPartner(sentBy(partnerJID, callMessage(callerJID, "finish", "")))
		w.wantOnPhone()
		w.bob.send(jingleIQ(partnerJID, "session-initiate", audioContent))
		w.fromPartner(sentBy(partnerJID, jingleIQ(calleeJID, "session-accept", audioContent)))
		w.wantOnPhone("bob")
		w.partner.take()
		w.step("close bob/x")
		w.wantCalls("pat>alice.*answered", "bob>pat.*answered.*session-ended")
		wantSaid(w.t, w.partner, "iq bob set")
	})
	withJingle(t, "through a room", func(w *jingleWorld) {
		room := roomAt(w.t, w.world, 3)
		enter(w.world, room, "alice/x", "bob/x", "bob/pad")
		alice, bob := room.String()+"/alice", room.String()+"/bob"
		w.alice.send(callMessage(bob, "propose", rtpAudio))
		w.pad.send(callMessage(alice, "proceed", ""))
		w.alice.send(jingleIQ(bob, "session-initiate", audioContent))
		w.wantGot(w.pad, "<propose.*session-initiate")
		w.pad.send(jingleIQ(alice, "session-accept", audioContent))
		w.wantOnPhone("alice", "bob")
		w.alice.send("<presence type='unavailable' to='" + alice + "'/>")
		w.alice.send(jingleIQ(bob, "session-terminate", ""))
		w.wantOnPhone()
		w.wantCalls("alice>bob.*answered")
	})
	withJingle(t, "legal hold and rename", func(w *jingleWorld) {
		w.step("set compliance.enabled false")
		w.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{at("bob")}}, nil)
		w.alice.send(callMessage(at("carol"), "propose", rtpAudio))
		w.alice.send(callMessage(at("carol"), "retract", ""))
		w.establish()
		w.must(user.RenameEntry(at("bob"), at("robert")))
		w.wantCalls("alice>robert.*answered")
		var found complianceapi.Found
		if w.mustOfficer("search", map[string]any{"participant": at("robert"), "types": []string{"call"}}, &found); len(found.Records) != 1 {
			w.t.Errorf("found %+v", found.Records)
		}
	})
}

func TestJingleCallEndedByServer(t *testing.T) {
	slow.Test(t)
	for _, c := range []struct {
		name, reason string
		cause        func(w *jingleWorld)
		bobStays     bool
	}{
		{"logout", "session-ended", func(w *jingleWorld) { w.step("close bob/x") }, false},
		{"client crash", "session-ended", func(w *jingleWorld) { w.steps("lose bob/x", "online bob/x", "wait 25s") }, false},
		{"node failure", "session-ended", func(w *jingleWorld) { w.steps("kill 3", "wait 30s") }, false},
		{"disabled", "account-revoked", func(w *jingleWorld) { w.step("disable bob") }, false},
		{"deleted", "account-revoked", func(w *jingleWorld) { w.step("delete bob") }, false},
		{"switched off", "calls-disabled", func(w *jingleWorld) { w.step("set calls.enabled false") }, true},
		{"late retraction", "retracted", func(w *jingleWorld) { w.alice.send(callMessage(calleeJID, "retract", "")) }, true},
		{"wall", "ethical-wall", func(w *jingleWorld) { w.separate() }, true},
		{"block", "blocked", func(w *jingleWorld) {
			w.bob.send("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='alice@example.com'/></block></iq>")
		}, true},
		{"privacy list", "blocked", func(w *jingleWorld) {
			w.bob.privacy("<list name='l'><item action='deny' order='1'><iq/></item></list>")
			w.bob.privacy("<active name='l'/>")
		}, true},
	} {
		withJingle(t, c.name, func(w *jingleWorld) {
			w.establish()
			c.cause(w)
			w.wantOnPhone()
			if w.wantGot(w.alice, "session-terminate"); c.bobStays {
				w.wantGot(w.bob, "session-terminate")
			}
			w.wantCalls(`answered, duration \ds, ended by the server \(` + c.reason)
		})
	}
}

// Node 1 is alice's home, 2 is bob's, 3 has bob's session, and one of them runs the job.
func TestJingleCallSurvivesFailover(t *testing.T) {
	for node := range uint32(3) {
		withJingle(t, fmt.Sprint("node ", node+1), func(w *jingleWorld) {
			w.step("close bob/x")
			bob := w.deviceAt(3, "bob/x")
			w.bob = &client{w: w.world, session: bob.session}
			w.establish()
			switch w.steps(fmt.Sprint("kill ", node+1), "wait 3s"); node + 1 {
			case 1:
				w.step("online alice/new 2")
				w.alice = w.client("alice/new")
				w.alice.send(jingleIQ(calleeJID, "session-info", ""))
			case 3:
				if err := bob.move(1); err != nil {
					w.t.Fatal(err)
				}
			}
			w.wantOnPhone("alice", "bob")
			w.step("wait 3m")
			w.wantOnPhone("alice", "bob")
			w.alice.send(jingleIQ(calleeJID, "session-terminate", ""))
			w.wantOnPhone()
			w.wantCalls(`answered, duration 3m\d+s$`)
		})
	}
}

func TestJingleDoNotDisturb(t *testing.T) {
	const missed = `^<message[^>]*><propose.*<stanza-id.*<delay.*<retract`
	run := func(name string, play func(w *jingleWorld)) {
		withJingle(t, name, func(w *jingleWorld) {
			w.pad.send("<presence><show>dnd</show></presence>")
			w.step("forget")
			play(w)
		})
	}
	run("proposal", func(w *jingleWorld) {
		w.alice.send(callMessage("bob@example.com", "propose", rtpAudio))
		w.steps("wait 30s", "quiet")
		w.alice.send(callMessage("bob@example.com", "retract", ""))
		w.wantGot(w.bob, missed)
		w.wantCalls("missed$")
		w.step("quiet bob/x")
	})
	run("answered from the archive", func(w *jingleWorld) {
		w.alice.send(callMessage("bob@example.com", "propose", rtpAudio))
		w.bob.send(callMessage(callerJID, "proceed", ""))
		w.steps("forget", "wait 61s", "quiet bob/x")
	})
	run("never retracted", func(w *jingleWorld) {
		w.fromPartner(sentBy(partnerJID, callMessage("bob@example.com", "propose", rtpAudio)))
		w.steps("quiet", "wait 61s")
		w.wantGot(w.pad, missed)
		wantSaid(w.t, w.partner)
	})
	run("direct", func(w *jingleWorld) {
		w.alice.send(jingleIQ(calleeJID, "session-initiate", audioContent))
		w.wantGot(w.alice, `"result".*<busy`)
		w.wantGot(w.bob, missed)
		carol := w.client("carol/x")
		carol.send(jingleIQ(calleeJID, "session-initiate", audioContent))
		w.wantGot(carol, `<service-unavailable[^>]*></error></iq>$`)
		w.alice.send(jingleIQ(calleeJID, "session-initiate", fileContent))
		w.wantGot(w.bob, missed+".*file-transfer")
		w.step("wait 3m")
		w.wantCalls("alice>bob.*busy", "carol>bob.*missed")
	})
	run("answered all the same", func(w *jingleWorld) {
		w.bob.send(callMessage(callerJID, "proceed", ""))
		w.alice.send(jingleIQ(calleeJID, "session-initiate", audioContent))
		w.wantGot(w.bob, "session-initiate")
	})
}

func TestJinglePolicy(t *testing.T) {
	withJingle(t, "switches", func(w *jingleWorld) {
		w.step("set calls.screen_sharing false")
		w.establish()
		w.step("forget")
		w.alice.send(jingleIQ(calleeJID, "content-add", screenContent))
		w.wantGot(w.alice, "not-allowed.*screen sharing")
		w.wantOnPhone("alice", "bob")
		w.steps("quiet", "set calls.enabled false", "wait 5s", "forget")
		for _, offer := range []string{callMessage("bob@example.com", "propose", rtpAudio), jingleIQ(calleeJID, "session-initiate", fileContent+audioContent)} {
			w.alice.send(offer)
			w.wantGot(w.alice, "not-allowed")
			w.fromPartner(sentBy(partnerJID, offer))
		}
		wantSaid(w.t, w.partner, "message bob error", "iq bob error")
		w.step("quiet")
		w.alice.send(jingleIQ(calleeJID, "session-initiate", fileContent))
		w.wantGot(w.bob, "file-transfer")
		if !slices.Contains(w.alice.features(domain), "urn:muster:calls:disabled") {
			w.t.Error("the switch is not advertised")
		}
	})
	withJingle(t, "blocked caller", func(w *jingleWorld) {
		w.bob.send("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='alice@example.com'/></block></iq>")
		w.step("forget")
		w.alice.send(callMessage("bob@example.com", "propose", rtpAudio))
		w.wantGot(w.alice, "service-unavailable")
		w.wantCalls("refused$")
		w.step("quiet")
	})
	withJingle(t, "limit", func(w *jingleWorld) {
		carol := w.client("carol/x")
		for i := range callstate.MaxCalls + 1 {
			carol.send(strings.Replace(jingleIQ(calleeJID, "session-initiate", audioContent), "sid='s'", fmt.Sprintf("sid='%d'", i), 1))
		}
		w.wantGot(carol, "resource-constraint")
		w.establish()
	})
}

func TestJingleMessageNamespace1(t *testing.T) {
	message := func(to, name, inner string) string {
		return fmt.Sprintf("<message to='%s' type='chat'><%s xmlns='urn:xmpp:jingle-message:1' id='s'>%s</%[2]s><store xmlns='urn:xmpp:hints'/></message>", to, name, inner)
	}
	const retracted = `<propose.*<retract xmlns=.urn:xmpp:jingle-message:1`
	propose := message("bob@example.com", "propose", rtpAudio)
	for name, xml := range map[string]string{"persisted": propose, "transient": strings.Replace(propose, "<store", "<no-store", 1)} {
		withJingle(t, "do-not-disturb, "+name, func(w *jingleWorld) {
			w.pad.send("<presence><show>dnd</show></presence>")
			w.step("forget")
			w.alice.send(xml)
			w.steps("wait 30s", "quiet", "wait 31s")
			w.wantGot(w.bob, retracted)
		})
	}
	withJingle(t, "switched off", func(w *jingleWorld) {
		w.alice.send(propose)
		w.step("set calls.enabled false")
		w.wantCalls("calls-disabled")
		w.wantGot(w.bob, retracted)
		w.alice.send(propose)
		w.wantGot(w.alice, "<reject xmlns=.urn:xmpp:jingle-message:1.*not-allowed")
		w.step("quiet bob/x")
	})
	withJingle(t, "answered under do-not-disturb", func(w *jingleWorld) {
		w.pad.send("<presence><show>dnd</show></presence>")
		w.alice.send(propose)
		w.bob.send(message(callerJID, "accept", ""))
		w.alice.send(jingleIQ(calleeJID, "session-initiate", audioContent))
		w.bob.send(jingleIQ(callerJID, "session-accept", audioContent))
		w.step("wait 5s")
		w.alice.send(message(calleeJID, "finish", ""))
		w.wantCalls(`answered, duration \d+s$`)
	})
}

func TestJingleMissedCallIsUnread(t *testing.T) {
	for answer, want := range map[[2]string]string{
		{"ringing"}: "alice 1/0", {"proceed"}: "alice 0/0", {"reject"}: "alice 0/0", {"reject", "<reason xmlns='urn:xmpp:jingle:1'><busy/></reason>"}: "alice 1/0",
	} {
		withRoom(t, answer[0], "", func(m *mucRig) {
			m.startRecording(false)
			m.send("alice", "%s", callMessage("bob@example.com", "propose", rtpAudio))
			m.send("bob", "%s", callMessage("alice@example.com", answer[0], answer[1]))
			if got, _ := m.inboxPage("bob", "", ""); !slices.Equal(got, []string{want}) {
				m.t.Errorf("listed %q, want %q", got, want)
			}
		})
	}
}

func TestJingleCallLightsBusyLamp(t *testing.T) {
	o := newOffice(t, 1)
	o.startRecording(false)
	alice, bob := o.login("alice/x"), o.login("bob/x")
	alice.send(jingleIQ(calleeJID, "session-initiate", audioContent))
	bob.send(jingleIQ(callerJID, "session-accept", audioContent))
	o.poll("the call", func() bool { return o.stateOf("alice") == composed.OnThePhone })
	o.do("presence.override", []string{"user=" + at("alice"), "state=do-not-disturb"}) // it does not hide the call
	password := o.phonePassword()
	for event, want := range map[string]string{"presence": "on-the-phone", "dialog": "confirmed"} {
		p := o.phone(1)
		p.login("SUBSCRIBE sip:alice@example.com", password, []string{"To: <sip:alice@example.com>", "Event: " + event, p.contact()}, "")
		if m := p.notified(); !strings.Contains(m.body, want) {
			t.Errorf("want %s: %+v", want, m)
		}
	}
}

func TestJingleWebPush(t *testing.T) {
	withWebPush(t, func(w *webPushWorld) {
		w.startRecording(false)
		w.bob.send(callMessage("alice@example.com", "propose", rtpAudio))
		w.wantPushed(`{"kind":"call","jid":"bob@example.com","sender":"Bob Ray"}`)
		w.bob.send(callMessage("alice@example.com", "retract", ""))
		w.wantPushed(`{"kind":"call","jid":"bob@example.com","sender":"Bob Ray","missed":true,"call":"`)
	})
}
