package operate

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textCertificateForce      = phrase.New("certificate.force", "%s (to install it regardless, use --anyway or confirm in the console)")
	textUserSuspendedOverride = phrase.New("user.suspended-override", "the account %s is suspended by LDAP; only an administrator may override that with a local password")
)
