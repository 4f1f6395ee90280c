package scenarios_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	cucm "muster/feature/identity/cucm/state"
	"muster/feature/telephony/callcontrol"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/testutil/freeport"
	"muster/monitor/health"
)

func (o *callOffice) hasAlarm(prefix string) bool {
	for id, n := range o.nodes {
		all := o.services[id].(health.Reporter).Alarms()
		for _, f := range n.features {
			if f, ok := f.(*callcontrol.Feature); ok {
				all = append(all, f.Alarms()...)
			}
		}
		if slices.ContainsFunc(all, func(a health.Alarm) bool { return strings.HasPrefix(a.Name, prefix) }) {
			return true
		}
	}
	return false
}

func TestCallControlSources(t *testing.T) {
	o := newCallOffice(t, 1)
	_, desk, far := o.call(o.session(1, "alice", "8001"), "8002")

	conn, err := net.ListenPacket("udp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	other := *far
	other.a = &userAgent{phone: &phone{o: o.office, conn: conn}, t: t, seen: map[string]bool{}}
	for _, method := range []string{"BYE", "INVITE", "INFO"} {
		other.ask(method, "", "403")
	}

	o.trust("127.0.0.2")
	far.ask("OPTIONS", "", "200") // the trunk that was called needs no trust
	other.ask("BYE", "", "200")
	desk.accepts("BYE", "")
}

// TestCallControlServices controls calls from a session on another node than the one that has them.
func TestCallControlServices(t *testing.T) {
	o := newCallOffice(t, 2)
	c := o.session(2, "alice", "8001")
	id := o.do("callcontrol.dial", []string{"user=alice@example.com", "number=8002"}).(*callcontrol.Dialed).Call
	desk, far := o.connect(c, "8002")
	c.request("SnapshotDevice", element("snapshotObject", "8001"), id, ">connected<")
	c.refused("RetrieveCall", connection("callToBeRetrieved", id), "invalidConnectionState")
	o.session(1, "bob", "8002").refused("ClearConnection", connection("connectionToBeCleared", id), "invalidConnectionID")

	c.begin("HoldCall", connection("callToBeHeld", id))
	far.reply(far.expect("INVITE"), "488 Not Acceptable Here", "")
	far.expect("ACK")
	c.final("INFO", "200", "requestIncompatibleWithObject")

	c.begin("ConsultationCall", connection("existingCall", id)+element("consultedDevice", "8003"))
	far.accepts("INVITE", audio("8002", "inactive"), "a=inactive")
	desk.accepts("INVITE", audio("8001", "inactive"), "a=inactive")
	far.expect("ACK")
	active := callIDOf(c.succeeds("ConsultationCall"))
	c.event("Held")
	secondDesk, third := o.connect(c, "8003")

	c.begin("ReconnectCall", connection("activeCall", active)+connection("heldCall", id))
	secondDesk.accepts("BYE", "")
	third.accepts("BYE", "")
	desk.accepts("INVITE", audio("8001", "sendrecv"), "Content-Length:0")
	far.accepts("INVITE", audio("8002", "sendrecv"), "m=audio 8001", "a=sendrecv")
	c.succeeds("ReconnectCall")
	c.event("ConnectionCleared", active)
	c.event("Retrieved", id)

	transfer := func(outcome string) {
		c.begin("SingleStepTransferCall", connection("activeCall", id)+element("transferredTo", "sip:8004@elsewhere.example?Subject=x"))
		far.reply(far.expect("REFER", "Refer-To:<sip:8004@"+o.pbx.conn.LocalAddr().String()+";transport=udp>"), "202 Accepted", "")
		c.succeeds("SingleStepTransferCall")
		far.ask("NOTIFY", "SIP/2.0 "+outcome, "200", "Event: refer", "Content-Type: message/sipfrag")
	}
	c.refused("SingleStepTransferCall", connection("activeCall", id)+element("transferredTo", "+19005550100"), "invalidDestination")
	transfer("486 Busy Here")
	transfer("200 OK")
	c.event("Transfered", "tel:8004")
	desk.accepts("BYE", "")
	far.accepts("BYE", "")

	_, desk, far = o.call(c, "8002")
	far.ask("BYE", "", "200")
	desk.accepts("BYE", "")
	c.event("ConnectionCleared", "normalClearing")
}

func TestCallControlFailures(t *testing.T) {
	o := newCallOffice(t, 1)
	first := o.userAgent(1)
	o.configure(fmt.Sprintf("trunks=%s/udp %s/udp", first.conn.LocalAddr(), o.pbx.conn.LocalAddr()))
	c := o.session(1, "alice", "8001")
	c.request("MakeCall", callTo("8002")+element("autoOriginate", "doNotPrompt"))
	c.event("ServiceInitiated")
	d, invite := first.invited("INVITE", "8001")
	d.reply(invite, "503 Service Unavailable", "")
	d, invite = o.pbx.invited("INVITE", "8001")
	o.pbx.contains(invite, "Answer-Mode:Auto")
	d.reply(invite, "486 Busy Here", "")
	c.event("Failed", "<cause>busy<")
	c.event("ConnectionCleared")
	if !o.hasAlarm("callcontrol-trunk/" + first.conn.LocalAddr().String()) {
		t.Error("no alarm for the trunk")
	}
	if got := o.do("callcontrol.status", nil).(*callcontrol.Status).Nodes[0].Problem; !strings.Contains(got, first.conn.LocalAddr().String()) {
		t.Errorf("the status does not name the failed trunk: %q", got)
	}

	// The phone answers just as the call is cleared.
	o.configure(fmt.Sprintf("trunks=%s/udp", o.pbx.conn.LocalAddr()))
	id := callIDOf(c.request("MakeCall", callTo("8002")))
	c.event("ServiceInitiated")
	d, invite = o.pbx.invited("INVITE", "8001")
	d.reply(invite, "180 Ringing", "")
	c.request("ClearConnection", connection("connectionToBeCleared", id))
	c.event("ConnectionCleared")
	d.accepts("CANCEL", "")
	d.reply(invite, "200 OK", audio("8001", "sendrecv"))
	d.expect("ACK", "a=inactive")
	d.accepts("BYE", "")

	o.configure("ring_timeout=1s")
	c.request("MakeCall", callTo("8002"))
	c.event("ServiceInitiated")
	c.event("Failed", "callNotAnswered")
	c.event("ConnectionCleared")
}

func TestCallControlIncoming(t *testing.T) {
	o := newCallOffice(t, 2, "line_prefix=99")
	c := o.session(1, "alice", "8001")
	line := element("device", "tel:8001")
	if features := c.request("GetCSTAFeatures", "", "<makeCall>").body; strings.Contains(features, "answerCall") || strings.Contains(features, "orwarding") {
		t.Errorf("advertised without callcontrol.inbound: %s", features)
	}
	c.refused("GetForwarding", line, "serviceNotSupported")
	o.configure("inbound=true")
	c.request("GetCSTAFeatures", "", "<answerCall>", "<deflectCall>", "<setForwarding>", "<setDoNotDisturb>")
	dial := func(number string) *peerDialog {
		d := o.pbx.dialog(2, "8009", number)
		d.local = `"Keller, M" ` + d.local
		d.send("INVITE", audio("8009", "sendrecv"), sdpContent, "Diversion: <sip:8500@pbx>;reason=no-answer", "Privacy: id")
		return d
	}
	ring := func(headers ...string) (id string, caller, desk *peerDialog, invite sipMessage) {
		caller = dial("8001")
		desk, invite = o.pbx.invited("INVITE", "998001")
		desk.reply(o.pbx.contains(invite, "m=audio 8009", `From:"Keller, M" <sip:8009@`, "Diversion:<sip:8500@pbx>;reason=no-answer", "Privacy:id"), "180 Ringing", "", headers...)
		return callIDOf(c.event("Delivered", "tel:8009", ">alerting<")), caller, desk, invite
	}
	answered := func(caller, desk *peerDialog, invite sipMessage) {
		desk.reply(invite, "200 OK", audio("8001", "sendrecv"))
		caller.final("INVITE", "200", "m=audio 8001")
		c.succeeds("AnswerCall")
		c.event("Established")
		desk.ask("BYE", "", "200")
		caller.accepts("BYE", "")
		c.event("ConnectionCleared")
	}

	id, caller, desk, invite := ring("Allow-Events: talk, hold")
	c.begin("AnswerCall", connection("callToBeAnswered", id))
	desk.accepts("NOTIFY", "", "Event:talk")
	answered(caller, desk, invite)

	id, caller, desk, invite = ring()
	c.begin("AnswerCall", connection("callToBeAnswered", id))
	desk.cancelled(invite)
	desk, invite = o.pbx.invited("INVITE", "998001")
	answered(caller, desk, o.pbx.contains(invite, "answer-after=0"))

	id, caller, desk, invite = ring("Allow-Events: talk")
	c.begin("AnswerCall", connection("callToBeAnswered", id))
	desk.accepts("NOTIFY", "", "Event:talk") // but the phone rings on until the caller gives up
	caller.send("CANCEL", "")
	desk.cancelled(invite)
	c.final("INFO", "200", "<CSTAErrorCode")
	c.event("ConnectionCleared")

	id, caller, desk, invite = ring()
	c.request("DeflectCall", connection("callToBeDiverted", id)+element("newDestination", "8003"))
	caller.final("INVITE", "302", "Contact:<sip:8003@", "reason=deflection", "reason=no-answer")
	desk.cancelled(invite)
	c.event("Diverted", "tel:8003")

	_, caller, desk, invite = ring()
	caller.send("CANCEL", "")
	caller.final("INVITE", "487")
	desk.cancelled(invite)
	c.event("ConnectionCleared", "callCancelled")

	c.request("SetDoNotDisturb", line+element("doNotDisturbOn", "true"))
	c.event("DoNotDisturb", ">true<")
	c.request("GetDoNotDisturb", line, ">true<")
	dial("8001").final("INVITE", "486")
	forward := line + element("activateForward", "true")
	c.refused("SetForwarding", forward+element("forwardDN", "+4930123"), "invalidDestination")
	c.request("SetForwarding", forward+element("forwardDN", "+15550100"))
	c.event("Forwarding", "tel:+15550100")
	c.request("GetForwarding", line, "tel:+15550100")
	dial("8001").final("INVITE", "302", "Contact:<sip:+15550100@")
	o.configure("allowed_numbers=8XXX")
	dial("8001").final("INVITE", "486")
	if lines := o.do("callcontrol.show", []string{"user=alice@example.com"}).(*callcontrol.Lines).Lines; lines[0].Forward != "" {
		t.Errorf("forwarding to a rejected number is shown as active: %+v", lines)
	}
	dial("8777").final("INVITE", "404")
	o.do("callcontrol.reset", []string{"user=alice@example.com"})
	c.event("Forwarding", ">false<")
	c.event("DoNotDisturb", ">false<")

	caller = dial("8001")
	desk, invite = o.pbx.invited("INVITE", "998001")
	dial("8001").final("INVITE", "482") // the PBX routes the phone's leg back
	desk.reply(invite, "482 Loop Detected", "")
	caller.final("INVITE", "480")
}

// TestCallControlTrunkReport: the test distinguishes a failed redundant trunk from an outage.
func TestCallControlTrunkReport(t *testing.T) {
	o := newCallOffice(t, 1)
	pbx, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer pbx.Close()
	go func() {
		for buf := make([]byte, 4096); ; {
			n, from, err := pbx.ReadFrom(buf)
			if err != nil {
				return
			}
			_, headers, _ := strings.Cut(string(buf[:n]), "\r\n")
			_, _ = pbx.WriteTo([]byte("SIP/2.0 200 OK\r\n"+headers), from)
		}
	}()
	up, down := pbx.LocalAddr().String()+"/udp", freeport.Address(t)
	for trunks, want := range map[string]string{up: "is ready", down + " " + up: "can place calls, but", down: "cannot place calls"} {
		o.configure("trunks=" + trunks)
		o.await("the test says: "+want, func() bool {
			report := o.do("callcontrol.test", nil).(*operation.TestReport)
			return strings.Contains(report.Text, want) && report.Failed == (trunks != up)
		})
	}
}

// TestCallControlNodeFailure: calls that Muster did not place are reported from dialog events, and so is a controlled
// call after its node has died. The dead node's sessions are unknown elsewhere.
func TestCallControlNodeFailure(t *testing.T) {
	o := newCallOffice(t, 2)
	lost := o.session(2, "alice", "8001")
	o.configure("dialog_events=true")
	c := o.session(1, "alice", "8001")
	var events *peerDialog
	for subscribe := (sipMessage{}); events == nil || events.node != o.at[1]; events.reply(subscribe, "200 OK", "", "Expires: 600") {
		events, subscribe = o.pbx.invited("SUBSCRIBE", "8001")
	}
	notify := func(state, peer string) {
		events.ask("NOTIFY", fmt.Sprintf(`<dialog-info xmlns="urn:ietf:params:xml:ns:dialog-info" version="%d" state="full"><dialog id="%[3]s" direction="recipient">`+
			`<state>%[2]s</state><remote><identity>sip:%[3]s@pbx</identity></remote></dialog></dialog-info>`, events.seq, state, peer),
			"200", "Event: dialog", "Subscription-State: active", "Content-Type: application/dialog-info+xml")
	}
	notify("early", "8009")
	observed := callIDOf(c.event("Delivered", "tel:8009"))
	notify("confirmed", "8009")
	c.event("Established", observed)
	c.refused("HoldCall", connection("callToBeHeld", observed), "invalidConnectionID")
	notify("terminated", "8009")
	c.event("ConnectionCleared", observed)
	events.ask("NOTIFY", "<dialog-info", "400", "Event: dialog", "Content-Type: application/dialog-info+xml")

	id := callIDOf(lost.request("MakeCall", callTo("8002")))
	o.connect(c, "8002")
	notify("confirmed", "8002") // the same call: no event
	o.die(2)
	o.down(2)
	c.event("ConnectionCleared", id, "networkNotObtainable")
	c.event("Originated", "tel:8002")
	c.event("Established")
	lost.node = o.at[1]
	lost.ask("INFO", cstaBody("GetCSTAFeatures", ""), "481", cstaType)
	o.call(c, "8003")

	c.send("BYE", "")
	events.accepts("SUBSCRIBE", "", "Expires:0")
}

func TestCallControlGuards(t *testing.T) {
	o := newCallOffice(t, 2, "calls_per_hour=3")
	c := o.session(1, "alice", "")
	c.refused("MonitorStart", element("monitorObject", element("deviceObject", "tel:8002")), "invalidDeviceID")
	c.refused("MakeCall", element("callingDevice", "8002")+element("calledDirectoryNumber", "8003"), "invalidDeviceID")
	c.refused("MonitorStop", element("monitorCrossRefID", "1"), "invalidMonitorCrossRefID")
	c.refused("ConferenceCall", "", "serviceNotSupported")
	for _, number := range []string{"", "8002&#13;&#10;Route: x", "sip:bob@example.com", "+19005550100", "0049301", "8001"} {
		c.refused("MakeCall", callTo(number), "invalidDestination")
	}
	o.session(2, "alice", "").refused("MakeCall", callTo("8002"), "performanceLimitExceeded")
	if !o.hasAlarm("callcontrol-rate-limited") {
		t.Error("no alarm for the rate limit")
	}
	if trail := fmt.Sprintf("%+v", o.do("audit.list", nil)); !strings.Contains(trail, "MakeCall user=alice@example.com line=8001 number=+19005550100") {
		t.Errorf("not audited: %s", trail)
	}

	o.must(cucm.LinesEntry([]cucm.Holder{{Address: "bob@example.com", Lines: []cucm.Line{{Number: `\+15550102`}, {Number: "8102", Primary: true, NoCTI: true}}}}))
	o.session(1, "bob", "+15550102").refused("SnapshotDevice", element("snapshotObject", "8102"), "invalidDeviceID")

	status := cstaBody("RequestSystemStatus", "")
	c.ask("INFO", status[:40], "400", cstaType)
	c.ask("INFO", "hello", "415", "Content-Type: text/plain")
	c.ask("REFER", "", "405")
	open := func(name, body, want string, headers ...string) {
		t.Helper()
		c.a.dialog(1, name, name).ask("INVITE", body, want, append(headers, cstaType)...)
	}
	open("alice", `<RequestSystemStatus xmlns="urn:x"/>`, "400")
	open("alice", status, "400", "Session-Expires: soon")
	open("alice", status, "422", "Session-Expires: 10")
	open("alice", cstaBody("RequestSystemStatus", "<extensions><privateData><private><line>tel:8002</line></private></privateData></extensions>"), "403")
	open("nobody", status, "403")
	o.addUser("carol", false)
	open("carol", status, "403")
	o.configure("enabled=false")
	open("alice", status, "415")
	if _, err := o.tryOperation("callcontrol.dial", &callcontrol.Dial{User: "bob@example.com", Number: "8001"}); !fault.Is(err, fault.NotAllowed) {
		t.Errorf("while it is off: %v", err)
	}
	o.configure("enabled=true")
	o.trust("")
	open("alice", status, "401")
}

// TestCallControlRevocation: the session and the call that still rings end with the user's right.
func TestCallControlSessionsAreEndedWithTheOthers(t *testing.T) {
	o := newCallOffice(t, 2)
	end := func(address string) {
		if _, err := o.nodes[1].router.TerminateSessions(t.Context(), jid.MustParse(address)); err != nil {
			t.Fatal(err)
		}
	}
	open := func() (count int) {
		for _, n := range o.do("callcontrol.status", nil).(*callcontrol.Status).Nodes {
			count += n.Sessions
		}
		return count
	}
	here, there := o.session(1, "alice", "8001"), o.session(2, "alice", "8001")

	end("alice@example.com/desk")
	end("bob@example.com")
	if got := open(); got != 2 {
		t.Fatalf("%d sessions remain after others were ended", got)
	}

	end("alice@example.com")
	here.accepts("BYE", "")
	there.accepts("BYE", "")
	if got := open(); got != 0 {
		t.Errorf("%d sessions remain", got)
	}
}

func TestCallControlRevocation(t *testing.T) {
	const alice = "alice@example.com"
	o, off := newCallOffice(t, 1), false
	other := verifier(32)
	other.StoredKey[0] = 1
	for _, revoke := range []func(){
		func() { o.must(user.PasswordEntry(alice, other, verifier(20))) },
		func() { o.line("alice", "8005") },
		func() { o.configure("enabled=false") },
		func() { o.must(user.UpdateEntry(alice, user.Update{IM: &off})) },
		func() { o.must(user.EraseEntry(alice)); o.addUser("alice", false) },
	} {
		c := o.session(1, "alice", "8001")
		c.request("MakeCall", callTo("8002"))
		c.event("ServiceInitiated")
		desk, invite := o.pbx.invited("INVITE", "8001")
		desk.reply(invite, "180 Ringing", "")
		revoke()
		c.accepts("BYE", "")
		desk.cancelled(invite)
		o.must(user.EraseEntry(alice))
		o.addUser("alice", false)
		o.line("alice", "8001")
		o.configure("enabled=true")
	}
	c := o.session(1, "alice", "8001")
	o.trust("192.0.2.7")
	c.accepts("BYE", "")
	o.await("all sessions and calls are gone", func() bool {
		n := o.do("callcontrol.status", nil).(*callcontrol.Status).Nodes[0]
		return n.Sessions+n.Monitors+n.Calls == 0
	})
}
