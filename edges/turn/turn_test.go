package turn

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/model/turnnode"
)

var ip = netip.MustParseAddr

func testNetwork() *network {
	return &network{
		interfaces: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8"), netip.MustParsePrefix("2001:db8::1/64"), netip.MustParsePrefix("10.0.0.1/22"), netip.MustParsePrefix("10.1.0.1/24")},
		hosts:      map[string][]netip.Addr{"debian": {ip("127.0.1.1")}, "dual": {ip("2001:db8::1"), ip("10.1.0.1")}, "six": {ip("2001:db8::1")}, "nat": {ip("192.0.2.1")}},
	}
}

func TestDefaultAddress(t *testing.T) {
	for host, want := range map[string]string{"127.0.0.2": "127.0.0.2", "debian": "10.0.0.1", "dual": "10.1.0.1", "six": "2001:db8::1", "nat": "10.0.0.1"} {
		if got, _ := testNetwork().defaultAddress(cluster.Node{ClusterAddr: host + ":7400"}); got != ip(want) {
			t.Errorf("%s: %v, want %s", host, got, want)
		}
	}
}

func TestGuardCoversAllNodes(t *testing.T) {
	nodes := []cluster.Node{{ID: 3, Witness: true, ClusterAddr: "nat:7400", Addrs: map[string]string{"sip": "six:5060"}}}
	g := testNetwork().guard(nodes, turnnode.Status{ID: 1, Port: 3478}, []turnnode.Status{{ID: 1}, {ID: 2, Interfaces: []netip.Addr{ip("10.9.0.2")}}})
	if !g.Nodes[ip("192.0.2.1")] || !g.Nodes[ip("2001:db8::1")] || !g.Nodes[ip("10.9.0.2")] || !g.Services[5060] || !g.Services[3478] || g.Services[0] ||
		len(g.Others) != 1 || g.Broadcasts[1] != ip("10.0.3.255") {
		t.Errorf("%+v", g)
	}
}

func TestSoftphonePorts(t *testing.T) {
	nodes := []cluster.Node{{ID: 1, ClusterAddr: "six:7400"}, {ID: 2}, {ID: 3, Witness: true, ClusterAddr: "nat:7400"}}
	reports := []turnnode.Status{{ID: 2, Interfaces: []netip.Addr{ip("10.9.0.2")}}}
	enabled := "false"
	setting := func(name string, node uint32) string {
		if name == "softphone.enabled" {
			return enabled
		}
		return map[uint32]string{1: "20000-20003", 2: "30000-30003", 3: "20000-20003"}[node]
	}
	if got := testNetwork().softphonePorts(setting, nodes, reports); len(got) != 0 {
		t.Errorf("with the softphone off: %v", got)
	}
	enabled = "true"
	got := testNetwork().softphonePorts(setting, nodes, reports)
	if first, second := got[ip("2001:db8::1")][0], got[ip("10.9.0.2")][0]; len(got) != 2 || !first(20002) || first(20000) || first(30002) || !second(30002) {
		t.Errorf("with the softphone on: %v", got)
	}
}

func TestReports(t *testing.T) {
	var r reports
	listening := map[uint32]turnnode.Status{1: {State: turnnode.Listening, Port: 3478}}
	for i, step := range []struct {
		responses   map[uint32]turnnode.Status
		up, enabled bool
		want        turnnode.State
	}{
		{listening, true, true, turnnode.Listening},
		{nil, true, true, turnnode.Listening},
		{nil, true, true, turnnode.Unreachable},
		{listening, true, true, turnnode.Listening},
		{nil, false, true, turnnode.Unreachable},
		{listening, true, false, turnnode.Off},
	} {
		got := r.record([]cluster.Node{{ID: 1, Up: step.up}, {ID: 2, Witness: true}}, step.responses, func(uint32) bool { return step.enabled })
		if len(got) != 1 || got[0].State != step.want || got[0].Port != 3478 {
			t.Errorf("step %d: %+v", i, got)
		}
	}
}

func TestExhaustionAlarmsClear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &service{}
		s.closeServer()
		s.counters.NoPort.Add(1)
		s.counters.NodeQuota.Add(1)
		s.counters.NodeRate.Add(1)
		for _, want := range []int{3, 3, 0} {
			if got := s.Alarms(); len(got) != want {
				t.Errorf("alarms %v, want %d", got, want)
			}
			time.Sleep(alarmHold / 2)
		}
	})
}

func TestInvalidSettings(t *testing.T) {
	for name, values := range map[string][]string{
		"turn.relay_ports":  {"", "5000", "80-2000", "6000-5000", "61000-65536"},
		"turn.addresses":    {"0.0.0.0", "::", "host", "fe80::1", "10.0.0.1,::ffff:10.0.0.2"},
		"turn.host":         {"a:1", "a b", "a..b"},
		"turn.denied_peers": {"10.0.0.0/33"},
	} {
		for _, value := range values {
			if config.ValidateSetting(name, value) == nil {
				t.Errorf("%s accepts %q", name, value)
			}
		}
	}
}

func TestEphemeralPortOverlap(t *testing.T) {
	e := turnnode.Endpoint{Addresses: []turnnode.Address{{Local: ip("10.0.0.1")}}, FirstPort: 61000, LastPort: 62000}
	for ports, want := range map[[2]uint16]bool{{32768, 60999}: false, {32768, 61000}: true, {1024, 65535}: true, {62001, 65535}: false} {
		if got := checkRanges([]turnnode.Status{{Endpoint: e, Ephemeral: ports}}); got[0].Status.Bad() != want {
			t.Errorf("%v: %+v", ports, got)
		}
	}
}
