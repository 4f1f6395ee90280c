package log

// ClusterVersion is the feature level at which the whole cluster operates. It determines which log entries are allowed
// and how they are applied. It is itself set by a log entry. During a rolling upgrade, releases that support versions N
// and N+1 can run together until the cluster version is raised to N+1.
type ClusterVersion uint32

// The cluster versions of this release.
const (
	// OldestVersion is the lowest version whose log entries and stored data this release reads.
	OldestVersion ClusterVersion = 1
	// ServingVersion is the newest version of the previous release. Older data is raised to it before any service or job
	// starts, so only log handlers and readers of stored data meet a lower version.
	ServingVersion ClusterVersion = 10
	// NewestVersion is the version of new clusters.
	NewestVersion ClusterVersion = 11
)

// Change describes behavior that differs from a given cluster version on. New entry kinds and new settings are not
// listed as a Change.
type Change struct {
	Since ClusterVersion
	Text  string // description of the change, shown to administrators
}

var changes []Change

// Changes lists the behavior changes of the cluster versions above ServingVersion.
func Changes() []Change { return changes }

// gate adds a change to Changes and returns its version, so that no gate exists without a text for administrators.
// Code tests it by name: tx.Version() >= log.Name.
func gate(since ClusterVersion, text string) ClusterVersion {
	changes = append(changes, Change{since, text})
	return since
}

// The versions from which log handlers apply entries differently. Replaying an old log needs them.
const (
	AccessListEdits    ClusterVersion = 8 // the default privacy list can be edited by its items
	AmendmentIndex     ClusterVersion = 8 // archives mark the messages that amend earlier ones
	AtomicAudit        ClusterVersion = 8 // a change and its audit entry are one commit
	AttachedAccounts   ClusterVersion = 8 // a password from help desk keeps an account's LDAP entry
	FormerGroups       ClusterVersion = 8 // the groups of erased users are stored
	GroupChatTitles    ClusterVersion = 8 // group chats store a title
	GroupDoubts        ClusterVersion = 8 // a group stores why its members may be incomplete
	MovedTransfers     ClusterVersion = 8 // the IDs of a peer's messages follow a moved user
	RemovableDomains   ClusterVersion = 8 // restorable users do not keep an IM domain in use
	RestoredPeerWalls  ClusterVersion = 8 // a restored user returns behind the peers' ethical walls
	RetractedFiles     ClusterVersion = 8 // a file stores that its message was retracted
	SubscriptionOutbox ClusterVersion = 8 // subscription stanzas are stored until they are sent
	FormerNodeNames    ClusterVersion = 9 // the names of removed nodes are stored

	AuditRetention  ClusterVersion = 10 // security entries stay in the audit log for audit.security_retention
	Departments     ClusterVersion = 10 // users' details, followed groups, announcements and acknowledgements
	GroupRooms      ClusterVersion = 10 // a MUC room can belong to a user group
	LastingFiles    ClusterVersion = 10 // files outlast their uploader's account, and the quota counts one year
	MoveRecheck     ClusterVersion = 10 // a legal hold or an ethical wall cancels a move in progress
	OneDefault      ClusterVersion = 10 // values that other settings implied become ordinary settings
	RenameIndexes   ClusterVersion = 10 // the indexes for renames are built at the raise
	RevokeTokens    ClusterVersion = 10 // one entry revokes all of a user's FAST tokens
	SearchIndex     ClusterVersion = 10 // imports and adopted records rename the search index
	TextlessResults ClusterVersion = 10 // a refusal is stored as its code, without its text
	WaitingRequests ClusterVersion = 10 // a subscription request leaves a roster with the peer's user
)
