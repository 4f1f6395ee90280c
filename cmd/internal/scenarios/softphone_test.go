package scenarios_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"muster/edges"
	messages "muster/feature/messaging/message/state"
	"muster/feature/telephony/softphone"
	"muster/fsm/user"
	"muster/internal/operation"
	"muster/internal/sip/media"
)

var pbxAudio = audio("9000", "sendrecv")

func TestSoftphoneOutgoing(t *testing.T) {
	withSoftphone(t, "early media, answer and hangup", func(w *softphoneWorld) {
		w.steps(`name alice Alice "Al" Adler`)
		s, d, invite := w.dial(w.alice, "+1-408-555-0100", "+14085550100")
		w.pbx.contains(invite, `From:"Alice \"Al\" Adler" <sip:8001@`, `P-Asserted-Identity:"Alice`, "m=audio 7000")
		d.reply(invite, "180 Ringing", "")
		s.want(`type="result".*<ringing`)
		d.reply(invite, "183 Session Progress", pbxAudio)
		s.want(`session-accept.*<early`)
		w.wantOnPhone()
		s.info("hold")
		s.want("out-of-order")
		d.reply(invite, "200 OK", pbxAudio+"a=rtpmap:8 PCMA/8000\r\n")
		d.expect("ACK")
		s.want(`<active.*description-info`)
		w.wantOnPhone("alice")
		s.action("session-terminate", "<reason><success/></reason>")
		d.accepts("BYE", "")
		s.want(`type="result"`, "<finish")
		w.wantOnPhone()
		w.wantReleased()
		w.wantCalls(`^call alice>\+1\S+ Call \(audio\) at \S+: answered, duration [56]s$`)
	})
	withSoftphone(t, "the other party hangs up", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		d.ask("BYE", "", "200")
		s.want("session-terminate.*<success", "<finish")
		s.action("session-info", "")
		s.want("item-not-found.*unknown-session")
		w.wantReleased()
		if n := len(w.alice.archive("").ids); n != 3 {
			w.t.Errorf("%d messages in the archive, want propose, proceed and finish", n)
		}
	})
	withSoftphone(t, "the user gives up", func(w *softphoneWorld) {
		s, d, invite := w.dial(w.alice, "8500", "8500")
		d.reply(invite, "180 Ringing", "")
		s.action("session-terminate", "<reason><cancel/></reason>")
		s.message("retract", "")
		d.cancelled(invite)
		s.want(`<reject.*<cancel`)
		s, d, invite = w.dial(w.alice, "8501", "8501")
		d.reply(invite, "180 Ringing", "")
		s.message("retract", "")
		d.accepts("CANCEL", "")
		d.reply(invite, "200 OK", pbxAudio) // too late
		d.expect("ACK")
		d.accepts("BYE", "")
		w.propose(w.alice, "8502").want("<proceed") // and never initiates
		w.wantReleased()
		w.wantCalls("missed$", "missed$", "missed$")
	})
	withSoftphone(t, "failures", func(w *softphoneWorld) {
		for _, c := range [][2]string{{"486 Busy", "busy"}, {"603 Decline", "declined"}, {"480 Away", "no-answer"}, {"404 Unknown", "invalid-number"},
			{"403 No", "not-allowed"}, {"488 No", "incompatible"}, {"500 Oops", "unavailable"}} {
			s, d, invite := w.dial(w.alice, "8500", "8500")
			d.reply(invite, c[0], "")
			s.want(`session-terminate.*<text>\w.*code="`+c[1]+`"`, `<reject.*code="`+c[1]+`"`)
		}
		s, d, invite := w.dial(w.alice, "8500", "8500")
		d.reply(invite, "200 OK", pbxAudio+"a=rtpmap:18 G729/8000\r\n")
		d.accepts("BYE", "")
		s.want(`no common codec.*code="incompatible"`)
		s, d, invite = w.dial(w.alice, "8500", "8500")
		d.reply(invite, "180 Ringing", "")
		w.step("wait 146s")
		d.cancelled(invite)
		s.want(`code="no-answer"`)
		s, d = w.connect(w.alice, "8500")
		w.lastAudio().options.Failed(media.ErrClientTimeout)
		d.accepts("BYE", "")
		s.want(`code="media-failed"`)
		w.wantReleased()
		w.wantCalls("busy$", "declined$", "missed$", "failed$", "refused$", "failed$", "failed$", "failed$", "missed$", "answered")
	})
	withSoftphone(t, "trunk failover and no ports", func(w *softphoneWorld) {
		w.step("set softphone.trunks 127.0.0.1:5091/udp 127.0.0.1:5090/udp")
		w.agentAt("127.0.0.1:5091") // silent
		_, d := w.connect(w.alice, "8500")
		d.ask("BYE", "", "200")
		w.mu.Lock()
		w.noPorts = true
		w.mu.Unlock()
		s := w.propose(w.alice, "8500")
		s.peer = s.want(`from="([^"]+@softphone[^"]+)"[^>]*><proceed`)[1]
		s.action("session-initiate", audioContent)
		s.want(`code="unavailable"`)
		status := fmt.Sprint(w.do("softphone.status", nil))
		for _, want := range []string{"softphone-trunk/127.0.0.1:5091", "softphone-media"} {
			if !strings.Contains(w.alarms(), want) || !strings.Contains(status, "5091") || !strings.Contains(status, "all ports are in use") {
				w.t.Errorf("no %s in %s; status %s", want, w.alarms(), status)
			}
		}
	})
	withSoftphone(t, "redirects", func(w *softphoneWorld) {
		redirect := func(d *peerDialog, invite sipMessage, target string) {
			invite.headers["CSeq"] += "\r\nContact: <sip:" + target + "@127.0.0.1:5099>" // before the PBX's own
			d.reply(invite, "302 Moved", "")
		}
		s, d, invite := w.dial(w.alice, "8500", "8500")
		redirect(d, invite, "8600")
		d, invite = w.pbx.invited("INVITE", "8600")
		redirect(d, invite, "+19005550100")
		s.want(`code="not-allowed"`)
		s, d, invite = w.dial(w.alice, "8500", "8500")
		redirect(d, invite, "9911")
		s.want(`code="emergency"`)
		s, d, invite = w.dial(w.alice, "8500", "8500")
		for range 5 {
			redirect(d, invite, "8500")
			d, invite = w.pbx.invited("INVITE", "8500")
		}
		redirect(d, invite, "8500")
		s.want(`482.*code="unavailable"`)
		w.wantNoInvite()
	})
}

func TestSoftphoneSession(t *testing.T) {
	withSoftphone(t, "hold", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		s.info("hold")
		d.reply(d.expect("INVITE", "a=sendonly"), "488 No", "")
		s.want(`not-acceptable.*hold-failed`)
		if offer := string(w.lastAudio().OfferTrunk()); !strings.Contains(offer, "sendrecv") {
			w.t.Errorf("the audio stays on hold: %s", offer)
		}
		s.info("hold")
		held := d.expect("INVITE", "a=sendonly")
		d.reply(held, "100 Trying", "")
		d.ask("INVITE", pbxAudio, "491", sdpContent)
		d.reply(held, "200 OK", audio("9000", "recvonly"))
		s.info("hold")
		s.want(`type="result".*type="result"`)
		s.info("unhold")
		d.accepts("INVITE", pbxAudio, "a=sendrecv")
		s.want(`type="result"`)

		d.ask("INVITE", audio("9000", "sendonly"), "200", sdpContent)
		s.want("<hold")
		d.ask("INVITE", pbxAudio+"a=rtpmap:18 G729/8000\r\n", "488", sdpContent)
		d.send("INVITE", "") // CUCM resumes without an offer
		d.a.contains(d.a.next(func(m sipMessage) bool {
			return m.status() == "200 OK" && m.headers["CSeq"] == fmt.Sprint(d.seq, " INVITE")
		}), "m=audio 7000")
		d.send("ACK", pbxAudio, sdpContent)
		s.want("<unhold")
		d.ask("UPDATE", pbxAudio+"a=rtpmap:8 PCMA/8000\r\n", "200", sdpContent)
		s.want("description-info")
		d.ask("REFER", "", "405", "Refer-To: <sip:+19005550100@example.com>")

		w.step("set sip.trunks 192.0.2.1")
		d.ask("INVITE", pbxAudio, "200", sdpContent) // from the address that answered
		stranger := *d
		stranger.a = w.agentAt("127.0.0.2:5090")
		stranger.ask("INVITE", pbxAudio, "403", sdpContent)
		w.wantOnPhone("alice")
	})
	withSoftphone(t, "transfer", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		for number, code := range map[string]string{"+19005550100": "not-allowed", "9-911": "emergency", "bob": "invalid-number"} {
			s.transfer(number)
			s.want(`type="error".*code="` + code + `"`)
		}
		s.transfer("8600")
		d.reply(d.expect("REFER"), "403 Forbidden", "")
		s.want(`type="error".*transfer-failed`)
		refer := func(outcome string) {
			s.transfer("8600")
			d.reply(d.expect("REFER", "Refer-To:<sip:8600@127.0.0.1:5090;transport=udp>", "Referred-By:<sip:8001@"), "202 Accepted", "")
			s.want(`type="result"`)
			d.ask("NOTIFY", "SIP/2.0 100 Trying", "200", "Event: refer", "Content-Type: message/sipfrag")
			d.ask("NOTIFY", "SIP/2.0 "+outcome, "200", "Event: refer", "Content-Type: message/sipfrag")
		}
		refer("486 Busy Here")
		s.want(`session-info.*transfer-failed.*busy`)
		refer("200 OK")
		s.want(`session-terminate.*<success/><transferred`)
		d.accepts("BYE", "")
		w.wantReleased()
	})
	withSoftphone(t, "session timers", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500", "Session-Expires: 120;refresher=uac", "Require: timer")
		w.step("wait 55s")
		d.reply(d.expect("INVITE", "Supported:timer"), "200 OK", pbxAudio, "Session-Expires: 120;refresher=uas")
		w.step("wait 100s")
		d.ask("UPDATE", "", "422", "Supported: timer", "Session-Expires: 10")
		w.pbx.contains(d.ask("UPDATE", "", "200", "Supported: timer", "Session-Expires: 120;refresher=uac"), "Session-Expires:120;refresher=uac")
		w.step("wait 100s")
		w.wantOnPhone("alice")
		d.accepts("BYE", "")
		s.want("stopped responding")
	})
	withSoftphone(t, "only the call's client controls it", func(w *softphoneWorld) {
		s, d := w.connect(w.bob, "8500")
		for _, c := range []*client{w.alice, w.pad} {
			other := &softCall{w, c, s.id, s.peer}
			other.transfer("8600")
			other.action("session-terminate", "")
			other.want("unknown-session.*unknown-session")
		}
		w.wantOnPhone("bob")
		w.steps("lose bob/x", "online bob/new 1")
		s.c = w.client("bob/new")
		s.action("session-info", "")
		w.step("wait 3m")
		w.wantOnPhone("bob")
		d.ask("BYE", "", "200")
		s.want("session-terminate")
	})
	withSoftphone(t, "a call cannot outlast its record", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		s.action("session-terminate", "")
		d.accepts("BYE", "")
		w.settle() // until the dialog has ended, its ID is refused
		w.calls--  // the ID of the call that has just ended
		_, d, invite := w.dial(w.alice, "8500", "8500")
		d.reply(invite, "200 OK", pbxAudio)
		d.accepts("BYE", "")
	})
}

func TestSoftphoneIncoming(t *testing.T) {
	withSoftphone(t, "all clients ring and the first answers", func(w *softphoneWorld) {
		d := w.ring("+14085550100", "8002", pbxAudio, `P-Asserted-Identity: "Keller, <b>\"M\"" <sip:+14085550199@pbx>`, "Supported: timer", "Session-Expires: 1800")
		s := w.ringing(w.bob, `.*<nick[^>]*>Keller, &lt;b&gt;(&quot;|")M`)
		pad := w.ringing(w.pad, "")
		if !strings.HasPrefix(s.peer, "+14085550199@") {
			w.t.Errorf("the caller is %s", s.peer)
		}
		s.answer()
		d.final("INVITE", "200", "m=audio 7000", "Session-Expires:1800;refresher=uac")
		pad.message("proceed", "")
		pad.info("active")
		pad.want("unknown-session")
		pad.message("reject", "")
		w.wantOnPhone("bob")
		s.action("session-terminate", "")
		d.accepts("BYE", "")
		w.wantReleased()
		w.wantCalls(`^call \+>bob .*answered`)
	})
	withSoftphone(t, "delayed offer", func(w *softphoneWorld) {
		w.step("name alice Alice Adler")
		d := w.ring("8001", "8002", "")
		s := w.ringing(w.bob, ".*>Alice Adler<")
		s.answer()
		d.remote = d.a.contains(d.a.next(func(m sipMessage) bool { return m.status() == "200 OK" }), "m=audio 7000").headers["To"]
		d.send("ACK", pbxAudio+"a=rtpmap:8 PCMA/8000\r\n", sdpContent)
		s.want("description-info")
		d.ask("BYE", "", "200")
		s.want("session-terminate", "<finish")
		w.wantReleased()
	})
	withSoftphone(t, "a push notification wakes a client", func(w *softphoneWorld) {
		service := w.client("carol/x")
		w.alice.request("", "set", "<enable xmlns='urn:xmpp:push:0' jid='carol@example.com/x' node='n1'/>")
		w.step("close alice/x")
		d := w.ring("8500", "8001", pbxAudio)
		if w.step("wait 1s"); service.notified() == nil {
			w.t.Fatal("no push notification")
		}
		w.loginAt(1, "alice/phone").send("<presence/>")
		w.ringing(w.client("alice/phone"), "").answer()
		d.final("INVITE", "200")
	})
	withSoftphone(t, "unanswered", func(w *softphoneWorld) {
		d := w.ring("8500", "8002", pbxAudio, "Privacy: id", `Remote-Party-ID: "Secret" <sip:8500@pbx>`)
		s := w.ringing(w.bob, `><description[^>]*></propose><store[^>]*><stanza-id`)
		if !strings.HasPrefix(s.peer, "anonymous@") {
			w.t.Errorf("the caller is %s", s.peer)
		}
		d.send("CANCEL", "")
		d.final("INVITE", "487")
		s.want("<retract.*<cancel")
		w.pad.take()

		d = w.ring("8500", "8002", pbxAudio)
		w.ringing(w.pad, "").message("reject", "<reason xmlns='urn:xmpp:jingle:1'><decline/></reason>")
		d.final("INVITE", "486")

		d = w.ring("8500", "8002", pbxAudio)
		w.step("wait 55s")
		d.final("INVITE", "480")
		s.want("<retract.*<timeout")

		w.ring("8500", "8777", pbxAudio).final("INVITE", "404")
		w.ring("8500", "8002", pbxAudio+"a=rtpmap:18 G729/8000\r\n").final("INVITE", "488")
		w.wantReleased()
		w.wantCalls("anonymous>bob.*missed$", "declined$", "missed$")
	})
	withSoftphone(t, "do not disturb, block and wall", func(w *softphoneWorld) {
		w.alice.send("<presence><show>dnd</show></presence>")
		w.alice.take()
		d := w.ring("8500", "8001", pbxAudio)
		s := &softCall{w: w, c: w.alice}
		s.want("^$")
		d.send("CANCEL", "")
		s.want("<propose.*<retract")

		w.bob.send("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='8500@" + gatewayDomain + "'/></block></iq>")
		w.separate()
		w.bob.take()
		w.ring("8500", "8002", pbxAudio).final("INVITE", "480")
		w.ring("8001", "8002", pbxAudio, "Privacy: id").final("INVITE", "480")
		(&softCall{w: w, c: w.bob}).want("^$")
		w.propose(w.bob, "8001").want(`<reject.*ethical wall`)
		w.propose(w.bob, "8001#").want(`<reject.*not-allowed`)
	})
	withSoftphone(t, "a wall knows each form of a party, and records the attempt", func(w *softphoneWorld) {
		w.step("set softphone.allowed_numbers ! +!")
		w.office.line("alice", "+14085558001")
		w.office.line("bob", "+14085558002")
		w.separate()
		from := messages.Last(w.living().messages) + 1
		numbers := []string{"914085558001", "14085558001", "4085558001", "901114085558001"}
		for _, number := range numbers {
			w.propose(w.bob, number).want(`<reject.*ethical wall`)
		}
		w.ring("8500", "+14085558002", pbxAudio, "P-Asserted-Identity: <sip:Alice@example.com>").final("INVITE", "480")
		w.wantNoInvite()
		w.step("wait 5s")
		got := strings.Join(w.recorded(from), "\n")
		if strings.Count(got, "stopped-wall bob>alice") != len(numbers) || strings.Count(got, "stopped-wall alice>bob") != 1 {
			w.t.Errorf("recorded: %s", got)
		}
	})
	withSoftphone(t, "only trusted trunks", func(w *softphoneWorld) {
		stranger := w.agentAt("127.0.0.2:5090")
		stranger.dialog(1, "8500", "8002").ask("INVITE", pbxAudio, "401", sdpContent)
		(&softCall{w: w, c: w.bob}).want("^$")
		d := w.ring("8500", "8002", pbxAudio)
		s := w.ringing(w.bob, "")
		s.answer()
		d.final("INVITE", "200")
		w.step("set sip.trunks 192.0.2.1")
		d.accepts("BYE", "")
		s.want(`code="revoked"`)
	})
	withSoftphone(t, "beside call control", func(w *softphoneWorld) {
		w.office.configure("enabled=true", "inbound=true", "line_prefix=99", "dialog_events=false", "trunks=127.0.0.1:5090/udp")
		w.step("set softphone.line_prefix 77")
		d := w.ring("8500", "8002", pbxAudio)
		desk, invite := w.pbx.invited("INVITE", "998002")
		desk.reply(invite, "486 Busy Here", "")
		d.final("INVITE", "486")
		(&softCall{w: w, c: w.bob}).want("^$")
		d = w.ring("8500", "778002", pbxAudio)
		w.ringing(w.bob, "").answer()
		d.final("INVITE", "200")
	})
}

func TestSoftphonePolicy(t *testing.T) {
	refused := func(w *softphoneWorld, c *client, code string, numbers ...string) {
		w.t.Helper()
		for _, number := range numbers {
			w.propose(c, number).want(`<reject.*code="` + code + `"`)
		}
	}
	allowed := func(w *softphoneWorld, c *client, number, sent string) {
		w.t.Helper()
		s, d, invite := w.dial(c, number, sent)
		d.reply(invite, "486 Busy Here", "")
		s.want("<reject")
	}
	withSoftphone(t, "numbers and groups", func(w *softphoneWorld) {
		refused(w, w.alice, "not-allowed", "+19005550100", "+19005550100#", "+4930123456", "123")
		refused(w, w.alice, "invalid-number", "anonymous", "8500;ext=1")
		refused(w, w.client("carol/x"), "not-allowed", "8500")
		w.steps("do usergroup.add group=Sales users=bob@example.com", "set softphone.group_numbers sales=+!", "set softphone.voicemail_pilot 7000")
		allowed(w, w.bob, "+4930123456", "+4930123456")
		allowed(w, w.alice, "7000", "7000")
		refused(w, w.alice, "not-allowed", "+4930123456")
		refused(w, w.bob, "not-allowed", "+19005550100")
		w.step("set softphone.groups Sales")
		refused(w, w.alice, "not-allowed", "8500")
		w.ring("8500", "8001", pbxAudio).final("INVITE", "480")
		allowed(w, w.bob, "8500", "8500")
		w.wantNoInvite()
	})
	withSoftphone(t, "emergency numbers", func(w *softphoneWorld) {
		w.steps("set softphone.allowed_numbers ! +! *! !#", "set sip.dial_rules 5555=911")
		w.office.line("bob", "9112")
		refused(w, w.alice, "emergency", "911", "9911", "0112", "9-1-1", "(911)", "911#", "+911", "+1911", "+49112", "*67911", "#31#112", "0044999", "00049112", "901149112", "91911")
		refused(w, w.client("carol/x"), "emergency", "112")
		w.office.line("carol", "911")
		refused(w, w.alice, "emergency", "911", "5555")
		w.wantNoInvite()
		if got := w.alarms(); !strings.Contains(got, "carol@example.com dialed the emergency number 112") || !strings.Contains(got, "emergency number 5555") {
			w.t.Errorf("each user needs an alarm: %s", got)
		}
		allowed(w, w.alice, "9112", "9112")
		allowed(w, w.alice, "+19115550100", "+19115550100")

		w.steps("set softphone.route_emergency_calls true", "set softphone.allowed_numbers 8XXX", "set softphone.blocked_numbers 9!", "set softphone.max_calls 1")
		w.connect(w.bob, "8500")
		refused(w, w.alice, "emergency", "*72911")
		s, d, invite := w.dial(w.alice, "9911", "9911")
		d.reply(invite, "404 Not Found", "")
		s.want(`Use a phone.*code="emergency-failed"`)
		w.connect(w.alice, "9911")
		w.step("set softphone.route_emergency_calls false")
		w.wantOnPhone("alice", "bob")
	})
	withSoftphone(t, "limits", func(w *softphoneWorld) {
		w.step("set softphone.max_calls 3")
		_, first := w.connect(w.alice, "8500")
		w.connect(w.alice, "8501")
		refused(w, w.alice, "too-many-calls", "8502")
		w.ring("8500", "8001", pbxAudio).final("INVITE", "486")
		w.connect(w.bob, "8500")
		refused(w, w.bob, "too-many-calls", "8502")
		if got := w.alarms(); !strings.Contains(got, "softphone-call-limit") {
			w.t.Errorf("no alarm: %s", got)
		}
		first.ask("BYE", "", "200")
		w.settle()
		w.connect(w.bob, "8502")
	})
}

func TestSoftphoneEndedByServer(t *testing.T) {
	for _, c := range []struct {
		name, told string
		cause      func(w *softphoneWorld)
	}{
		{"disabled", "", func(w *softphoneWorld) { w.step("disable bob") }},
		{"deleted", "", func(w *softphoneWorld) { w.step("delete bob") }},
		{"renamed", "", func(w *softphoneWorld) { w.must(user.RenameEntry(at("bob"), at("robert"))) }},
		{"new password", "", func(w *softphoneWorld) {
			changed := verifier(32)
			changed.StoredKey[0] = 1
			w.must(user.PasswordEntry(at("bob"), changed, verifier(20)))
		}},
		{"logout", "", func(w *softphoneWorld) { w.step("close bob/x") }},
		{"client crash", "", func(w *softphoneWorld) { w.steps("lose bob/x", "wait 10s") }},
		{"switched off", "revoked", func(w *softphoneWorld) { w.step("set softphone.enabled false") }},
		{"calls switched off", "revoked", func(w *softphoneWorld) { w.step("set calls.enabled false") }},
		{"line removed", "revoked", func(w *softphoneWorld) { w.office.line("bob", "8003") }},
		{"number blocked", "revoked", func(w *softphoneWorld) { w.step("set softphone.blocked_numbers 8001") }},
		{"wall", "revoked", func(w *softphoneWorld) { w.separate() }},
	} {
		withSoftphone(t, c.name, func(w *softphoneWorld) {
			s, d := w.connect(w.bob, "8001")
			w.wantOnPhone("bob")
			c.cause(w)
			d.accepts("BYE", "")
			if c.told != "" {
				s.want("session-terminate.*" + c.told)
			}
			w.wantOnPhone()
			w.wantReleased()
			w.wantCalls("answered")
		})
	}
}

func TestSoftphoneNodeFailure(t *testing.T) {
	kill := func(w *softphoneWorld, node uint32) {
		w.muted[node].Store(true)
		w.steps(fmt.Sprint("kill ", node), "wait 3s")
	}
	withSoftphone(t, "outgoing", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		ringing, early, invite := w.dial(w.alice, "8501", "8501")
		early.reply(invite, "180 Ringing", "")
		ringing.want("<ringing")
		kill(w, 1)
		d.accepts("BYE", "", "tag=pbx")
		early.accepts("CANCEL", "", "Via:"+invite.headers["Via"], "CSeq:1 CANCEL")
		s.want(`session-terminate.*server-stopped.*session-terminate.*server-stopped`)
		s.action("session-info", "")
		s.want("unknown-session")
		w.wantOnPhone()
		w.step("set softphone.max_calls 1")
		w.connect(w.alice, "8502")
	})
	withSoftphone(t, "incoming", func(w *softphoneWorld) {
		d := w.ring("8500", "8002", pbxAudio)
		s := w.ringing(w.bob, "")
		s.answer()
		d.final("INVITE", "200")
		kill(w, 1)
		d.accepts("BYE", "", "tag=peer")
		s.want(`session-terminate.*server-stopped`)
		w.wantCalls("answered")
	})
	withSoftphone(t, "another node", func(w *softphoneWorld) {
		d := w.ring("8500", "8002", pbxAudio)
		s := w.ringing(w.bob, "")
		s.answer()
		d.final("INVITE", "200")
		kill(w, 2) // bob's home
		w.step("wait 1m")
		w.wantOnPhone("bob")
		s.action("session-terminate", "")
		d.accepts("BYE", "")
	})
	withSoftphone(t, "drain and stop", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		first := w.office.services[1]
		first.(edges.Drainable).SetDraining(true)
		w.ring("8500", "8002", pbxAudio).final("INVITE", "503")
		if other, _ := w.connect(w.alice, "8501"); !strings.HasSuffix(other.peer, "/node2") || first.(edges.CallCarrier).Calls() != 1 {
			w.t.Errorf("the new call is at %s", other.peer)
		}
		if nodes := w.do("softphone.status", nil).(*softphone.GatewayStatus).Nodes; nodes[0].Accepting || nodes[0].Calls != 1 || !nodes[1].Accepting {
			w.t.Errorf("status: %+v", nodes)
		}
		go first.Stop(context.Background())
		d.accepts("BYE", "")
		s.want(`session-terminate.*server-stopped`)
	})
}

func TestSoftphoneDiscovery(t *testing.T) {
	info := func(c *client) string {
		c.take()
		c.send("<iq type='get' id='i' to='" + gatewayDomain + "'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>")
		c.w.settle()
		return string(c.take()[0].AppendTo(nil))
	}
	want := func(w *softphoneWorld, got string, texts ...string) {
		w.t.Helper()
		for _, text := range texts {
			if !strings.Contains(got, text) {
				w.t.Errorf("no %s in %s", text, got)
			}
		}
	}
	items := func(w *softphoneWorld) string {
		return string(w.alice.request(domain, "get", "<query xmlns='http://jabber.org/protocol/disco#items'/>").Inner)
	}
	withSoftphone(t, "on and off", func(w *softphoneWorld) {
		want(w, items(w), gatewayDomain)
		want(w, info(w.alice), `type="pstn"`, `"allowed" type="boolean"><value>1`, "<value>8001<", "<value>9911<", `"emergency-routed" type="boolean"><value>0`,
			`"call-waiting" type="boolean"><value>0`)
		want(w, info(w.client("carol/x")), `"allowed" type="boolean"><value>0`)
		w.alice.chat("8500@"+gatewayDomain, "m", "hello")
		(&softCall{w: w, c: w.alice}).want("cannot receive chat messages")
		w.step("set softphone.enabled false")
		if strings.Contains(items(w), gatewayDomain) {
			w.t.Error("it is listed while it is off")
		}
		want(w, info(w.alice), `type="error"`)
		w.ring("8500", "8002", pbxAudio).final("INVITE", "4")
		want(w, w.do("softphone.test", nil).(*operation.TestReport).Text, "is off")
	})
	withSoftphone(t, "the test names what is wrong", func(w *softphoneWorld) {
		w.office.configure("enabled=true", "inbound=true")
		w.steps("set softphone.groups Nobody", "set calls.enabled false")
		report := w.do("softphone.test", nil).(*operation.TestReport)
		want(w, fmt.Sprint(report), "cannot place calls", "calls.enabled", "no user group Nobody", "softphone.line_prefix")
	})
	withSoftphone(t, "voice messages", func(w *softphoneWorld) {
		notify := func(a *userAgent, line, body, status string) {
			w.t.Helper()
			a.dialog(3, "voicemail", line).ask("NOTIFY", body, status, "Event: message-summary", "Content-Type: application/simple-message-summary")
		}
		s := &softCall{w: w, c: w.bob}
		notify(w.pbx, "8002", "Messages-Waiting: yes\r\nVoice-Message: 2/8 (0/2)\r\n", "200")
		s.want(`type="headline".*<voicemail [^>]*waiting="true" new="2" old="8"`)
		notify(w.pbx, "8002", "Messages-Waiting: yes\r\nVoice-Message: 2/8 (0/2)\r\n", "200")
		notify(w.agentAt("127.0.0.2:5090"), "8002", "Messages-Waiting: no\r\n", "403")
		notify(w.pbx, "8777", "Messages-Waiting: no\r\n", "404")
		notify(w.pbx, "8002", "hello", "400")
		s.want("^$")
		w.steps("kill 2", "wait 3s")
		want(w, info(w.bob), `"voicemail-new" type="text-single"><value>2<`)
		notify(w.pbx, "8002", "Messages-Waiting: no\r\n", "200")
		s.want(`waiting="false" new="0"`)
	})
}
