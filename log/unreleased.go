package log

// The gates of cluster version 10.
var (
	TextlessResults = gate(10, "The log stores the code of a refused change instead of its error text.")
	OneDefault      = gate(10, "On a cluster created before release 1.7, the values that backup.full_days and rooms.create implied become ordinary settings.")
	AuditRetention  = gate(10, "Security and compliance entries stay in the audit log for audit.security_retention, however many entries follow.")
	RevokeTokens    = gate(10, "Ending a user's sessions also revokes the user's FAST login tokens.")
	SearchIndex     = gate(10, "Each node builds a search index of the compliance record and the message archives.")
	GroupRooms      = gate(10, "A MUC room can belong to a user group (rooms.for_groups).")
	Departments     = gate(10, "Users can find colleagues by title, department and number, add user groups to their contacts, and ask for acknowledgements. A MUC room can be for announcements.")
	WaitingRequests = gate(10, "When a peer cluster's user leaves a roster, so does that roster's subscription request for the next holder of the JID.")
	MoveRecheck     = gate(10, "A user's move to a peer cluster is cancelled if a legal hold or an ethical wall begins to cover the user meanwhile, unless it was forced.")
	RenameIndexes   = gate(10, "The indexes for renaming and deleting users are built at the upgrade, instead of at the first rename or deletion.")
	LastingFiles    = gate(10, "Uploaded files outlast their uploader's account unless it is purged, new ones follow archive.max_age, and files.quota counts only the last 365 days.")
)
