package log

// The gates of cluster version 11, which is unreleased.
var (
	DiscreetRaise = gate(11, "In the data of release 1.9 or earlier, LDAP groups stay hidden and the downloads of deleted users' files stay ended.")
	Variables     = gate(11, "The results of alarm tests, the time of the automatic raise and the ID of the latest recovery leave the table of secrets.")
)
