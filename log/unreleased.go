package log

// The gates of cluster version 11, which is unreleased.
var (
	DiscreetRaise    = gate(11, "Restoring a backup of release 1.9 or earlier keeps its LDAP groups hidden and its deleted users' files unavailable. The current data does not change.")
	Variables        = gate(11, "The results of alarm tests, the time of the automatic raise and the ID of the latest recovery leave the table of secrets.")
	OwnedContent     = gate(11, "Erasing a user or destroying a room also erases the duty conversations, files and logged values that belong to it. What was left earlier stays until muster retention erase-ownerless.")
	DutyParties      = gate(11, "A deleted duty stays a party to its conversations in the compliance record. Legal holds copy their history once more, and nothing is deleted meanwhile.")
	EncryptionPolicy = gate(11, "While compliance.enabled is on, end-to-end encrypted messages are rejected and OMEMO keys are not served, unless compliance.allow_encryption is set.")

	MembershipPeriods = gate(11, "The times at which users join and leave groups are stored, so that a room message stays on the side of an ethical wall on which it was written.")
	JoinRebalancing   = gate(11, "In balanced mode, a node that joins gets its share of users, except those who are assigned to a named node from now on.")
	LastLogins        = gate(11, "Users' last logins and active days are replicated, so that they outlast a node.")
	RestoredDetails   = gate(11, "A user who is restored under another JID keeps the title, department and phone numbers.")
)
