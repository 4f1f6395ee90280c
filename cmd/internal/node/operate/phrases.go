package operate

import (
	"muster/internal/phrase"
)

// Alarm reasons and status messages. The console translates them by key.
var (
	textCertificateForce      = phrase.New("certificate.force", "%s (to install it regardless, use --anyway or confirm in the console)")
	textUserDetach            = phrase.New("user.detach", "the account %s authenticates against LDAP, so reset its password there; help desk can set a local password only if the LDAP search account can see that the entry is enabled")
	textUserSuspendedOverride = phrase.New("user.suspended-override", "the account %s is suspended by LDAP; only an administrator may override that with a local password")
	textTablesDiffer          = phrase.New("replication.tables-differ", "its replicated database tables differ from those of the other nodes")
	textNoLeader              = phrase.New("replication.no-leader", "no contact with a leader")
	textNotInRaft             = phrase.New("replication.not-in-raft", "not yet a member of the Raft configuration")
	textAwaitsSnapshot        = phrase.New("replication.awaits-snapshot", "waiting for a snapshot")
	_                         = phrase.New("replication.unreachable", "unreachable: %s") // from package replication
)
