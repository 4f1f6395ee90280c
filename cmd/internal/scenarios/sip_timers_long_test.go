//go:build long

package scenarios_test

import (
	"testing"

	"muster/fsm/config"
)

func TestCallControlSessionTimer(t *testing.T) {
	o := newCallOffice(t, 1)
	o.must(config.SetEntry("sip.min_expires", "1s", 0))
	expired := o.session(1, "alice", "", "Session-Expires: 1")
	refreshed := o.session(1, "alice", "", "Session-Expires: 1;refresher=uas")
	refreshed.accepts("INVITE", "", "Session-Expires:1;refresher=uac")
	refreshed.expect("ACK")
	refreshed.reply(refreshed.expect("INVITE"), "481 Gone", "")
	expired.accepts("BYE", "")

	c := o.session(1, "alice", "")
	c.send("INVITE", "", "Require: timer", "Session-Expires: 7200")
	c.final("INVITE", "200", "Session-Expires:1800;refresher=uac", "Require:timer")
}

// TestSIPSubscriberRefreshes needs each refresh to be sent within a grant of five real seconds.
func TestSIPSubscriberRefreshes(t *testing.T) {
	t.Parallel()
	const near, far = `<sip:near.invalid;lr>;ms-rrsig=c2ln;note="a, b"`, "<sip:far.invalid;lr>"
	runSubscriberCases(t, map[string]func(c *notifierCase){
		"481": func(c *notifierCase) {
			c.first.reply("200 OK", "Expires: 5")
			c.resubscribesAfter(0, func() { c.subscribe(true).reply("481 Unknown") })
			c.notify("481", "active")
		},
		"NOTIFY before the response": func(c *notifierCase) {
			c.notify("200", "active;expires=5", "Contact: <sip:early.invalid>", "Record-Route: "+near+", "+far)
			c.first.reply("200 OK")
			c.subscribe(true, "SUBSCRIBE sip:early.invalid ", "route:"+near+", "+far).reply("200 OK")
		},
		"record-routing proxy": func(c *notifierCase) {
			c.first.reply("200 OK", "Expires: 5", "Contact: <sip:pbx.invalid>", "Record-Route: "+far+","+near)
			c.subscribe(true, "SUBSCRIBE sip:pbx.invalid ", "route:"+near+", "+far).reply("200 OK")
		},
		"changed Contact": func(c *notifierCase) {
			c.first.reply("200 OK")
			c.notify("200", "active", "Contact: <sip:old.invalid>")
			c.notify("200", "active;expires=5", "Contact: <sip:new.invalid>")
			c.subscribe(true, "SUBSCRIBE sip:new.invalid ").reply("200 OK")
		},
	})
}
