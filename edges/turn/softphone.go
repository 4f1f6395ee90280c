package turn

import (
	"net/netip"
	"slices"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/model/turnnode"
	"muster/internal/sip/media"
)

// softphonePorts lets a relayed client reach the media bridge of any node.
func (w *network) softphonePorts(setting func(name string, node uint32) string, nodes []cluster.Node, reports []turnnode.Status) map[netip.Addr][]func(uint16) bool {
	all := map[netip.Addr][]func(uint16) bool{}
	for _, n := range nodes {
		ports, err := media.ParsePorts(setting("softphone.media_ports", n.ID))
		if on, _ := config.ParseBool(setting("softphone.enabled", n.ID)); !on || err != nil || n.Witness {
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

// setting reads a setting that another edge or a feature declares.
func (s *service) setting(name string, node uint32) string {
	value, _, _ := config.Effective(s.n.State, name, node)
	return value
}
