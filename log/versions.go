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
	ServingVersion ClusterVersion = 9
	// NewestVersion is the version of new clusters.
	NewestVersion ClusterVersion = 10
)

// Change describes behavior that differs from a given cluster version on. New entry kinds and new settings are not
// listed as a Change.
type Change struct {
	Since ClusterVersion
	Text  string // description of the change, shown to administrators
}

var changes []Change

// Changes lists the behavior changes of all cluster versions, oldest first.
func Changes() []Change { return changes }

// gate adds a change to Changes and returns its version, so that no gate exists without a text for administrators.
// Code tests it by name: tx.Version() >= log.SessionHandover.
func gate(since ClusterVersion, text string) ClusterVersion {
	changes = append(changes, Change{since, text})
	return since
}

// The changes of cluster version 2.
var (
	RosterCleanup         = gate(2, "A deleted user is removed from other users' rosters.")
	RequestsBeforeAccount = gate(2, "A subscription request to an LDAP group member without an account is answered once the account exists.")
	UnlimitedRosters      = gate(2, "Rosters are unlimited unless roster.max_contacts is set; the limit was 1000.")
	LastAdministrator     = gate(2, "If two administrators remove each other concurrently, one remains.")
)

// The changes of cluster version 3.
var (
	FastFullPEPNodes = gate(3, "Publishing to a full PEP node is as fast as to an empty one.")
)

// The changes of cluster version 4.
var (
	LongTrustSettings = gate(4, "Settings for CA certificates and federation partners may be 64 KiB long; the limit was 4 KiB.")
	PEPPublishers     = gate(4, "Users may allow others to publish to their PEP nodes.")
)

// The changes of cluster version 5.
var (
	CredentialEpochs    = gate(5, "Disabling a user or changing the password permanently revokes the SIP password, push registrations, console sessions and API tokens.")
	MigratedPasswords   = gate(5, "A migrated password gains its missing SCRAM verifier at the first PLAIN login, and a repeated import does not restore removed items.")
	ComplianceRecording = gate(5, "Messages can be recorded for compliance (compliance.enabled), and retention spares messages that are not exported yet.")
	PostgreSQLExport    = gate(5, "Messages can be exported to PostgreSQL and then removed from the nodes (postgresql.servers).")
	AddressSchemes      = gate(5, "The IM address scheme can be changed to Directory URI (muster scheme change).")
	UserMoves           = gate(5, "Users can be moved to a peer cluster (muster user move).")
	PeerDeduplication   = gate(5, "The message log discards repeated messages from peer clusters.")
	UserRenames         = gate(5, "Users can be renamed. A CUCM user whose user ID changes keeps the account.")
	CUCMDefaults        = gate(5, "CUCM's LDAP hosts and presence redundancy groups apply where none are configured locally (cucm.use_ldap_hosts, cucm.use_groups).")
	PrivacyLists        = gate(5, "The blocklist is part of the default privacy list, and subscription requests can be approved automatically (presence.auto_approve).")
	SitesAndWitnesses   = gate(5, "Nodes can have a site, and a witness can join the cluster.")
	SingleSignOn        = gate(5, "Single sign-on can be configured. Disabling or renaming a user, or changing the password, also revokes its sessions and tokens.")
	CrossGroupFailover  = gate(5, "When both nodes of a redundancy group are down, the remaining nodes serve its users (ha.cross_group_failover).")
	RoleRevocation      = gate(5, "Removing a role permanently revokes the user's console sessions and API tokens.")
	SettingHistory      = gate(5, "The last 100 setting changes are stored with their full values, so that the console can revert long ones.")
	FederatedRooms      = gate(5, "MUC rooms can be opened to federation and store invitations of federated users.")
	StoredKicks         = gate(5, "MUC kicks are stored and survive node failures. A room that becomes non-anonymous keeps the authors of earlier messages hidden.")
	PubSubService       = gate(5, "The pubsub service at pubsub.DOMAIN stores nodes, items and subscriptions (pubsub.service_enabled).")
	AtomicSettings      = gate(5, "Settings and secrets that are saved together in the console are applied together or not at all.")
	FreshOccupantIDs    = gate(5, "An account that reuses a deleted JID gets a new occupant ID and no hats in MUC rooms.")
	DeletionCleanup     = gate(5, "Deleting a user removes the JID from rooms.administrators and from subscription pre-approvals, and hides the messages at once.")
	LDAPRevocation      = gate(5, "Users who are disabled or deleted in LDAP, or change their LDAP password, lose their sessions and SIP password (ldap.accounts_interval).")
)

// The changes of cluster version 6.
var (
	Journaling             = gate(6, "Compliance records can be mailed to an archiving service (journal.server), and then stay on the nodes until they are sent.")
	RetentionGrace         = gate(6, "Changed retention rules wait for retention.grace before they delete existing data, and removed rules apply until then.")
	LongCertificates       = gate(6, "cucm.certificate and calendar.certificate may be 64 KiB long; the limit was 4 KiB.")
	SecondFactor           = gate(6, "Users with a role can enroll a TOTP second factor for the web console.")
	HoldsInPostgreSQL      = gate(6, "Legal holds are also stored in PostgreSQL, and a restored cluster adopts them and the newer history there.")
	RetainedFiles          = gate(6, "Uploaded files are retained while a compliance record links to them, also after their owner is deleted.")
	PeerFileHolds          = gate(6, "A file is deleted only after every peer cluster has confirmed that none of its compliance records or legal holds covers it.")
	GroupRetentionGrace    = gate(6, "A user who joins a group with a shorter retention period keeps existing records for retention.grace.")
	AtomicConfiguration    = gate(6, "muster config apply changes settings, domains, roles, groups and ethical walls in one transaction.")
	TrimPastUndelivered    = gate(6, "archive.max_bytes skips undelivered messages instead of stopping at the oldest one.")
	PeerWalls              = gate(6, "The ethical walls of peer clusters apply on this cluster too.")
	PeerJIDReuse           = gate(6, "An account that takes the JID of a peer cluster's user, also of a removed peer, gets none of that user's rights, subscriptions or queued messages.")
	FederatedCancellations = gate(6, "Deleting a user cancels the subscriptions with federated contacts.")
	OrderedMoves           = gate(6, "Messages to a user who is moving here from a peer cluster keep each sender's order.")
	StoredGaps             = gate(6, "Known gaps in the compliance record are stored, and outlive the messages and settings that reveal them.")
	JingleCalls            = gate(6, "Jingle calls set the presence On the phone and are recorded for compliance.")
	PinnedMessages         = gate(6, "MUC rooms store pinned messages, and who may pin messages and use @all.")
	LDAPUserSync           = gate(6, "Users can be synchronized from LDAP, and shared roster groups can be defined without LDAP.")
	BotsAndWebhooks        = gate(6, "Bots and incoming webhooks can send messages, with idempotency keys.")
	PWSIdentities          = gate(6, "A Presence Web Service subscription does not follow a JID to a re-created account.")
)

// The changes of cluster version 7.
var (
	ClaimFence         = gate(7, "A session that was resumed on another node, or has ended, cannot be overwritten by its previous node.")
	RepairableTime     = gate(7, "The replicated time can be set back after a clock error (muster time repair).")
	CountedBotRefusals = gate(7, "Messages of webhooks and bots that the rate limit refuses are counted, for the alarm webhook-rate-limited.")
	TrustedEmailLogins = gate(7, "An email address that help desk sets, or that LDAP withdraws, is not a login name. The next LDAP synchronization updates each user with an address once.")
	FormerJIDs         = gate(7, "Messages to a renamed user's old JID bounce with <gone/>, and muster config apply refuses to pass rights to the JID's next holder.")
	ImportedIdentities = gate(7, "An imported account keeps its LDAP entry and suspension.")
	UserGroups         = gate(7, "Roster groups and wall groups become user groups of any size. They can hold roles, room memberships and legal holds, and keep users who move to a peer.")
	MemberBookmarks    = gate(7, "Members of persistent MUC rooms get a bookmark that joins the room automatically, once rooms.member_bookmarks is enabled.")
	GroupChats         = gate(7, "Users can create group chats, which are counted separately from persistent MUC rooms (rooms.max_group_chats).")
	AuditExport        = gate(7, "Refused requests no longer displace other audit entries, and audit entries can be sent to a SIEM (siem.server).")
	RestorableUsers    = gate(7, "Deleted users can be restored, once account.deleted_retention is set.")
	DeletedUserAliases = gate(7, "When a deleted user's JID is reused, that user's messages in other users' archives move to an alias such as aberg#deleted-7f3a09c1@example.com.")
)

// The changes of cluster version 8.
var (
	SessionHandover = gate(8, "If no node knows which contacts a client shows, as after a crash of all nodes, the client must log in again instead of resuming its session.")

	LostOccupantLists = gate(8, "If a MUC room loses its node and its backup node at once, its occupants' sessions end with <reset/> when they resume, instead of keeping a wrong occupant list.")

	SubscriptionOutbox = gate(8, "A presence subscription request or answer reaches the contact even if the sender's node fails.")
	MovedTransfers     = gate(8, "A message that a peer cluster retransmits is not repeated after its recipient has moved to another cluster.")

	AtomicAudit = gate(8, "An administrative change and its audit entry are one commit, and an operation of several steps also records its start.")

	RemovableDomains = gate(8, "An IM domain can be removed while its deleted users can still be restored.")

	AccessListEdits = gate(8, "The client configuration web service can change a user's allowed list, polite blocking and privacy policy.")

	DiskErasure  = gate(8, "Deleted and purged data leaves the data directory within 30 days. The full backup after each monthly erasure is larger.")
	FormerGroups = gate(8, "Ethical walls apply to an erased user's room messages by the groups that the user had, instead of hiding them from both sides.")

	RestoredPeerWalls = gate(8, "A restored user is behind the peers' ethical walls of that account, whoever has had its JID meanwhile.")

	GroupDoubts      = gate(8, "A synchronized group stores why its members may be incomplete, and muster config apply keeps rights on a renamed group.")
	AttachedAccounts = gate(8, "Help desk can set an LDAP user's password without detaching the account from its LDAP entry.")

	GroupChatTitles = gate(8, "Group chats have a readable title in all clients, announce added members, and invite members again who are no longer joined.")
	RetractedFiles  = gate(8, "An uploaded file can no longer be downloaded once its uploader has retracted its message.")

	AmendmentIndex = gate(8, "A query for an old page of an archive skips the later messages that were stored from this version on, instead of reading them all.")
)

// The changes of cluster version 9.
var (
	RoomRepeats = gate(9, "A MUC room recognizes a message that a client sends again after logging in with another resource.")

	DeferredWrites  = gate(9, "Receipts, chat markers and read positions share a commit with other writes, and wait up to 100 ms for that.")
	FormerNodeNames = gate(9, "Audit entries keep their node's name after the node is removed or the cluster is restored.")
)

// LagInHeartbeats is the NewestVersion of the first release whose leader reads a node's replication lag from its
// heartbeats. It is no gate, because it applies whatever the cluster version is.
const LagInHeartbeats ClusterVersion = 8
