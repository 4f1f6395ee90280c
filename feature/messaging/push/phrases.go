package push

import "muster/internal/phrase"

// Status messages and errors. The console translates them by key.
var (
	textPushAllowed    = phrase.New("push.allowed", "All registered push services are allowed.")
	textPushNone       = phrase.New("push.none", "No client has registered a push service.")
	textPushBlocked    = phrase.New("push.blocked", "Some clients receive no push notifications because their push service is not allowed.")
	textPushNotPartner = phrase.New("push.not-partner", "this domain is not allowed; add it to push.gateways")
	textPushNotHost    = phrase.New("push.not-host", "this host is not allowed; add it to push.web_hosts")
	textPushFailed     = phrase.New("alarm.push-failed", "push notifications cannot be delivered to %s, so mobile clients miss new messages. See muster status push")
)
