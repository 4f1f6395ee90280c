package sip

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmGatewayTLS = health.DeclareAlarm(health.Condition{Name: "sip-gateway-tls", Scope: health.Node, Severity: health.Warning,
		Title: "No SIP TLS listener for presence gateways", Page: "integrations/sip",
		Effect: "`sip.gateway_tls` is on, but this node has no SIP TLS listener to receive NOTIFY requests.",
		Remedy: "Set `sip.tls_listen` or `sip.mutual_tls_listen` in `musterd.yaml`."})
	alarmGateway = health.DeclareAlarm(health.Condition{Name: "sip-gateway/HOST", Scope: health.Node, Severity: health.Warning,
		Title: "Presence gateway %s is unavailable", Page: "integrations/sip", Action: "sip.test",
		Effect: "The presence gateway is unreachable or rejects SUBSCRIBE. Its line state (BLF) is unavailable.",
		Remedy: "Check `sip.gateways`, and allow presence subscriptions on the SIP trunk in CUCM."})
)
