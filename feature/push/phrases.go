package push

import "muster/internal/phrase"

// Status messages and errors. The console translates them by key.
var (
	textPushAllowed    = phrase.New("push.allowed", "All registered push services are allowed.")
	textPushNone       = phrase.New("push.none", "No client has registered a push service.")
	textPushBlocked    = phrase.New("push.blocked", "Some clients receive no push notifications because their push service is not allowed.")
	textPushNotPartner = phrase.New("push.not-partner", "XMPP federation does not allow this domain; add it to the federation partners")
)
