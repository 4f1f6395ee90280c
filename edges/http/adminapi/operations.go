package adminapi

import (
	"muster/internal/model/tracing"
	"muster/internal/operation"
	"muster/monitor"
	"muster/monitor/health"
)

// The operations of the node itself, each with a route of its own. Package cmd/internal/node/operate implements them.

// Operations on the home nodes of users.
var (
	OpAssignMode = operation.Declare[SetMode, Done]("assign.mode", operation.Administrator,
		"Set the user assignment mode: balanced, manual or active-standby.",
		operation.Route("PUT /assignment/mode/{mode}"), operation.Commits, operation.Command,
		operation.Confirms("mode {mode}; existing users keep their home nodes until muster assign rebalance"))
	OpAssignUser = operation.Declare[Body[Assign], Done]("assign.user", operation.Administrator,
		"Assign users to a home node.",
		operation.Route("POST /assignment/users"), operation.Commits)
	OpAssignRebalance = operation.Declare[operation.None, Done]("assign.rebalance", operation.Administrator,
		"Rebalance users across the nodes.",
		operation.Route("POST /assignment/rebalance"), operation.Changes)
	OpAssignStop = operation.Declare[operation.None, Done]("assign.stop", operation.Administrator,
		"Stop rebalancing users.",
		operation.Route("DELETE /assignment/rebalance"), operation.Changes, operation.AuditedAs("assign.rebalance stop"))
)

// OpBackupCreate streams a backup.
var OpBackupCreate = operation.Declare[CreateBackup, operation.None]("backup.create", operation.Administrator,
	"Download an encrypted backup.",
	operation.Route("POST /backup"), operation.Sensitive, operation.Produces(operation.OctetStream))

// Operations on certificate signing requests.
var (
	OpCertsNames = operation.Declare[operation.None, []string]("certs.names", operation.Administrator,
		"List the names that the server certificate needs.",
		operation.Route("GET /certificates/names"))
	OpCertsRequest = operation.Declare[Body[CertificateRequest], SigningRequest]("certs.request", operation.Administrator,
		"Create a certificate signing request (CSR).",
		operation.Route("POST /certificates/request"), operation.Changes)
)

// Operations on server certificates.
var (
	OpCertsList = operation.Declare[operation.None, []NodeCertificates]("certs.list", operation.Reader,
		"List the certificates that each node uses.",
		operation.Route("GET /certificates"))
	OpCertsCheck = operation.Declare[Body[NewCertificate], CheckedCertificate]("certs.check", operation.Administrator,
		"Validate a certificate without installing it.",
		operation.Route("POST /certificates/check"))
	OpCertsInstall = operation.Declare[Body[NewCertificate], CheckedCertificate]("certs.install", operation.Administrator,
		"Install a server certificate on one node or all nodes. Connections stay open.",
		operation.Route("POST /certificates"), operation.Commits)
	OpCertsForget = operation.Declare[OnNode, Done]("certs.forget", operation.Administrator,
		"Revert to the certificate files named in musterd.yaml.",
		operation.Route("DELETE /certificates"), operation.Commits,
		operation.Destroys("This permanently deletes the installed certificate and its private key."))
	OpCertsReload = operation.Declare[operation.None, []Certificate]("certs.reload", operation.Administrator,
		"Reload this node's certificate files.",
		operation.Route("POST /certificates/reload"), operation.Changes)
)

// OpUserName changes the names of existing users.
var OpUserName = operation.Declare[Body[[]Names], Outcomes]("user.name", operation.Administrator,
	"Change display names and email addresses in bulk.",
	operation.Route("POST /users/names"), operation.Commits)

// Operations on IM domains.
var (
	OpDomainList = operation.Declare[operation.None, []string]("domain.list", operation.Reader,
		"List the IM domains.",
		operation.Route("GET /domains"))
	OpDomainAdd = operation.Declare[ByDomain, Done]("domain.add", operation.Administrator,
		"Add an IM domain.",
		operation.Route("PUT /domains/{name}"), operation.Commits, operation.Command,
		operation.Confirms("{domain} was added; the server certificate must cover it"))
	OpDomainRemove = operation.Declare[ByDomain, Done]("domain.remove", operation.Administrator,
		"Remove an IM domain that has no users.",
		operation.Route("DELETE /domains/{name}"), operation.Commits, operation.Command,
		operation.Confirms("{domain} was removed"))
)

// Operations that monitoring systems poll or follow.
var (
	OpAlarmList = operation.Declare[operation.None, Alarms]("alarm.list", operation.Reader,
		"List the active alarms of all nodes, and recent ones.",
		operation.Route("GET /alarms"))
	OpClusterEvents = operation.Declare[operation.None, []Event]("cluster.events", operation.Reader,
		"Stream status, ha and alarms as server-sent events whenever they change. Reconnect when the stream ends.",
		operation.Route("GET /events"), operation.Produces(operation.EventStream))
)

// Operations on redundancy groups.
var (
	OpGroupList = operation.Declare[operation.None, []Group]("group.list", operation.Reader,
		"List the redundancy groups.",
		operation.Route("GET /groups"))
	OpGroupShow = operation.Declare[ByName, Group]("group.show", operation.Reader,
		"Show a redundancy group.",
		operation.Route("GET /groups/{name}"))
	OpGroupPut = operation.Declare[PutGroup, Done]("group.put", operation.Administrator,
		"Create or change a redundancy group.",
		operation.Route("PUT /groups/{name}"), operation.Commits)
	OpGroupRemove = operation.Declare[ByGroup, Done]("group.remove", operation.Administrator,
		"Remove an empty redundancy group.",
		operation.Route("DELETE /groups/{name}"), operation.Commits, operation.Command,
		operation.Confirms("group {name} removed"))
)

// Operations on high availability.
var (
	OpHAStatus = operation.Declare[operation.None, HA]("ha.status", operation.Reader,
		"Show failover states, reasons and history.",
		operation.Route("GET /ha"))
	OpHAFailover = operation.Declare[ByNode, Done]("ha.failover", operation.Administrator,
		"Fail over a node's users to their backup nodes. They stay there until you run muster ha fallback.",
		operation.Route("POST /ha/{node}/failover"), operation.Commits, operation.Command,
		operation.Confirms("{node} is failed over; muster ha fallback {node} brings its users back"))
	OpHAFallback = operation.Declare[ByNode, Done]("ha.fallback", operation.Administrator,
		"Return a node's users to it.",
		operation.Route("POST /ha/{node}/fallback"), operation.Changes, operation.Command,
		operation.Confirms("the users of {node} are returning"))
)

// OpSystemCheckHardening is muster check --hardening.
var OpSystemCheckHardening = operation.Declare[operation.None, health.Report]("system.check-hardening", operation.Reader,
	"Test the hardening of every node: disk encryption, ports, TLS, accounts and audit.",
	operation.Route("GET /check/hardening"))

// Operations that run the health checks.
var (
	OpSystemCheck = operation.Declare[operation.None, health.Report]("system.check", operation.Reader,
		"Run the health checks of the whole cluster and report every node's active alarms.",
		operation.Route("GET /check"))
	OpSystemCheckLogin = operation.Declare[CheckLogin, health.Report]("system.check-login", operation.HelpDesk,
		"Run the health checks, and also log in as a user at every node and send a test message.",
		operation.Route("POST /check/login/{user}"), operation.Sensitive)
)

// Dry runs of the batch operations.
var (
	OpUserCreateCheck = operation.Declare[Body[[]NewUser], Outcomes]("user.create-check", operation.Administrator,
		"Validate new users without creating them.",
		operation.Route("POST /users/check"))
	OpUserNameCheck = operation.Declare[Body[[]Names], Outcomes]("user.name-check", operation.Administrator,
		"Validate display names and email addresses without saving them.",
		operation.Route("POST /users/names/check"))
	OpRosterImportCheck = operation.Declare[Body[[]Pair], Outcomes]("roster.import-check", operation.Administrator,
		"Validate roster subscriptions without creating them.",
		operation.Route("POST /contacts/check"))
)

// Operations on lockouts.
var (
	OpLoginList = operation.Declare[operation.None, Logins]("login.list", operation.HelpDesk,
		"List lockouts and failed logins.",
		operation.Route("GET /logins"))
	OpLoginUnlock = operation.Declare[Unlock, Logins]("login.unlock", operation.HelpDesk,
		"Clear the lockouts of a user or IP address.",
		operation.Route("DELETE /logins/locks"), operation.Changes)
)

// OpMessageTrace looks up a message, or a user's messages.
var OpMessageTrace = operation.Declare[Body[tracing.TraceQuery], tracing.Traces]("message.trace", operation.HelpDesk,
	"Trace message delivery. Message content is not shown.",
	operation.Route("POST /messages/trace"), operation.Sensitive)

// Operations on nodes.
var (
	OpNodeList = operation.Declare[operation.None, []Node]("node.list", operation.Reader,
		"List the nodes.",
		operation.Route("GET /nodes"))
	OpNodeToken = operation.Declare[NewToken, Token]("node.token", operation.Administrator,
		"Create a join token for a new node.",
		operation.Route("POST /tokens"), operation.Commits)
	OpNodeRemove = operation.Declare[RemoveNode, Done]("node.remove", operation.Administrator,
		"Drain a node's uploaded files and remove it permanently. While the drain is running, the answer is 429: repeat the request.",
		operation.Route("DELETE /nodes/{name}"), operation.Changes,
		operation.Destroys("This permanently removes the node. It can rejoin only with an empty data directory."))
	OpNodeSite = operation.Declare[SetSite, Done]("node.site", operation.Administrator,
		"Set a node's site (data center). Raft voters, backup nodes and file replicas are spread over the sites.",
		operation.Route("PUT /nodes/{name}/site"), operation.Commits)
	OpPublisherMove = operation.Declare[NewPublisher, Done]("publisher.move", operation.Administrator,
		"Make another node the publisher.",
		operation.Route("PUT /publisher/{name}"), operation.Commits, operation.Command,
		operation.Confirms("{node} is the publisher"))
)

// Operations that show the state of replication.
var (
	OpClusterStatus = operation.Declare[operation.None, Status]("cluster.status", operation.Reader,
		"Show a summary of the cluster.",
		operation.Route("GET /status"))
	OpReplicationStatus = operation.Declare[operation.None, Replication]("replication.status", operation.Reader,
		"Show each node's replication state for each log.",
		operation.Route("GET /replication"))
	OpReplicationCompare = operation.Declare[operation.None, Digests]("replication.compare", operation.Reader,
		"Compare the table digests of all nodes.",
		operation.Route("GET /replication/digests"))
)

// Operations on services and their startup gates.
var (
	OpServicesList = operation.Declare[operation.None, Services]("services.list", operation.Reader,
		"List this node's services.",
		operation.Route("GET /services"))
	OpServicesStart = operation.Declare[NameOnNode, Done]("services.start", operation.Administrator,
		"Start a stopped service.",
		operation.Route("POST /services/{name}/start"), operation.Changes, operation.Command,
		operation.Confirms("{name}: start requested"))
	OpServicesStop = operation.Declare[NameOnNode, Done]("services.stop", operation.Administrator,
		"Stop a service. It stays stopped across restarts.",
		operation.Route("POST /services/{name}/stop"), operation.Changes, operation.Command,
		operation.Confirms("{name}: stop requested"))
	OpOverrideSet = operation.Declare[Override, Done]("override.set", operation.Administrator,
		"Start a node's services although their startup gates are closed.",
		operation.Route("POST /override"), operation.Commits)
	OpOverrideEnd = operation.Declare[OnNode, Done]("override.end", operation.Administrator,
		"End the override of a node's startup gates.",
		operation.Route("DELETE /override"), operation.Commits)
)

// Operations on client sessions.
var (
	OpSessionsList = operation.Declare[ListSessions, Sessions]("sessions.list", operation.HelpDesk,
		"List available sessions.",
		operation.Route("GET /sessions"))
	OpSessionsEnd = operation.Declare[EndSessions, Done]("sessions.end", operation.HelpDesk,
		"End a user's sessions, or one of them, and revoke the user's login tokens.",
		operation.Route("DELETE /sessions"), operation.Changes, operation.Command,
		operation.Confirms("sessions of {address} are being ended"))
)

// Operations on settings.
var (
	OpSettingsList = operation.Declare[OnNode, []Setting]("settings.list", operation.Reader,
		"List all settings with their declarations.",
		operation.Route("GET /settings"))
	OpSettingsGet = operation.Declare[SettingOnNode, Setting]("settings.get", operation.Reader,
		"Show a setting. The ETag is that of the cluster value, or of the given node's value.",
		operation.Route("GET /settings/{name}"))
	OpSettingsSet = operation.Declare[SetSetting, Done]("settings.set", operation.Administrator,
		"Change a setting.",
		operation.Route("PUT /settings/{name}"), operation.Commits)
	OpSettingsReset = operation.Declare[SettingOnNode, Done]("settings.reset", operation.Administrator,
		"Reset a setting to its default.",
		operation.Route("DELETE /settings/{name}"), operation.Commits)
)

// Operations for rolling upgrades.
var (
	OpNodeDrain = operation.Declare[ByName, Done]("node.drain", operation.Administrator,
		"Start moving a node's XMPP clients to other nodes. GET /upgrade shows the progress.",
		operation.Route("POST /nodes/{name}/drain"), operation.Changes)
	OpNodeDrainCancel = operation.Declare[ByName, Done]("node.drain-cancel", operation.Administrator,
		"End a node's drain, so that it accepts clients again.",
		operation.Route("DELETE /nodes/{name}/drain"), operation.Changes)
	OpUpgradeStatus = operation.Declare[UpgradeTo, monitor.UpgradePlan]("upgrade.status", operation.Reader,
		"Show which node to upgrade next, and which nodes are safe to stop now.",
		operation.Route("GET /upgrade"))
	OpUpgradePostpone = operation.Declare[Postpone, Postponed]("upgrade.postpone", operation.Administrator,
		"Postpone the automatic raise of the cluster version, so that a rollback stays possible.",
		operation.Route("POST /upgrade/postpone"), operation.Changes)
)

// Operations on users.
var (
	OpUserList = operation.Declare[ListUsers, UserPage]("user.list", operation.HelpDesk,
		"List users, ordered by JID.",
		operation.Route("GET /users"))
	OpUserShow = operation.Declare[ByUser, User]("user.show", operation.HelpDesk,
		"Show a user with sessions and logins.",
		operation.Route("GET /users/{user}"))
	OpUserCreate = operation.Declare[Body[[]NewUser], Outcomes]("user.create", operation.Administrator,
		"Create users.",
		operation.Route("POST /users"), operation.Commits)
	OpUserChange = operation.Declare[ChangeUser, Done]("user.change", operation.HelpDesk,
		"Change a user. The fields admin and directory require the administrator role.",
		operation.Route("PATCH /users/{user}"), operation.Commits)
	OpUserDelete = operation.Declare[ByUser, Done]("user.delete", operation.Administrator,
		"Delete a user. The account can be restored for account.deleted_retention.",
		operation.Route("DELETE /users/{user}"), operation.Commits)
	OpRosterImport = operation.Declare[Body[[]Pair], Outcomes]("roster.import", operation.Administrator,
		"Create mutual roster subscriptions.",
		operation.Route("POST /contacts"), operation.Changes)
)

// Operations on the cluster version.
var (
	OpClusterVersions = operation.Declare[operation.None, ClusterVersion]("cluster.versions", operation.Reader,
		"Show the cluster version and what a newer one enables.",
		operation.Route("GET /version"))
	OpClusterVersion = operation.Declare[operation.None, ClusterVersion]("cluster.version", operation.Administrator,
		"Raise the cluster version.",
		operation.Route("POST /version"), operation.Changes)
)

// OpClusterDiagnose has no route: only the admin socket and the console offer it.
var OpClusterDiagnose = operation.Declare[Diagnose, struct{}]("cluster.diagnose", operation.Administrator,
	"Collect state, logs and profiles from all nodes.", operation.Custom, operation.Sensitive)
