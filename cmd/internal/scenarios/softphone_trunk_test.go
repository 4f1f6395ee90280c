package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	records "muster/feature/records/state"
	"muster/internal/testutil/slow"
)

// What a trunk sends within a dialog: identities, reasons, bodies and reliable provisional responses.

func asserted(number string) string { return "P-Asserted-Identity: <sip:" + number + "@pbx>" }

// response returns a response to the dialog's INVITE with a CSeq, and does not acknowledge it.
func (d *peerDialog) response(seq int, status string, texts ...string) sipMessage {
	d.a.t.Helper()
	m := d.a.next(func(m sipMessage) bool {
		return m.headers["Call-ID"] == d.id && m.headers["CSeq"] == fmt.Sprint(seq, " INVITE") && strings.HasPrefix(m.status(), status)
	})
	d.remote = m.headers["To"]
	return d.a.contains(m, texts...)
}

// solicit sends a re-INVITE without an offer. The ACK is left to the test.
func (d *peerDialog) solicit() {
	d.a.t.Helper()
	d.send("INVITE", "")
	d.response(d.seq, "200", "m=audio 7000")
}

func (w *softphoneWorld) wantStopped(record string, count int) {
	w.t.Helper()
	w.step("wait 5s")
	if got := strings.Join(w.recorded(0), "\n"); strings.Count(got, "stopped-wall "+record) != count {
		w.t.Errorf("want %d of %s, recorded: %s", count, record, got)
	}
}

func TestSoftphoneParties(t *testing.T) {
	withSoftphone(t, "each is shown and recorded once", func(w *softphoneWorld) {
		w.step("name bob Bob Brandt")
		s, d := w.connect(w.alice, "8500", asserted("8500"))
		d.ask("INVITE", pbxAudio, "200", sdpContent, asserted("8002"))
		s.want(`<party [^>]*number="8002" name="Bob Brandt"`)
		d.ask("UPDATE", "", "200", asserted("8002"))
		d.ask("UPDATE", "", "200", asserted("8001"))
		s.want("^$")

		d.ask("UPDATE", "", "200", `Remote-Party-ID: "Secret" <sip:+4930123456@pbx>;privacy=full`)
		s.want(`<party xmlns="[^"]+"/>`)
		d.ask("UPDATE", "", "200", asserted("+4930123456"))
		s.want("^$")
		w.wantOnPhone("alice") // although she may not dial that number

		s.transfer("8600")
		d.reply(d.expect("REFER"), "202 Accepted", "")
		d.ask("NOTIFY", "SIP/2.0 200 OK", "200", "Event: refer", "Content-Type: message/sipfrag")
		d.accepts("BYE", "")
		w.wantCalls("Call with 8500 .* now 8002$", `now \+4930123456$`, "transfer to 8600 requested$", `\+4930123456 was transferred$`, "answered")
	})
	withSoftphone(t, "a hangup does not confirm a transfer", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		s.transfer("8600")
		d.reply(d.expect("REFER"), "202 Accepted", "")
		d.ask("NOTIFY", "SIP/2.0 180 Ringing", "200", "Event: refer", "Content-Type: message/sipfrag")
		d.ask("BYE", "", "200")
		s.want("session-terminate.*<success/><transferred")
		w.wantCalls("transfer to 8600 requested$", "8500 left the call before the transfer was confirmed$", "answered")
	})
	withSoftphone(t, "while it rings", func(w *softphoneWorld) {
		d := w.ring("8500", "8002", pbxAudio)
		s := w.ringing(w.bob, "")
		d.response(1, "180")
		d.ask("UPDATE", "", "200", asserted("8600"))
		s.message("proceed", renegotiates)
		s.want(`session-initiate.*<party [^>]*number="8600"`)
	})
	withSoftphone(t, "a wall applies to every message", func(w *softphoneWorld) {
		w.separate()
		bob := asserted("8002")
		changes := []func(*softCall, *peerDialog){
			func(_ *softCall, d *peerDialog) { d.ask("INVITE", pbxAudio, "481", sdpContent, bob) },
			func(_ *softCall, d *peerDialog) { d.ask("UPDATE", "", "481", bob, "Privacy: id") },
			func(_ *softCall, d *peerDialog) { d.ask("UPDATE", "", "481", "Remote-Party-ID: <sip:bob@example.com>") },
			func(_ *softCall, d *peerDialog) {
				d.solicit()
				d.send("ACK", pbxAudio, sdpContent, bob)
			},
			func(_ *softCall, d *peerDialog) { // a later request has overtaken it
				d.ask("UPDATE", "", "200")
				d.seq++
				d.ask("UPDATE", "", "200", asserted("8500"))
				d.seq -= 2
				d.ask("UPDATE", pbxAudio, "481", sdpContent, bob)
			},
			func(s *softCall, d *peerDialog) {
				s.info("hold")
				d.reply(d.expect("INVITE"), "200 OK", pbxAudio, bob)
			},
		}
		for _, change := range changes {
			s, d := w.connect(w.alice, "8500")
			change(s, d)
			d.accepts("BYE", "")
			s.want("session-terminate.*ethical wall")
		}

		_, d, invite := w.dial(w.alice, "8500", "8500")
		d.reply(invite, "180 Ringing", "", bob)
		d.cancelled(invite)
		_, d, invite = w.dial(w.alice, "8500", "8500")
		d.reply(invite, "200 OK", pbxAudio, bob)
		d.accepts("BYE", "")
		w.wantStopped("alice>bob", len(changes)+2)
		w.wantReleased()
	})
	withSoftphone(t, "a later wall applies to the present party", func(w *softphoneWorld) {
		_, d := w.connect(w.alice, "8500", asserted("8002"))
		w.separate()
		d.accepts("BYE", "")
	})
	withSoftphone(t, "a transfer does not join the two sides of a wall", func(w *softphoneWorld) {
		w.office.line("carol", "8003")
		w.separate()
		for dialed, identity := range map[string]string{"8500": "8001", "8001": "+14085558001"} {
			s, _ := w.connect(w.client("carol/x"), dialed, asserted(identity))
			s.transfer("8002")
			s.want(`type="error".*ethical wall`)
		}
		w.wantStopped("alice>bob", 2)
	})
}

func TestSoftphoneRecordFailure(t *testing.T) {
	outage := func(w *softphoneWorld, length string, gaps int, event func()) {
		w.t.Helper()
		w.failWrites.Store(true)
		event()
		w.step("wait " + length)
		w.failWrites.Store(false)

		w.step("wait 30s")
		if got := records.Gaps(w.living().machine, records.RecordingFailed); len(got) != gaps {
			w.t.Errorf("gaps: %v, want %d", got, gaps)
		}
	}

	withSoftphone(t, "a stopped call stays stopped and leaves a gap", func(w *softphoneWorld) {
		w.separate()
		outage(w, "40s", 1, func() { w.ring("8001", "8002", pbxAudio).final("INVITE", "480") })
		w.wantStopped("alice>bob", 1)
	})
	withSoftphone(t, "another node records a call that a failed one has stopped", func(w *softphoneWorld) {
		w.separate()
		w.failWrites.Store(true)
		w.ring("8002", "8001", pbxAudio).final("INVITE", "480")
		w.step("wait 40s")
		w.muted[1].Store(true)
		w.step("kill 1")
		w.failWrites.Store(false)

		w.step("wait 30s")
		w.wantStopped("bob>alice", 1)
	})
	withSoftphone(t, "a stopped call is recorded before it is refused", func(w *softphoneWorld) {
		w.separate()
		w.commit.Store(int64(200 * time.Millisecond))
		w.wantRecorded(func() { w.ring("8001", "8002", pbxAudio).final("INVITE", "480") }, "stopped-wall alice>bob Phone call")
		w.commit.Store(0)
	})
	withSoftphone(t, "another node records the parties of a failed one", func(w *softphoneWorld) {
		_, d := w.connect(w.alice, "8500")
		outage(w, "3s", 0, func() {
			d.ask("UPDATE", "", "200", asserted("8600"))
			w.settle()
			w.muted[1].Store(true)
			w.step("kill 1")
		})

		if got := strings.Join(w.recorded(0), "\n"); strings.Count(got, "now 8600") != 1 {
			w.t.Errorf("recorded: %s", got)
		}
		if rows := w.living().router.Soft().RowsOf(w.alice.session.JID().Bare(), "softphone"); len(rows) > 0 {
			w.t.Errorf("rows are left: %v", rows)
		}
	})
	wantMuted := func(w *softphoneWorld, want bool) {
		w.t.Helper()
		if got := w.lastAudio().muted.Load(); got != want {
			w.t.Errorf("muted: %t, want %t", got, want)
		}
	}
	withSoftphone(t, "a new party is recorded before it is connected", func(w *softphoneWorld) {
		_, d, invite := w.dial(w.alice, "8500", "8500")
		for _, change := range []func(){
			func() { d.reply(invite, "183 Session Progress", pbxAudio, asserted("8600")) },
			func() { d.reply(invite, "200 OK", pbxAudio, asserted("8601")) },
			func() { d.ask("UPDATE", "", "200", asserted("8602")) },
		} {
			outage(w, "1s", 0, func() {
				change()
				w.step("wait 10s")
				wantMuted(w, true)
			})
			wantMuted(w, false)
		}

		outage(w, "1s", 0, func() {
			d.ask("UPDATE", "", "200", asserted("8602"))
			wantMuted(w, false)
		})
		d.ask("BYE", "", "200")
		w.wantCalls("now 8600$", "now 8601$", "now 8602$", "answered")
	})
	withSoftphone(t, "a party that cannot be recorded is never connected", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		outage(w, "10s", 1, func() {
			d.ask("UPDATE", "", "200", asserted("8700"))
			w.step("wait 29s")
			d.accepts("BYE", "")
		})
		wantMuted(w, true)
		s.want("compliance record could not be written")
	})
	withSoftphone(t, "an emergency call stays connected", func(w *softphoneWorld) {
		w.step("set softphone.route_emergency_calls true")
		_, d := w.connect(w.alice, "911")
		outage(w, "40s", 1, func() {
			d.ask("UPDATE", "", "200", asserted("8700"))
			wantMuted(w, false)
		})
		d.ask("BYE", "", "200")
		w.wantCalls("now 8700$", "answered")
	})
	withSoftphone(t, "a redirect waits for its record", func(w *softphoneWorld) {
		_, d, invite := w.dial(w.alice, "8500", "8500")
		w.failWrites.Store(true)
		d.reply(invite, "302 Moved Temporarily", "", "Contact: <sip:8600@pbx>")
		w.step("wait 10s")
		w.wantNoInvite()

		w.failWrites.Store(false)
		w.pbx.invited("INVITE", "8600")
	})
	withSoftphone(t, "a transfer needs its record, and the party that was checked", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500")
		outage(w, "10s", 0, func() { s.transfer("8600") })
		s.want(`type="error".*transfer-failed`)

		outage(w, "1s", 0, func() {
			s.transfer("8600")
			w.step("wait 1s")
			d.ask("UPDATE", "", "200", asserted("8700"))
		})
		s.want(`type="error".*transfer-failed`)

		d.ask("BYE", "", "200")
		if strings.Contains(fmt.Sprint(w.pbx.inbox), "REFER sip:") {
			w.t.Errorf("the PBX has received %v", w.pbx.inbox)
		}
	})
}

func TestSoftphoneTrunkMessages(t *testing.T) {
	slow.Test(t)
	const g729 = "a=rtpmap:18 G729/8000\r\n"
	withSoftphone(t, "sources", func(w *softphoneWorld) {
		w.step("set softphone.trunks 127.0.0.1:5090/udp 127.0.0.3:5090/udp")
		s, d := w.connect(w.alice, "8500")
		d.solicit()
		other := *d
		other.a = w.agentAt("127.0.0.2:5090")
		other.send("ACK", audio("9000", "sendonly"), sdpContent)
		for _, method := range []string{"UPDATE", "NOTIFY", "INFO", "PRACK", "BYE"} {
			other.ask(method, "", "403", asserted("8600"))
		}
		s.want("^$")

		d.send("ACK", pbxAudio, sdpContent)
		d.ask("UPDATE", "", "200")
		other.a = w.agentAt("127.0.0.3:5090")
		other.ask("BYE", "", "200")
		s.want("session-terminate")
	})
	withSoftphone(t, "an unlisted phone whose Contact is a host name", func(w *softphoneWorld) {
		w.step("set sip.trunks 127.0.0.3")
		d := w.agentAt("127.0.0.3:5090").dialog(1, "8500", "8002")
		d.host = "localhost:5090"
		d.send("INVITE", pbxAudio, sdpContent)
		s := w.ringing(w.bob, "")
		s.answer()
		d.response(1, "200")

		d.a = w.agentAt("127.0.0.2:5090")
		d.ask("BYE", "", "403")

		d.a, d.seq = w.pbx, 1
		d.send("ACK", "")
		w.step("wait 40s")
		d.ask("BYE", "", "200")
		s.want("session-terminate.*<success")
	})
	withSoftphone(t, "another trunk that has a host name", func(w *softphoneWorld) {
		w.steps("set sip.trunks 127.0.0.3", "set softphone.trunks 127.0.0.3:5090/udp localhost:5090/udp")
		second := w.pbx
		w.pbx = w.agentAt("127.0.0.3:5090")
		_, d := w.connect(w.alice, "8500")
		d.a = second
		d.ask("BYE", "", "200")
	})
	withSoftphone(t, "the source of a CANCEL", func(w *softphoneWorld) {
		d := w.ring("8500", "8002", pbxAudio)
		s := w.ringing(w.bob, "")
		other := *d
		other.a = w.agentAt("127.0.0.2:5090")
		other.send("CANCEL", "")
		s.want("^$")

		w.step("set sip.trunks 127.0.0.1 127.0.0.2")
		other.send("CANCEL", "")
		s.want("<retract")
	})
	withSoftphone(t, "the source of a response", func(w *softphoneWorld) {
		s, d, invite := w.dial(w.alice, "8500", "8500")
		d.reply(invite, "180 Ringing", "")
		s.want("<ringing")
		other := *d
		other.a = w.agentAt("127.0.0.2:5090")
		other.reply(invite, "200 OK", pbxAudio)
		s.want("^$")
		d.reply(invite, "200 OK", pbxAudio)
		s.want("session-accept")

		s.transfer("8600")
		refer := d.expect("REFER")
		other.reply(refer, "481 Call Does Not Exist", "")
		s.want("^$")
		d.reply(refer, "202 Accepted", "")
		s.want(`type="result"`)
	})
	withSoftphone(t, "a trunk that responds from its other IP address", func(w *softphoneWorld) {
		s, d, invite := w.dial(w.alice, "8500", "8500")
		d.a = w.agentAt("127.0.0.2:5090")
		d.reply(invite, "200 OK", pbxAudio)
		s.want("session-accept")
		d.ask("UPDATE", "", "200")
	})
	withSoftphone(t, "answered on another phone", func(w *softphoneWorld) {
		service := w.client("carol/x")
		w.alice.request("", "set", "<enable xmlns='urn:xmpp:push:0' jid='carol@example.com/x' node='n1'/>")
		w.step("close alice/x")
		for _, c := range []struct {
			reason string
			missed bool
		}{{`Q.850;cause=16, sip ; text="a, b"; cause=200`, false}, {"Q.850;cause=26", false}, {"Q.850;cause=16", true}} {
			d := w.ring("8500", "8001", pbxAudio)
			w.step("wait 20s")
			if service.notified() == nil {
				w.t.Fatal("no push notification of the call")
			}

			d.send("CANCEL", "", "Reason: "+c.reason)
			w.step("wait 20s")
			if pushed := service.notified() != nil; pushed != c.missed {
				w.t.Errorf("%s: pushed as missed: %t", c.reason, pushed)
			}
		}
		w.wantCalls("answered-elsewhere$", "answered-elsewhere$", "missed$")

		later := w.loginAt(1, "alice/later")
		later.send("<iq type='get' id='i'><inbox xmlns='urn:xmpp:inbox:1'/></iq>")
		(&softCall{w: w, c: later}).want(`<entry [^>]*unread=.1\b`)
	})
	withSoftphone(t, "unusable music on hold", func(w *softphoneWorld) {
		s, d := w.connect(w.alice, "8500", "Session-Expires: 120;refresher=uac")
		w.step("wait 55s")
		d.accepts("INVITE", pbxAudio+g729)
		s.want("<hold")
		d.ask("UPDATE", pbxAudio, "200", sdpContent)
		s.want("<unhold")
		d.solicit()
		d.send("ACK", pbxAudio+g729, sdpContent)
		s.want("<hold")
		w.wantOnPhone("alice")

		d = w.ring("8500", "8002", "") // a call that never had audio still ends
		w.ringing(w.bob, "").answer()
		d.response(1, "200")
		d.send("ACK", pbxAudio+g729, sdpContent)
		d.accepts("BYE", "")
	})
	withSoftphone(t, "503 after ringing", func(w *softphoneWorld) {
		w.step("set softphone.trunks 127.0.0.1:5090/udp 127.0.0.1:5091/udp")
		w.agentAt("127.0.0.1:5091")
		s, d, invite := w.dial(w.alice, "8500", "8500")
		d.reply(invite, "180 Ringing", "")
		s.want("<ringing")
		d.reply(invite, "503 Service Unavailable", "")
		s.want("session-terminate.*status 503")
		if got := w.alarms(); strings.Contains(got, "softphone-trunk") {
			w.t.Errorf("alarms: %s", got)
		}
	})
	withSoftphone(t, "multipart bodies", func(w *softphoneWorld) {
		const mixed = "Content-Type: multipart/mixed;boundary=Part"
		body := func(sdp string) string {
			return "--Part\r\nContent-Type: application/gtd\r\n\r\nIAM,G729\r\n--Part\r\n" + sdpContent + "\r\n\r\n" + sdp + "\r\n--Part--\r\n"
		}
		d := w.pbx.dialog(1, "8500", "8002")
		d.send("INVITE", body(pbxAudio+"m=application 0 UDP/BFCP\r\n"), mixed)
		s := w.ringing(w.bob, "")
		s.answer()
		d.final("INVITE", "200")
		d.ask("INVITE", body(audio("9000", "sendonly")), "200", mixed)
		s.want("<hold")
		d.solicit()
		d.send("ACK", body(pbxAudio), mixed)
		s.want("<unhold")
		d.ask("UPDATE", "hello", "415", "Content-Type: text/plain")
	})
}

func TestSoftphonePRACK(t *testing.T) {
	const reliable = "Require: 100rel"
	withSoftphone(t, "outgoing", func(w *softphoneWorld) {
		s, d, invite := w.dial(w.alice, "8500", "8500")
		w.pbx.contains(invite, "100rel", "PRACK")
		announcement := audio("9000", "sendonly")
		d.reply(invite, "183 Session Progress", announcement, reliable, "RSeq: 7")
		d.accepts("PRACK", "", "RAck:7 1 INVITE", "tag=pbx")
		s.want("session-accept.*<early")
		d.reply(invite, "180 Ringing", "", reliable, "RSeq: 8")
		d.accepts("PRACK", "", "RAck:8 1 INVITE")
		s.want("<ringing")
		d.reply(invite, "183 Session Progress", announcement, reliable, "RSeq: 7")
		s.want("^$")
		d.reply(invite, "183 Session Progress", announcement, reliable, "RSeq: 9")
		d.accepts("PRACK", "", "RAck:9 1 INVITE")
		s.want("session-info.*<early")

		w.pbx.contains(d.ask("UPDATE", pbxAudio, "200", sdpContent), "m=audio 7000")
		d.reply(invite, "200 OK", announcement)
		d.expect("ACK", "CSeq:1 ACK")
		s.want("<active")
		if w.lastAudio().HeldByTrunk() {
			w.t.Error("the repeated answer has undone the UPDATE")
		}
	})
	withSoftphone(t, "an earlier fork answers without SDP", func(w *softphoneWorld) {
		s, d, invite := w.dial(w.alice, "8500", "8500")
		fork := *d
		fork.local += "2"
		d.reply(invite, "183 Session Progress", audio("9000", "sendonly"), reliable, "RSeq: 1")
		d.accepts("PRACK", "")
		fork.reply(invite, "183 Session Progress", pbxAudio, reliable, "RSeq: 1")
		fork.accepts("PRACK", "", "tag=pbx2")

		d.reply(invite, "200 OK", "")
		s.want("<active", "<hold")
	})
	withSoftphone(t, "another node cancels", func(w *softphoneWorld) {
		_, d, invite := w.dial(w.alice, "8500", "8500")
		d.reply(invite, "180 Ringing", "", reliable, "RSeq: 1")
		d.accepts("PRACK", "")
		d.ask("UPDATE", "", "200")
		w.settle()
		w.muted[1].Store(true)
		w.steps("kill 1", "wait 3s")
		d.accepts("CANCEL", "", "CSeq:1 CANCEL")
	})
	for name, offer := range map[string]string{"early offer": pbxAudio, "delayed offer": ""} {
		withSoftphone(t, name, func(w *softphoneWorld) {
			d := w.ring("8500", "8002", offer, reliable)
			d.response(1, "180", "Require:100rel")
			clear(w.pbx.seen)
			ringing := d.response(1, "180") // retransmitted
			w.ringing(w.bob, "").answer()

			answer := ""
			if offer == "" {
				w.pbx.contains(ringing, "m=audio 7000")
				answer = pbxAudio
			}
			d.ask("PRACK", "", "481", "RAck: 0 1 INVITE")
			d.ask("PRACK", answer, "200", sdpContent, "RAck: "+ringing.headers["RSeq"]+" 1 INVITE")
			d.seq = 1
			if final := d.final("INVITE", "200"); (final.body == "") != (offer == "") {
				w.t.Errorf("the 200 has the body %q", final.body)
			}
			w.step("wait 40s")
			w.wantOnPhone("bob")
		})
	}
	withSoftphone(t, "no PRACK, or no call", func(w *softphoneWorld) {
		w.ring("8500", "8002", pbxAudio, reliable).final("INVITE", "503")
		w.ring("alice", "bob", "", reliable).final("INVITE", "420", "Unsupported:100rel")
		w.wantReleased()
	})
}
