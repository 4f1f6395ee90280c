package proxy

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textProxyHeader = phrase.New("alarm.proxy-header", "connections from %s to port %d have no valid PROXY header and are closed; enable PROXY protocol on the load balancer, or correct proxy.protocol_from and proxy.protocol_ports")
)
