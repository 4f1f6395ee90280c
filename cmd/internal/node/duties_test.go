package node

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/fsm/audit"
	"muster/fsm/user"
	"muster/internal/jid"
)

const labDuty = "desk@x.test"

// newDutyLab has a vacant duty that bob may hold.
func newDutyLab(t *testing.T) *lab {
	l := newLab(t, "local")
	l.do("usergroup.add", url.Values{"group": {"Team"}, "users": {"bob@x.test"}})
	l.do("duty.create", url.Values{"duty": {labDuty}, "name": {"Desk"}, "group": {"Team"}})
	return l
}

func (l *lab) putOnDuty(until string) {
	l.admin("POST", "/operations/duty.take", `{"duty":"`+labDuty+`","users":["bob@x.test"],"until":"`+until+`"}`)
}

// offHook has CUCM report a call of bob's.
func (l *lab) offHook() {
	l.trunk().must("PUBLISH", "Event: presence\r\nContent-Type: application/pidf+xml\r\n",
		"<presence xmlns='urn:ietf:params:xml:ns:pidf' entity='sip:bob@x.test'><tuple id='t'><status><basic>open</basic></status></tuple>"+
			"<person xmlns='urn:ietf:params:xml:ns:pidf:data-model' id='p'><activities xmlns='urn:ietf:params:xml:ns:pidf:rpid'><on-the-phone/></activities></person></presence>")
}

func TestDutyOnSIPLamps(t *testing.T) { nodetest.Run(t, testDutyOnSIPLamps) }

func testDutyOnSIPLamps(t *testing.T) {
	l := newDutyLab(t)
	watcher := func(event string) *sipPeer {
		p := l.trunk()
		p.user, p.to = labUser, "<sip:"+labDuty+">"
		p.must("SUBSCRIBE", "Event: "+event+"\r\n", "")
		return p
	}
	presence, lamp := watcher("presence"), watcher("dialog")
	shows := func(want string) {
		for body := ""; !strings.Contains(body, want); {
			headers := presence.Exchange("", "NOTIFY sip:.*?\r\n(.*?CSeq:.*?\r\n)")
			body = presence.Exchange("SIP/2.0 200 OK\r\n"+headers+"Content-Length: 0\r\n\r\n", "\r\n\r\n(.*?</presence>)")
		}
	}
	shows("<basic>closed</basic>")
	lamp.awaitNotify("dialog-info")

	l.sessionOf("bob", "pc").Exchange("<presence/>", "<presence")
	l.putOnDuty("")
	shows("<basic>open</basic>")

	l.offHook()
	shows("on-the-phone")
	lamp.awaitNotify("<state>confirmed</state>")

	l.do("duty.release", url.Values{"duty": {labDuty}})
	shows("<basic>closed</basic>")
	if body := lamp.awaitNotify("dialog-info"); strings.Contains(body, "confirmed") {
		t.Errorf("the lamp of a vacant duty is lit: %s", body)
	}
}

func TestDutyInPresenceAPIs(t *testing.T) { nodetest.Run(t, testDutyInPresenceAPIs) }

func testDutyInPresenceAPIs(t *testing.T) {
	l := newDutyLab(t)
	l.enable("pws.enabled")
	l.set("pws.callback_networks", "127.0.0.1")
	app := l.application("crm")
	key := l.pwsLogin("lea", app, "")
	callback, calls := l.callbackServer()
	subscription := l.watch(app, callback, "lea", key, labDuty)

	seen := int64(0)
	shows := func(basic string, rest ...string) {
		t.Helper()
		l.await("the presence web service does not report "+basic, func() bool {
			return calls.Load() > seen && strings.Contains(l.rest("GET", "/users/lea/presence/basic/subscriptions/"+subscription, key, ""), ">"+basic+"<")
		})
		seen = calls.Load()
		l.contains("presence.list", l.admin("POST", "/operations/presence.list", `{"users":["`+labDuty+`"]}`), rest...)
	}
	shows("UNAVAILABLE", "offline", "Nobody is on duty")

	l.sessionOf("bob", "pc").Exchange("<presence/>", "<presence")
	l.putOnDuty("8h")
	shows("AVAILABLE", "Available: bob (until ")

	l.do("duty.release", url.Values{"duty": {labDuty}})
	shows("UNAVAILABLE", "Nobody is on duty")
	l.contains("a login as the duty", l.rest("PUT", "/users/desk/session", app, ""), "<code>")
}

func TestDutyRefusesSIP(t *testing.T) { nodetest.Run(t, testDutyRefusesSIP) }

func testDutyRefusesSIP(t *testing.T) {
	const text = "Content-Type: text/plain\r\n"
	l := newDutyLab(t)
	l.putOnDuty("")

	sender := l.trunk()
	sender.user, sender.to = labUser, "<sip:"+labDuty+">"
	response := sender.request("MESSAGE", text, "Help")
	if !strings.HasPrefix(response, "403") || !strings.Contains(response, "use a chat client") {
		t.Errorf("a message to the duty: %s", response)
	}

	asDuty := l.trunk()
	asDuty.user = jid.MustParse(labDuty)
	l.expect("a registration", asDuty.request("REGISTER", "", ""), "403 ")
	asDuty.to = "<sip:lea@x.test>"
	l.expect("a message from the duty", asDuty.request("MESSAGE", text, "Hello"), "403 ")
}

func TestDutyShiftsAreAudited(t *testing.T) { nodetest.Run(t, testDutyShiftsAreAudited) }

func testDutyShiftsAreAudited(t *testing.T) {
	l := newDutyLab(t)
	l.putOnDuty("5s")

	var entries []string
	l.await("the end of the shift is not audited", func() bool {
		entries = nil
		audit.ScanBack(l.State(), 0, func(e audit.Event) bool {
			if strings.HasPrefix(e.Operation, "duty.") && e.Operation != "duty.create" {
				entries = append(entries, e.Operation+" "+e.Subject+" by "+e.Actor)
			}
			return true
		})
		return len(entries) > 1
	})

	if want := "duty.release " + labDuty + " bob@x.test by duty-shifts"; len(entries) != 2 || !slices.Contains(entries, want) {
		t.Errorf("the audit log has %q, want a takeover and %q", entries, want)
	}
}

func TestCUCMSkipsADeletedDutysJID(t *testing.T) { nodetest.Run(t, testCUCMSkipsADeletedDutysJID) }

func testCUCMSkipsADeletedDutysJID(t *testing.T) {
	l := newDutyLab(t)
	l.do("duty.delete", url.Values{"duty": {labDuty}})
	l.startCUCM()

	l.cm.Change("add", "desk", "pat")
	l.wake()
	l.await("the other user is not created", func() bool { return user.Exists(l.State(), "pat@x.test") })
	l.await("the refusal is not reported", func() bool { return strings.Contains(fmt.Sprint(l.status()), "deleted duty") })
	if user.Exists(l.State(), labDuty) {
		t.Error("a user has the JID of a deleted duty")
	}
}
