package log

import "fmt"

// Kind is the type of a log entry. All kind numbers are assigned in this file.
type Kind uint16

// Name identifies one of the two Raft logs.
type Name string

// The Raft logs. Both are replicated in the same way; they differ in write rate and volume (docs/ARCHITECTURE.md).
const (
	Control Name = "control" // cluster-wide log for configuration, nodes, users and rosters
	Message Name = "message" // cluster-wide log for messages and sessions (ADR 12)
)

// The kinds of log entry. Kinds may only be added: never reuse a number or change its meaning.
const (
	ClusterInit       Kind = 1
	ClusterVersionSet Kind = 2
	NodeToken         Kind = 3
	NodeJoin          Kind = 4
	NodeRemove        Kind = 5
	NodeStart         Kind = 6
	NodeDown          Kind = 7
	NodeUpdate        Kind = 8
	PublisherMove     Kind = 9
	GroupPut          Kind = 10
	GroupRemove       Kind = 11
	AssignMode        Kind = 12
	AssignUsers       Kind = 13
	Rebalance         Kind = 14
	SecretPut         Kind = 15
	ServiceSet        Kind = 16
	GateOverride      Kind = 17
	HAFailover        Kind = 18
	HAFallback        Kind = 19
	DomainAdd         Kind = 20
	DomainRemove      Kind = 21
	SettingSet        Kind = 22
	SettingReset      Kind = 23
	IntegrationPause  Kind = 24
	BalanceOrder      Kind = 26
	UserCreate        Kind = 30
	UserUpdate        Kind = 31
	UserPassword      Kind = 32
	UserDelete        Kind = 33
	UserRename        Kind = 37
	UserRenamed       Kind = 38
	MessageRename     Kind = 39
	RosterSet         Kind = 40
	RosterRemove      Kind = 41
	Subscription      Kind = 42
	ImportRecord      Kind = 45
	BlockAdd          Kind = 50
	BlockRemove       Kind = 51
	PrivateSet        Kind = 52
	VCardSet          Kind = 53
	TokenRevoke       Kind = 54
	MessagePut        Kind = 60
	MessageAck        Kind = 61
	SessionDelete     Kind = 62
	MessageTrim       Kind = 63
	MessagePurge      Kind = 64
	SessionPut        Kind = 65
	SessionClaim      Kind = 66
	MessageVersion    Kind = 67
	ArchivePrefs      Kind = 70
	AuditEntry        Kind = 80
	RoomSet           Kind = 90
	RoomDestroy       Kind = 91
	PubSubPublish     Kind = 100
	PubSubRetract     Kind = 101
	PubSubConfigure   Kind = 102
	PubSubRemove      Kind = 103
	PubSubEntity      Kind = 104
	RoleSet           Kind = 120
	ConsoleEnd        Kind = 121
	APIToken          Kind = 122
	APITokenRevoke    Kind = 123
	TOTPChange        Kind = 124
	PushSet           Kind = 130
	ReportPut         Kind = 131
	SyncUsers         Kind = 140
	SyncStatus        Kind = 141
	SyncConfirm       Kind = 142
	SyncConfig        Kind = 143
	SyncDND           Kind = 144
	DirectoryGroup    Kind = 150
	DirectoryLosses   Kind = 151
	FilePut           Kind = 160
	FileRemove        Kind = 161
	FileHold          Kind = 162
	NotifyEvent       Kind = 170
	NotifySent        Kind = 171
	PhoneLine         Kind = 185
	ReportSave        Kind = 190
	ReportDrop        Kind = 191
	ChangeIf          Kind = 192
	FileTrail         Kind = 200
	FileTrailTrim     Kind = 201
	FileVerdict       Kind = 202
	SyncLines         Kind = 205
	SyncManager       Kind = 206
	PubSubContribute  Kind = 210
	PubSubSubscribe   Kind = 211
	PubSubLapse       Kind = 212
	CalendarUser      Kind = 215
	PastPut           Kind = 220
	PastRemove        Kind = 221
	FileCopied        Kind = 225
	RestoreRecord     Kind = 230
	RestoreConfirm    Kind = 231
	RestoreDeleted    Kind = 232
	UserRotateSIP     Kind = 240
	UserDirectory     Kind = 241
	UserPurged        Kind = 242
	NodeSite          Kind = 243
	UserRemote        Kind = 249
	SSOConfigure      Kind = 260
	SSOLogin          Kind = 261
	SSOEnd            Kind = 262
	ProfileSet        Kind = 270
	ProfileDelete     Kind = 271
	ProfileAssign     Kind = 272
	JabberContacts    Kind = 273
	JabberLogout      Kind = 274
	JabberUserConfig  Kind = 275
	PWSApplication    Kind = 280
	PWSLogin          Kind = 281
	PWSLogout         Kind = 282
	PWSEndpoint       Kind = 283
	PWSSubscription   Kind = 284
	PWSExpire         Kind = 285
	PrivacyPut        Kind = 290
	PrivacyDefault    Kind = 291
	WallPut           Kind = 292
	WallGroup         Kind = 293
	WallPeer          Kind = 294

	ComplianceGap     Kind = 299
	ComplianceRecord  Kind = 300
	ComplianceCursor  Kind = 301
	ComplianceExpire  Kind = 302
	ComplianceDrop    Kind = 303
	ComplianceHold    Kind = 304
	ComplianceRule    Kind = 305
	ComplianceMembers Kind = 306
	ComplianceExport  Kind = 307
	ComplianceJournal Kind = 308
	MessageMove       Kind = 315
	ComplianceLimits  Kind = 320
	ComplianceFact    Kind = 321
	HoldAdopt         Kind = 322
	RecordAdopt       Kind = 323
	PeerInvite        Kind = 330
	PeerAdd           Kind = 331
	PeerUpdate        Kind = 332
	PeerRemove        Kind = 333
	PeerDirectory     Kind = 334
	SchemeUserID      Kind = 354
	SchemeStart       Kind = 355
	SchemeSkip        Kind = 356
	UserDepart        Kind = 357
	UserRemoteRenames Kind = 358
	UserAdmit         Kind = 359
	MoveStart         Kind = 360
	MoveUpdate        Kind = 361
	MoveRoster        Kind = 362
	MoveConfirm       Kind = 363
	SIPDialogPut      Kind = 370
	SIPDialogDelete   Kind = 371
	SIPUserAdopt      Kind = 372
	CallForwarding    Kind = 385
	CallDoNotDisturb  Kind = 386
	CallEvent         Kind = 387
	RosterConnect     Kind = 400
	RosterIndex       Kind = 401
	MessageEndHold    Kind = 402
	MessageFence      Kind = 403
	MessageTransfers  Kind = 404
	RosterSent        Kind = 405
	BotCreate         Kind = 420
	BotGrant          Kind = 421
	BotRevoke         Kind = 422
	BotUsage          Kind = 423
	TimeRepair        Kind = 430
	TimeConfirm       Kind = 431
	MessageTimeRepair Kind = 432
	UserRevoke        Kind = 440
	SSOBind           Kind = 441
	UserRestore       Kind = 442
	UserGroupUpdate   Kind = 450
	UserGroupSource   Kind = 451
	BackupAttach      Kind = 470
	BackupProgress    Kind = 471

	AnnouncementPut       Kind = 480
	AnnouncementRemove    Kind = 481
	AnnouncementDelivered Kind = 482

	MembershipUpdate Kind = 490

	AuditBatch    Kind = 510
	AuditProgress Kind = 511

	UserDetails        Kind = 520
	GroupFollow        Kind = 521
	GroupFollowAccess  Kind = 522
	Acknowledge        Kind = 523
	AcknowledgeCleanUp Kind = 524

	DutyPut    Kind = 530
	DutyDelete Kind = 531
	DutyShift  Kind = 532
	DutyAsk    Kind = 533
	DutyDone   Kind = 534

	VariableSet Kind = 540

	ActivityRecord Kind = 560
)

// KindInfo describes one kind of log entry.
type KindInfo struct {
	Kind     Kind
	Name     string         // name that never changes, such as "roster.set"
	Owner    string         // path of the package that applies this kind, relative to the repository root
	Log      Name           // Raft log to which entries of this kind are written
	Since    ClusterVersion // lowest cluster version that allows this kind
	Optional bool           // a node that does not know the kind may skip it
	Keyless  bool           // the handler detects retries itself, so no idempotency key is generated or stored
}

var kinds = []KindInfo{
	{ClusterInit, "cluster.init", "fsm/cluster", Control, 1, false, false},
	{ClusterVersionSet, "cluster.version", "fsm/cluster", Control, 1, false, false},
	{NodeToken, "node.token", "fsm/cluster", Control, 1, false, false},
	{NodeJoin, "node.join", "fsm/cluster", Control, 1, false, false},
	{NodeRemove, "node.remove", "fsm/cluster", Control, 1, false, false},
	{NodeStart, "node.start", "fsm/cluster", Control, 1, false, false},
	{NodeDown, "node.down", "fsm/cluster", Control, 1, false, false},
	{NodeUpdate, "node.update", "fsm/cluster", Control, 1, false, false},
	{PublisherMove, "publisher.move", "fsm/cluster", Control, 1, false, false},
	{GroupPut, "group.put", "fsm/cluster", Control, 1, false, false},
	{GroupRemove, "group.remove", "fsm/cluster", Control, 1, false, false},
	{AssignMode, "assign.mode", "fsm/cluster", Control, 1, false, false},
	{AssignUsers, "assign.users", "fsm/cluster", Control, 1, false, false},
	{Rebalance, "assign.rebalance", "fsm/cluster", Control, 1, false, false},
	{SecretPut, "secret.put", "fsm/cluster", Control, 1, false, false},
	{ServiceSet, "service.set", "fsm/cluster", Control, 1, false, false},
	{GateOverride, "gate.override", "fsm/cluster", Control, 1, false, false},
	{HAFailover, "ha.failover", "fsm/cluster", Control, 1, false, false},
	{HAFallback, "ha.fallback", "fsm/cluster", Control, 1, false, false},
	{DomainAdd, "domain.add", "fsm/config", Control, 1, false, false},
	{DomainRemove, "domain.remove", "fsm/config", Control, 1, false, false},
	{SettingSet, "setting.set", "fsm/config", Control, 1, false, false},
	{SettingReset, "setting.reset", "fsm/config", Control, 1, false, false},
	{IntegrationPause, "integration.suspend", "feature/operations/integrations/state", Control, 5, false, true},
	{BalanceOrder, "assign.balance", "fsm/cluster", Control, 1, false, false},
	{UserCreate, "user.create", "fsm/user", Control, 1, false, false},
	{UserUpdate, "user.update", "fsm/user", Control, 1, false, false},
	{UserPassword, "user.password", "fsm/user", Control, 1, false, false},
	{UserDelete, "user.delete", "fsm/user", Control, 1, false, false},
	{UserRename, "user.rename", "fsm/user", Control, 5, false, false},
	{UserRenamed, "user.renamed", "fsm/user", Control, 5, false, true},
	{MessageRename, "message.rename", "feature/messaging/message/state", Message, 5, false, true},
	{RosterSet, "roster.set", "feature/contacts/roster/state", Control, 1, false, false},
	{RosterRemove, "roster.remove", "feature/contacts/roster/state", Control, 1, false, false},
	{Subscription, "roster.subscription", "feature/contacts/roster/state", Control, 1, false, false},
	{ImportRecord, "import.record", "feature/operations/migration/state", Control, 5, false, false},
	{BlockAdd, "blocking.add", "feature/contacts/blocking/state", Control, 1, false, false},
	{BlockRemove, "blocking.remove", "feature/contacts/blocking/state", Control, 1, false, false},
	{PrivateSet, "private.set", "feature/clients/private/state", Control, 1, false, false},
	{VCardSet, "vcard.set", "feature/contacts/vcard/state", Control, 1, false, false},
	{TokenRevoke, "token.void", "fsm/token", Control, 1, false, false},
	{MessagePut, "message.put", "feature/messaging/message/state", Message, 1, false, true},
	{MessageAck, "message.taken", "feature/messaging/message/state", Message, 1, false, true},
	{SessionDelete, "session.forget", "feature/messaging/message/state", Message, 1, false, true},
	{MessageTrim, "message.trim", "feature/messaging/message/state", Message, 1, false, true},
	{MessagePurge, "message.purge", "feature/messaging/message/state", Message, 1, false, true},
	{SessionPut, "session.put", "feature/messaging/message/state", Message, 1, false, true},
	{SessionClaim, "session.claim", "feature/messaging/message/state", Message, 1, false, true},
	{MessageVersion, "message.version", "fsm/cluster", Message, 1, false, true}, // must be allowed at version 1, since the message log stays at 1 until this entry raises it; never proposed before the control log is at 2
	{ArchivePrefs, "archive.prefs", "feature/messaging/archive/state", Control, 1, false, false},
	{AuditEntry, "audit.note", "fsm/audit", Control, 2, false, true},
	{RoomSet, "room.set", "feature/messaging/rooms/state", Control, 2, false, false},
	{RoomDestroy, "room.destroy", "feature/messaging/rooms/state", Control, 2, false, false},
	{PubSubPublish, "pubsub.publish", "feature/messaging/pubsub/state", Control, 2, false, false},
	{PubSubRetract, "pubsub.retract", "feature/messaging/pubsub/state", Control, 2, false, false},
	{PubSubConfigure, "pubsub.configure", "feature/messaging/pubsub/state", Control, 2, false, false},
	{PubSubRemove, "pubsub.remove", "feature/messaging/pubsub/state", Control, 2, false, false},
	{PubSubEntity, "pubsub.person", "feature/messaging/pubsub/state", Control, 2, false, false},
	{RoleSet, "role.set", "feature/identity/roles/state", Control, 2, false, false},
	{ConsoleEnd, "console.end", "feature/identity/roles/state", Control, 2, false, true},
	{APIToken, "api.token", "feature/identity/roles/state", Control, 2, false, false},
	{APITokenRevoke, "api.revoke", "feature/identity/roles/state", Control, 2, false, false},
	{TOTPChange, "totp.change", "feature/identity/roles/state", Control, 6, false, false},
	{PushSet, "push.set", "feature/messaging/push/state", Control, 2, false, false},
	{ReportPut, "report.put", "feature/records/reports/state", Control, 2, false, false},
	{SyncUsers, "sync.people", "feature/identity/cucm/state", Control, 2, false, true},
	{SyncStatus, "sync.status", "feature/identity/cucm/state", Control, 2, false, true},
	{SyncConfirm, "sync.confirm", "feature/identity/cucm/state", Control, 2, false, true},
	{SyncConfig, "sync.config", "feature/identity/cucm/state", Control, 5, false, true},
	{SyncDND, "sync.dnd", "feature/identity/cucm/state", Control, 5, false, true},
	{DirectoryGroup, "directory.group", "feature/identity/groups/state", Control, 2, false, false},
	{DirectoryLosses, "directory.losses", "feature/identity/directory/state", Control, 6, false, false},
	{FilePut, "file.put", "feature/filetransfer/files/state", Control, 2, false, false},
	{FileRemove, "file.remove", "feature/filetransfer/files/state", Control, 2, false, false},
	{FileHold, "file.hold", "feature/filetransfer/files/state", Control, 2, false, false},
	{NotifyEvent, "notify.note", "feature/operations/notify/state", Control, 2, false, true},
	{NotifySent, "notify.told", "feature/operations/notify/state", Control, 2, false, true},
	{PhoneLine, "phone.line", "feature/identity/phones/state", Control, 2, false, false},
	{ReportSave, "report.keep", "feature/records/reports/state", Control, 2, false, false},
	{ReportDrop, "report.drop", "feature/records/reports/state", Control, 2, false, false},
	{ChangeIf, "change.if", "fsm", Control, 2, false, false},
	{FileTrail, "file.trail", "feature/filetransfer/files/state", Control, 2, false, true},
	{FileTrailTrim, "file.forget", "feature/filetransfer/files/state", Control, 2, false, true},
	{FileVerdict, "file.judge", "feature/filetransfer/files/state", Control, 2, false, false},
	{SyncLines, "sync.lines", "feature/identity/cucm/state", Control, 2, false, true},
	{SyncManager, "sync.manager", "feature/identity/cucm/state", Control, 2, false, false},
	{PubSubContribute, "pubsub.contribute", "feature/messaging/pubsub/state", Control, 4, false, false},
	{PubSubSubscribe, "pubsub.subscribe", "feature/messaging/pubsub/state", Control, 4, false, false},
	{PubSubLapse, "pubsub.lapse", "feature/messaging/pubsub/state", Control, 4, false, true},
	{CalendarUser, "calendar.person", "feature/presence/calendar/state", Control, 3, false, false},
	{PastPut, "past.put", "feature/messaging/message/state", Message, 3, false, true},
	{PastRemove, "past.remove", "feature/messaging/message/state", Message, 3, false, true},
	{FileCopied, "file.copied", "feature/filetransfer/files/state", Control, 3, false, true},
	{RestoreRecord, "restore.record", "fsm/restore", Control, 5, false, false},
	{RestoreConfirm, "restore.confirm", "fsm/restore", Control, 5, false, false},
	{RestoreDeleted, "restore.deleted", "fsm/restore", Control, 5, false, true},
	{UserRotateSIP, "user.rotate-sip", "fsm/user", Control, 5, false, false},
	{UserDirectory, "user.directory", "fsm/user", Control, 5, false, false},
	{UserPurged, "user.purged", "fsm/user", Control, 5, false, true},
	{NodeSite, "node.site", "fsm/cluster", Control, 5, false, false},
	{UserRemote, "user.remote", "fsm/user", Control, 5, false, false},
	{SSOConfigure, "sso.configure", "feature/identity/sso/state", Control, 5, false, false},
	{SSOLogin, "sso.login", "feature/identity/sso/state", Control, 5, false, false},
	{SSOEnd, "sso.end", "feature/identity/sso/state", Control, 5, false, true},
	{ProfileSet, "profile.set", "feature/clients/jabber/state", Control, 5, false, false},
	{ProfileDelete, "profile.delete", "feature/clients/jabber/state", Control, 5, false, false},
	{ProfileAssign, "profile.assign", "feature/clients/jabber/state", Control, 5, false, false},
	{JabberContacts, "jabber.contacts", "feature/clients/jabber/state", Control, 5, false, false},
	{JabberLogout, "jabber.logout", "feature/clients/jabber/state", Control, 5, false, true},
	{JabberUserConfig, "jabber.user-config", "feature/clients/jabber/state", Control, 6, false, false},
	{PWSApplication, "pws.application", "feature/presence/pws/state", Control, 5, false, false},
	{PWSLogin, "pws.login", "feature/presence/pws/state", Control, 5, false, false},
	{PWSLogout, "pws.logout", "feature/presence/pws/state", Control, 5, false, false},
	{PWSEndpoint, "pws.endpoint", "feature/presence/pws/state", Control, 5, false, false},
	{PWSSubscription, "pws.subscription", "feature/presence/pws/state", Control, 5, false, false},
	{PWSExpire, "pws.expire", "feature/presence/pws/state", Control, 5, false, true},
	{PrivacyPut, "privacy.put", "feature/contacts/blocking/state", Control, 5, false, false},
	{PrivacyDefault, "privacy.default", "feature/contacts/blocking/state", Control, 5, false, false},
	{WallPut, "wall.put", "feature/contacts/blocking/state", Control, 5, false, false},
	{WallGroup, "wall.group", "feature/contacts/blocking/state", Control, 5, false, false},
	{WallPeer, "wall.peer", "feature/contacts/blocking/state", Control, 6, false, false},
	{ComplianceGap, "compliance.gap", "feature/records/state", Control, 6, false, true},
	{ComplianceRecord, "compliance.record", "feature/records/state", Message, 5, false, true},
	{ComplianceCursor, "compliance.cursor", "feature/records/state", Message, 5, false, true},
	{ComplianceExpire, "compliance.expire", "feature/records/state", Message, 5, false, true},
	{ComplianceDrop, "compliance.drop", "feature/records/state", Message, 5, false, true},
	{ComplianceHold, "compliance.hold", "feature/records/state", Control, 5, false, false},
	{ComplianceRule, "compliance.rule", "feature/records/state", Control, 5, false, false},
	{ComplianceMembers, "compliance.members", "feature/records/state", Control, 5, false, false},
	{ComplianceExport, "compliance.export", "feature/records/state", Control, 5, false, false},
	{ComplianceJournal, "compliance.journal", "feature/records/state", Message, 6, false, true},
	{MessageMove, "message.move", "feature/messaging/message/state", Message, 5, false, true},
	{ComplianceLimits, "compliance.limits", "feature/records/state", Control, 6, false, false},
	{ComplianceFact, "compliance.fact", "feature/records/state", Control, 6, false, false},
	{HoldAdopt, "compliance.adopt-hold", "feature/records/state", Control, 6, false, false},
	{RecordAdopt, "compliance.adopt-record", "feature/records/state", Message, 6, false, true},
	{PeerInvite, "peer.invite", "feature/identity/peers/state", Control, 5, false, false},
	{PeerAdd, "peer.add", "feature/identity/peers/state", Control, 5, false, false},
	{PeerUpdate, "peer.update", "feature/identity/peers/state", Control, 5, false, false},
	{PeerRemove, "peer.remove", "feature/identity/peers/state", Control, 5, false, false},
	{PeerDirectory, "peer.directory", "feature/identity/peers/state", Control, 5, false, false},
	{SchemeUserID, "scheme.user-id", "feature/identity/scheme/state", Control, 6, false, false},
	{SchemeStart, "scheme.start", "feature/identity/scheme/state", Control, 5, false, false},
	{SchemeSkip, "scheme.skip", "feature/identity/scheme/state", Control, 5, false, false},
	{UserDepart, "user.depart", "fsm/user", Control, 5, false, false},
	{UserRemoteRenames, "user.remote-renames", "fsm/user", Control, 5, false, false},
	{UserAdmit, "user.admit", "fsm/user", Control, 5, false, false},
	{MoveStart, "move.start", "feature/peering/move/state", Control, 5, false, false},
	{MoveUpdate, "move.update", "feature/peering/move/state", Control, 5, false, false},
	{MoveRoster, "move.roster", "feature/peering/move/state", Control, 5, false, false},
	{MoveConfirm, "move.confirm", "feature/peering/move/state", Control, 5, false, false},
	{SIPDialogPut, "sipfederation.put", "feature/federation/sipfederation/state", Control, 5, false, true},
	{SIPDialogDelete, "sipfederation.delete", "feature/federation/sipfederation/state", Control, 5, false, true},
	{SIPUserAdopt, "sipfederation.adopt", "feature/federation/sipfederation/state", Control, 5, false, true},
	{CallForwarding, "callcontrol.forwarding", "feature/telephony/callcontrol/state", Control, 5, false, false},
	{CallDoNotDisturb, "callcontrol.dnd", "feature/telephony/callcontrol/state", Control, 5, false, false},
	{CallEvent, "calls.event", "feature/telephony/calls/state", Message, 6, false, true},
	{RosterConnect, "roster.connect", "feature/contacts/roster/state", Control, 5, false, true},
	{RosterIndex, "roster.index", "feature/contacts/roster/state", Control, 6, false, false},
	{MessageEndHold, "message.end-hold", "feature/messaging/message/state", Message, 6, false, false},
	{MessageFence, "message.fence", "feature/messaging/message/state", Message, 6, false, false},
	{MessageTransfers, "message.transfers", "feature/messaging/message/state", Message, 8, false, true},
	{RosterSent, "roster.sent", "feature/contacts/roster/state", Control, 8, false, true},
	{BotCreate, "bot.create", "feature/identity/bots/state", Control, 6, false, false},
	{BotGrant, "bot.grant", "feature/identity/bots/state", Control, 6, false, false},
	{BotRevoke, "bot.revoke", "feature/identity/bots/state", Control, 6, false, false},
	{BotUsage, "bot.usage", "feature/identity/bots/state", Control, 6, false, false},
	{TimeRepair, "time.repair", "fsm/cluster", Control, 7, false, false},
	{TimeConfirm, "time.confirm", "fsm/cluster", Control, 7, false, false},
	{MessageTimeRepair, "message.time-repair", "fsm/cluster", Message, 7, false, false},
	{UserRevoke, "user.revoke", "fsm/user", Control, 7, false, false},
	{SSOBind, "sso.bind", "feature/identity/sso/state", Control, 7, false, false},
	{UserRestore, "user.restore", "fsm/user", Control, 7, false, false},
	{UserGroupUpdate, "usergroup.update", "feature/identity/groups/state", Control, 7, false, false},
	{UserGroupSource, "usergroup.source", "feature/identity/groups/state", Control, 7, false, false},
	{BackupAttach, "backup.attach", "feature/operations/backups/state", Control, 7, false, false},
	{BackupProgress, "backup.progress", "feature/operations/backups/state", Control, 7, false, true},
	{AnnouncementPut, "announcement.put", "feature/messaging/announcements/state", Control, 7, false, false},
	{AnnouncementRemove, "announcement.remove", "feature/messaging/announcements/state", Control, 7, false, false},
	{AnnouncementDelivered, "announcement.delivered", "feature/messaging/announcements/state", Control, 7, false, true},
	{MembershipUpdate, "membership.update", "feature/messaging/membership/state", Control, 7, false, false},
	{AuditBatch, "audit.batch", "fsm/audit", Control, 7, false, true},
	{AuditProgress, "audit.progress", "fsm/audit", Control, 7, false, true},
	{UserDetails, "user.details", "feature/identity/details/state", Control, 10, false, false},
	{GroupFollow, "follow.set", "feature/contacts/following/state", Control, 10, false, false},
	{GroupFollowAccess, "follow.access", "feature/contacts/following/state", Control, 10, false, false},
	{Acknowledge, "acknowledgement.put", "feature/messaging/acknowledgements/state", Message, 10, false, true},
	{AcknowledgeCleanUp, "acknowledgement.delete", "feature/messaging/acknowledgements/state", Message, 10, false, true},
	{DutyPut, "duty.put", "feature/messaging/duties/state", Control, 10, false, false},
	{DutyDelete, "duty.delete", "feature/messaging/duties/state", Control, 10, false, false},
	{DutyShift, "duty.shift", "feature/messaging/duties/state", Control, 10, false, false},
	{DutyAsk, "duty.ask", "feature/messaging/rooms/state", Control, 10, false, true},
	{DutyDone, "duty.done", "feature/messaging/rooms/state", Control, 10, false, false},
	{VariableSet, "variable.set", "fsm/cluster", Control, 11, false, false},
	{ActivityRecord, "activity.record", "feature/operations/activity/state", Control, 11, false, true},
}

var byKind = func() map[Kind]*KindInfo {
	m := make(map[Kind]*KindInfo, len(kinds))
	for i := range kinds {
		m[kinds[i].Kind] = &kinds[i]
	}
	return m
}()

// Kinds returns the descriptions of all entry kinds, sorted by kind number.
func Kinds() []KindInfo { return append([]KindInfo(nil), kinds...) }

// Info returns the description of kind k, or false if the kind is unknown.
func (k Kind) Info() (KindInfo, bool) {
	if i := byKind[k]; i != nil {
		return *i, true
	}
	return KindInfo{}, false
}

// String returns the kind's stable name.
func (k Kind) String() string {
	if i := byKind[k]; i != nil {
		return i.Name
	}
	return fmt.Sprintf("kind(%d)", uint16(k))
}
