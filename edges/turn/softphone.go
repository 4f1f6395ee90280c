package turn

import (
	"net/netip"
	"slices"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/model/turnnode"
	"muster/internal/sip/media"
)

// softphonePorts lets a relayed client reach the media bridge of any node. It reads the settings by name, because other
// edges and features declare them.
func (w *network) softphonePorts(state fsm.Reader, nodes []cluster.Node, reports []turnnode.Status) map[netip.Addr][]func(uint16) bool {
	all := map[netip.Addr][]func(uint16) bool{}
	for _, n := range nodes {
		enabled, _, _ := config.Effective(state, "softphone.enabled", n.ID)
		text, _, _ := config.Effective(state, "softphone.media_ports", n.ID)
		ports, err := media.ParsePorts(text)
		if on, _ := config.ParseBool(enabled); !on || err != nil || n.Witness {
			continue
		}
		var ips []netip.Addr
		for _, address := range listenersOf(n) {
			host, _ := splitAddress(address)
			ips = append(ips, w.hosts[host]...)
		}
		for _, r := range reports {
			if r.ID == n.ID {
				ips = append(ips, r.Interfaces...)
			}
		}
		slices.SortFunc(ips, netip.Addr.Compare)
		for _, ip := range slices.Compact(ips) {
			all[ip] = append(all[ip], ports.ForClients)
		}
	}
	return all
}
