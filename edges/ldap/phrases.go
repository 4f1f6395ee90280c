package ldap

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textDirectoryAwayAll  = phrase.New("alarm.directory-away.all", "all LDAP servers are unavailable, so only users with local passwords can log in: %s. Diagnose with muster test ldap")
	textDirectoryAwaySome = phrase.New("alarm.directory-away.some", "some LDAP servers are unavailable, and the others handle logins: %s")
)
