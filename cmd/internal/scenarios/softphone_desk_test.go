package scenarios_test

import (
	"net/url"
	"strings"
	"testing"

	sipwire "muster/edges/sip/wire"
	messages "muster/feature/messaging/message/state"
)

// connectWith requests an attended transfer to the party of another call.
func (s *softCall) connectWith(other *softCall) {
	s.action("session-info", "<transfer xmlns='urn:xmpp:jingle:transfer:0' to='"+other.peer+"' sid='"+other.id+"'/>")
}

// takeCall has a client answer a call that arrives at node 1.
func (w *softphoneWorld) takeCall(c *client, from, line string, headers ...string) (*softCall, *peerDialog) {
	w.t.Helper()
	d := w.ring(from, line, pbxAudio, headers...)
	s := w.ringing(c, "")
	s.answer()
	d.final("INVITE", "200")
	s.want()
	return s, d
}

func TestSoftphoneAttendedTransfer(t *testing.T) {
	const failed = `type="error".*transfer-failed`

	withSoftphone(t, "calls on two nodes", func(w *softphoneWorld) {
		from := messages.Last(w.living().messages) + 1
		first, caller := w.takeCall(w.bob, "+4930123456", "8002")
		second, target, invite := w.dial(w.bob, "+14085550100", "+14085550100")
		if !strings.HasSuffix(first.peer, "/node1") || !strings.HasSuffix(second.peer, "/node2") {
			w.t.Fatalf("the calls are at %s and %s", first.peer, second.peer)
		}
		first.connectWith(second)
		first.want(failed)

		target.reply(invite, "200 OK", pbxAudio, "P-Asserted-Identity: <sip:4085550100@pbx>")
		ack := target.expect("ACK")
		second.want("session-accept")
		second.connectWith(first)
		second.want(`type="error".*not-allowed`)

		replaces := ack.headers["Call-ID"] + ";to-tag=" + sipwire.Tag(ack.headers["To"]) + ";from-tag=" + sipwire.Tag(ack.headers["From"])
		refer := func(outcome string) {
			first.connectWith(second)
			referTo := "Refer-To:<sip:+14085550100@127.0.0.1:5090;transport=udp?Replaces=" + url.QueryEscape(replaces) + ">"
			caller.reply(caller.expect("REFER", referTo), "202 Accepted", "")
			first.want(`type="result"`)
			first.transfer("+14085550100")
			first.want(`Another transfer`)
			caller.ask("NOTIFY", "SIP/2.0 "+outcome, "200", "Event: refer", "Content-Type: message/sipfrag")
		}
		refer("481 Call Does Not Exist")
		first.want(`session-info.*transfer-failed`)
		refer("200 OK")
		first.want(`session-terminate.*<transferred`)
		caller.accepts("BYE", "")
		w.wantOnPhone("bob")

		target.ask("BYE", "", "200")
		w.wantReleased()
		w.wantOnPhone()
		if got := strings.Join(w.recorded(from), "\n"); !strings.Contains(got, "transfer to +14085550100 requested") {
			w.t.Errorf("recorded: %s", got)
		}
	})
	withSoftphone(t, "only a second call of the same device, with a number", func(w *softphoneWorld) {
		w.step("set softphone.max_calls_per_user 3")
		first, _ := w.connect(w.bob, "8500")
		ofPad, _ := w.connect(w.pad, "8501")
		ofAlice, _ := w.connect(w.alice, "8502")
		withheld, _ := w.takeCall(w.bob, "8503", "8002", "Privacy: id")
		for _, other := range []*softCall{first, ofPad, ofAlice, withheld, {peer: first.peer, id: "unknown"}} {
			first.connectWith(other)
			first.want(failed)
		}
	})
	withSoftphone(t, "the policy applies to who is on the calls now", func(w *softphoneWorld) {
		w.office.line("carol", "8003")
		w.separate()
		carol := w.client("carol/x")
		first, _ := w.takeCall(carol, "8001", "8003")
		second, target := w.connect(carol, "8500")
		for number, refusal := range map[string]string{"8002": "ethical wall", "+19005550100": "not allowed"} {
			target.ask("UPDATE", "", "200", "P-Asserted-Identity: <sip:"+number+"@pbx>")
			second.want("<party")
			first.connectWith(second)
			first.want(`type="error".*` + refusal)
		}
	})
}

func TestSoftphoneColleagues(t *testing.T) {
	withSoftphone(t, "line lookup", func(w *softphoneWorld) {
		lookup := func(c *client, prompt, want string) {
			w.t.Helper()
			c.send("<iq type='set' id='q' to='" + gatewayDomain + "'><query xmlns='jabber:iq:gateway'>" + prompt + "</query></iq>")
			(&softCall{w: w, c: c}).want(want)
		}
		const bob = "<prompt>Bob@example.com</prompt>"
		lookup(w.alice, bob, "<jid>8002@"+gatewayDomain)
		lookup(w.client("carol/x"), bob, "forbidden")
		for _, prompt := range []string{"", "<prompt>@</prompt>", "<prompt>carol@example.com</prompt>"} {
			lookup(w.alice, prompt, "item-not-found")
		}

		w.step("set search.who nobody")
		lookup(w.alice, bob, "item-not-found")
		w.step("set search.who everyone")
		w.separate()
		lookup(w.alice, bob, "item-not-found")
	})
	withSoftphone(t, "who forwarded a call", func(w *softphoneWorld) {
		w.separate()
		const own, unknown = "<sip:8002@pbx>;reason=follow-me", `<diverted xmlns="[^"]+"( \w+="")*/>`
		for diversion, want := range map[string]string{
			own: `media="audio"/></propose>`,
			own + `, <sip:8600@pbx>, "Lee, <Kim>" <sip:8700@pbx>;privacy=off`: `<diverted [^>]*number="8700" name="Lee, &lt;Kim`,
			`"Kim" <sip:8700@pbx>;privacy=full`:                               unknown,
			`"Alice" <sip:8001@pbx>`:                                          unknown,
		} {
			d := w.ring("8500", "8002", pbxAudio, "Diversion: "+diversion)
			w.ringing(w.bob, ".*"+want).message("reject", "")
			d.final("INVITE", "486")
		}
	})
	withSoftphone(t, "a caller with only a directory URI", func(w *softphoneWorld) {
		for who, want := range map[string]string{"everyone": `<party [^>]*number="8001"`, "nobody": "</reason></retract>"} {
			w.step("set search.who " + who)
			d := w.ring("alice", "8002", pbxAudio)
			s := w.ringing(w.bob, "")
			d.send("CANCEL", "")
			s.want(want)
		}
		w.wantCalls("^call anonymous>bob", "^call anonymous>bob")
	})
	withSoftphone(t, "the history gets numbers to call back, and names", func(w *softphoneWorld) {
		s, d := w.takeCall(w.bob, "alice", "8002", "P-Asserted-Identity: <sip:alice@example.com>")
		if !strings.HasPrefix(s.peer, "anonymous@") {
			w.t.Errorf("the caller is %s", s.peer)
		}
		d.ask("UPDATE", "", "200", `P-Asserted-Identity: "Kim" <sip:8700@pbx>`)
		d.ask("BYE", "", "200")
		s.want(`<finish.*<party [^>]*number="8700" name="Kim"/></finish>`)

		s, d = w.connect(w.bob, "8500", `P-Asserted-Identity: "Lobby" <sip:+14085558500@pbx>`)
		d.ask("BYE", "", "200")
		s.want(`<callee [^>]*name="Lobby"/></finish>`)
	})
}
