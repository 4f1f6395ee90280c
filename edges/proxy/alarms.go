package proxy

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmHeader = health.DeclareAlarm(health.Condition{Name: "proxy-header", Scope: health.Node, Severity: health.Warning,
		Title: "Connections lack a valid PROXY protocol header", Page: "settings?search=proxy.protocol",
		Effect: "Connections from a load balancer lack a valid PROXY protocol header and are closed.",
		Remedy: "Enable PROXY protocol on the load balancer, or correct `proxy.protocol_from` and `proxy.protocol_ports`."})
)
