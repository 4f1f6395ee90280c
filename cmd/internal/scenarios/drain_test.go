package scenarios_test

import (
	"net"
	"testing"

	"muster/edges"
)

func TestDrainDirectsSIPDevicesElsewhere(t *testing.T) {
	const ping, register = "OPTIONS sip:example.com", "REGISTER sip:example.com"
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	p, edge := o.phone(1), o.services[1].(edges.Drainable)
	contact := "Contact: <sip:alice@" + p.conn.LocalAddr().String() + ">"
	p.expect("200", register, "", contact)
	edge.SetDraining(true)
	p.expect("503 Draining", ping, "")
	p.expect("503 Draining", register, "", contact)
	p.expect("200", register, "", contact, "Expires: 0")
	edge.SetDraining(false)
	p.expect("200", ping, "")
}

func TestDrainFailsSIPFederationPings(t *testing.T) {
	g, _ := federatedWith(t, 1, "simple")
	link := g.partner(1)
	g.services[1].(edges.Drainable).SetDraining(true)
	link.want("503", "OPTIONS", sipPat, sipAlice, "")
	link.want("200", "MESSAGE", sipPat, sipAlice, "still served")
}

func TestDrainClosesInboundS2S(t *testing.T) {
	a := newAbroad(t)
	l, edge := a.calls(), a.services[0].(edges.Drainable)
	edge.SetDraining(true)
	l.Until("<system-shutdown ")
	if conn, err := net.Dial("tcp", a.at[1]); err == nil {
		conn.Close()
		t.Error("the port is open")
	}
	edge.SetDraining(false)
	a.calls()
}
