package demo

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"muster/edges/http/adminapi"
)

// Demo clusters on one machine share the relay port ranges, because a server skips ports that are in use.
const (
	turnPort       = 3478
	firstRelayPort = 61000
	relayPorts     = 750 // per node
)

// enableTURN starts a node's STUN and TURN server. Nodes that are added by hand stay without one.
func (r *Runner) enableTURN(ctx context.Context, i int) error {
	n, first := r.cluster.Nodes[i], firstRelayPort+i*relayPorts
	_, port, _ := net.SplitHostPort(n.Addresses.Edges["turn"])
	for _, setting := range [][2]string{{"turn.port", port}, {"turn.relay_ports", fmt.Sprintf("%d-%d", first, first+relayPorts-1)}, {"turn.enabled", "true"}} {
		if err := n.Admin.Call(ctx, http.MethodPut, "/settings/"+setting[0], adminapi.SettingChange{Value: setting[1], Node: n.Name}, nil); err != nil {
			return err
		}
	}
	return nil
}
