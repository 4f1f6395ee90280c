package proxy

import "muster/monitor"

// The alarms of this package.
var (
	alarmHeader = monitor.DeclareAlarm("proxy-header", monitor.Warning,
		"Connections from a load balancer lack a valid PROXY protocol header and are closed.",
		"Enable PROXY protocol on the load balancer, or correct `proxy.protocol_from` and `proxy.protocol_ports`.")
)
