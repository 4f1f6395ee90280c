package config

// RoomGroups selects the user groups that have a MUC room. It is declared here because the LDAP client reads it too.
var RoomGroups = String("rooms.for_groups", "", nil, Cluster,
	"Names of the user groups that each get a members-only MUC room, separated by commas; * matches any text: Ward *, Pharmacy. Matching LDAP groups are synchronized. The room of a group that is deleted or no longer matches is closed, and its history is retained. Empty: none.").Items(",").Long()
