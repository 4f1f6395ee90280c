package federation

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textFederationEmail     = phrase.New("alarm.federation-email", "%d email addresses, such as %s, are shared by several users. Only one user federates under each, and the others use their JID; make the addresses unique")
	textFederationPartner   = phrase.New("alarm.federation-partner", "%s has been unreachable since %s UTC, and messages to it are queued: %s")
	textComponentListeners  = phrase.New("component.listeners", "Components can connect to these addresses: %s.")
	textComponentNoListener = phrase.New("component.no-listener", "No node has a component listener. Set component.listen or component.tls_listen in musterd.yaml.")
)
