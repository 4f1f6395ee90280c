package scenarios_test

import (
	"strings"
	"testing"
	"testing/synctest"

	cucm "muster/feature/identity/cucm/state"
	"muster/feature/identity/dialplan"
	phones "muster/feature/identity/phones/state"
	"muster/feature/presence/composed"
	"muster/fsm/config"
	"muster/internal/jid"
)

const twoSites = "8XXX/San Jose=+14085558XXX, 8XXX/San Jose=+14085550100;ext=8XXX, 8XXX/RTP=+19195558XXX, 8XXX/RTP=+19195550100;ext=8XXX"

func (w *world) cucmLine(name string, l cucm.Line) {
	w.t.Helper()
	w.must(phones.LineEntry(jid.MustParse(name+"@"+domain), ""))
	w.must(cucm.LinesEntry([]cucm.Holder{{Address: name + "@" + domain, Lines: []cucm.Line{l}}}))
	w.settle()
}

func TestDialPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		for name, l := range map[string]cucm.Line{
			"alice": {Number: "8001", Partition: "San Jose", Presence: true}, "bob": {Number: "8001", Partition: "RTP"},
			"carol": {Number: "8002", Partition: "RTP"}, "dave": {Number: `\+4930557001`},
			"erin": {Number: "6001"}, "frank": {Number: "6001", Source: "emea"},
			"gina": {Number: "5001", Partition: "RTP"}, "hal": {Number: "5001", Partition: "RTP"},
		} {
			w.addUser(name, false)
			w.cucmLine(name, l)
		}
		for _, tt := range []struct {
			rules, id     string
			users, dialed string // dialed by alice
			own           bool   // it names alice's line in her own session
		}{
			{"", "8001", "", "", true},
			{"", "6001", "", "", false},
			{"", "8002", "carol", "8002", false},
			{"", "5001", "gina hal", "5001", false},
			{"", "tel:+1-212-555-0100", "", "+12125550100", false},
			{"", "tel:+12125550100;ext=8002", "", "", false},
			{"", "tel:+14085550100;ext=8001", "", "", true},
			{"", "tel:+4930557001;ext=7001", "dave", "+4930557001", false},
			{"", "sip:+4930557001@pbx;EXT=1", "", "", false},
			{"", "tel:+4930557001;ext=x", "", "", false},
			{"7XXX=+4930557XXX", "7001", "dave", "+4930557001", false},
			{"7XXX=+4930557XXX, 7XXX=+4930550;ext=7XXX", "tel:+4930550;ext=7001", "dave", "+4930557001", false},
			{"8XXX=+19195558XXX", "+19195558002", "carol", "8002", false},
			{"8XXX=+19195558XXX", "+19195558001", "", "+19195558001", false},
			{"8XXX=+19195550100;ext=8XXX", "tel:+19195550100;ext=8009", "", "8009", false},
			{"8XXX/San Jose=+14085550100;ext=8XXX", "tel:+14085550100;ext=8002", "", "", false},
			{"6XXX/@emea=816XXX", "816001", "frank", "816001", false},
			{twoSites, "8001", "", "+14085558001", true},
			{twoSites, "8002", "", "+14085558002", false},
			{twoSites, "tel:+14085550100;ext=8001", "alice", "+14085558001", true},
			{twoSites, "sip:+19195550100;ext=80-01@pbx;user=phone", "bob", "+19195558001", false},
			{twoSites, "tel:+19195558001;ext=8001", "bob", "+19195558001", false},
			{twoSites, "tel:+19195550100;ext=8009", "", "+19195558009", false},
		} {
			w.must(config.SetEntry("sip.dial_rules", tt.rules, 0))
			w.settle()
			plan := dialplan.Of(w.nodes[1].router.State())
			var users []string
			for _, u := range plan.Users(tt.id) {
				users = append(users, u.Local)
			}
			lines := plan.Lines(jid.MustParse("alice@" + domain))
			dialed, err := plan.Dial(lines[0], tt.id)
			if _, own := plan.Select(lines, tt.id); strings.Join(users, " ") != tt.users || dialed != tt.dialed || (err != nil) != (dialed == "") || own != tt.own {
				t.Errorf("%+v: users %v, dialed %q (%v), own %v", tt, users, dialed, err, own)
			}
		}
		if n, example := dialplan.Of(w.nodes[1].router.State()).Unreachable(); n != 2 || example != "6001 (erin@"+domain+")" {
			t.Errorf("%d users are unreachable, such as %s", n, example)
		}
	})
}

func TestPartitionsSeparateLineState(t *testing.T) {
	o := newOffice(t, 1)
	o.cucmLine("alice", cucm.Line{Number: "8001", Partition: "San Jose", Presence: true})
	o.cucmLine("bob", cucm.Line{Number: "8001", Partition: "RTP"})
	p := o.phone(1)
	o.trust("127.0.0.1")
	if got := p.ask("PUBLISH sip:8001@"+domain, event("Expires: 600"), offHook).status(); got != "404 Not Found" {
		t.Errorf("the ambiguous extension: %s", got)
	}
	o.must(config.SetEntry("sip.dial_rules", twoSites, 0))
	for _, uri := range []string{"+19195558001@" + domain, "+19195550100;ext=8001@" + domain, "+19195550100@" + domain + ";ext=8001"} {
		if got := p.ask("PUBLISH sip:"+uri, event("Expires: 600"), offHook).status(); got != "200 OK" {
			t.Errorf("%s: %s", uri, got)
		}
	}
	o.settle()
	if alice, bob := o.stateOf("alice"), o.stateOf("bob"); alice == composed.OnThePhone || bob != composed.OnThePhone {
		t.Errorf("alice is %s, bob is %s", alice, bob)
	}
}

func TestPartitionsSeparateCallControl(t *testing.T) {
	o := newCallOffice(t, 1, "inbound=true", "allowed_numbers=+1!")
	o.cucmLine("alice", cucm.Line{Number: "8001", Partition: "San Jose", Presence: true})
	c := o.session(1, "alice", "8001")
	c.request("SetDoNotDisturb", element("device", "8001")+element("doNotDisturbOn", "true"))
	c.event("DoNotDisturb")
	o.cucmLine("bob", cucm.Line{Number: "8001", Partition: "RTP"})
	c.accepts("BYE", "")
	incoming := func(number, status string) {
		t.Helper()
		o.pbx.dialog(1, "8009", number).ask("INVITE", audio("8009", "sendrecv"), status, sdpContent)
	}
	incoming("8001", "404")

	o.must(config.SetEntry("sip.dial_rules", twoSites, 0))
	incoming("+14085550100;ext=8001", "486")
	c = o.session(1, "bob", "8001")
	c.refused("SnapshotDevice", element("snapshotObject", "tel:+14085550100;ext=8001"), "invalidDeviceID")
	c.request("MakeCall", callTo("tel:+14085550100;ext=8001"))
	desk, invite := o.pbx.invited("INVITE", "+19195558001")
	desk.reply(invite, "200 OK", audio("8001", "sendrecv"))
	o.pbx.invited("INVITE", "+14085558001")
}
