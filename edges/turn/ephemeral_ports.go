package turn

import (
	"fmt"
	"os"
	"slices"

	"muster/internal/model/turnnode"
	"muster/monitor/health"
)

var ruleRange = health.Declare(health.Condition{Name: "turn-range", Group: health.Integrations, Severity: health.Warning, Page: "integrations/turn",
	Passed: "The TURN relay ports of %s are outside its ephemeral port range", Title: "The TURN relay ports of %s overlap its ephemeral port range",
	Effect: "TURN users could send packets to unrelated UDP sockets of the node, such as those for DNS queries.",
	Remedy: "Change turn.relay_ports or net.ipv4.ip_local_port_range so that they do not overlap."})

// ephemeralPorts returns the first and last port that the kernel assigns; zeros if they are unknown.
func ephemeralPorts() (ports [2]uint16) {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	_, _ = fmt.Sscan(string(text), &ports[0], &ports[1])
	return ports
}

// checkRanges omits servers on loopback, which no other host can use.
func checkRanges(nodes []turnnode.Status) (results []health.Result) {
	for _, n := range nodes {
		if n.Ephemeral[1] != 0 && slices.ContainsFunc(n.Addresses, func(a turnnode.Address) bool { return !a.Local.IsLoopback() }) {
			results = append(results, ruleRange.Result(n.LastPort < n.Ephemeral[0] || n.FirstPort > n.Ephemeral[1], n.Name))
		}
	}
	return results
}
