package siem

import "muster/internal/phrase"

var (
	textNoConnection = phrase.New("siem.no-connection", "cannot connect to %s (%s); check siem.server and the firewall")
	textNoHandshake  = phrase.New("siem.no-handshake", "the TLS handshake with %s failed (%s); check siem.authorities and the receiver's certificate")
	textClosed       = phrase.New("siem.closed", "%s closed the connection early (%s); it is stopping, or it rejects the client certificate that this node presents")
	textNoClientAuth = phrase.New("siem.no-client-auth", "%s. The server certificate does not allow client authentication; put a client certificate from a CA that the receiver trusts in certificates.folder")
	textStalled      = phrase.New("siem.stalled", "%s does not read its input or does not answer the TLS close_notify alert, so delivery is unconfirmed")
	textUnconfirmed  = phrase.New("siem.unconfirmed", "this restored cluster sends no events until muster backup confirm-restore is run")

	textOff      = phrase.New("siem.off", "The export to a SIEM is off. Set siem.server.")
	textSending  = phrase.New("siem.sending", "Audit entries and login events are sent to the SIEM.")
	textFailing  = phrase.New("siem.failing", "Events cannot be sent to the SIEM. They stay queued.")
	textNoNode   = phrase.New("siem.no-node", "No node is sending events. Check the cluster's quorum.")
	textPassed   = phrase.New("siem.test-passed", "%s accepts syslog connections from this node. No event was sent.")
	textAccepted = phrase.New("siem.accepted", "Lost events acknowledged: %d. Queued events discarded: %d.")

	reasonFailed   = phrase.New("alarm.siem-failed.reason", "events cannot be sent to the SIEM: %s. They stay queued; diagnose with muster test siem")
	reasonDraining = phrase.New("alarm.siem-failed.draining", "siem.server was cleared, but the remaining events cannot be sent: %s. Discard them with muster siem accept-loss")
	reasonLost     = phrase.New("alarm.siem-events-lost.reason", "events that will never reach the SIEM: %d; check muster status siem, then run muster siem accept-loss")
)
