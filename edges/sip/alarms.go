package sip

import "muster/monitor"

// The alarms of this package.
var (
	alarmGatewayTLS = monitor.DeclareAlarm("sip-gateway-tls", monitor.Warning,
		"`sip.gateway_tls` is on, but this node has no SIP TLS listener to receive NOTIFY requests.",
		"Set `sip.tls_listen` or `sip.mutual_tls_listen` in `musterd.yaml`.")
	alarmGateway = monitor.DeclareAlarm("sip-gateway/HOST", monitor.Warning,
		"The presence gateway is unreachable or rejects SUBSCRIBE. Its line state (BLF) is unavailable.",
		"Check `sip.gateways`, and allow presence subscriptions on the SIP trunk in CUCM.")
)
