package tidy

import (
	"slices"
	"strings"
	"testing"

	"muster/internal/process/pkgname"
)

// layers says which top-level folders each may import, besides internal/ and
// itself (docs/ARCHITECTURE.md). More exact rules stand in allowed.
var layers = map[string][]string{
	"cmd":         {"log", "fsm", "replication", "monitor", "router", "feature", "edges", "auth", "store"},
	"edges":       {"router", "auth", "monitor", "fsm", "log"},
	"feature":     {"router", "auth", "monitor", "fsm", "log"},
	"router":      {"fsm", "log"},
	"replication": {"store", "fsm", "log"},
	"auth":        {"monitor", "fsm", "log"},
	"store":       {"fsm"},
	"monitor":     {"fsm"}, // settings, and facts about failovers; replication is seen through the monitor's own interface
	"fsm":         {"log"},
	"log":         {},
}

// assembly packages put the parts together and may import all that cmd may.
var assembly = []string{"cmd/internal", "internal/testutil", "internal/tidy"}

// pairs are the feature-to-feature imports that are allowed, each with its reason.
var pairs = table(`
feature/presence -> feature/contacts/roster/state: presence follows subscriptions
feature/presence -> feature/contacts/blocking/state: nothing reaches or leaves a blocked contact
feature/presence -> feature/contacts/blocking/reach: walls and lists decide who sees presence
feature/presence/composed -> feature/contacts/blocking/reach: walls and lists decide who sees composed presence
feature/presence/last -> feature/contacts/blocking/reach: an invisible user shows no activity
feature/contacts/blocking/reach -> feature/contacts/roster/state: privacy lists name roster groups and subscriptions
feature/compliance/walls -> feature/contacts/blocking/state: walls are stored beside blocklists
feature/compliance/walls -> feature/contacts/blocking/reach: wall.check also explains blocks and privacy lists
feature/compliance/walls -> feature/peering: walls apply on peer clusters
feature/compliance/walls -> feature/peering/state: a removed peer's users leave the LDAP groups of walls
feature/compliance/walls -> feature/identity/groups/state: walls separate user groups
feature/contacts/blocking -> feature/contacts/roster/state: blocking a watcher looks like going offline to it
feature/presence/last -> feature/contacts/roster/state: last activity is for subscribers
feature/presence/last -> feature/contacts/blocking/state: last activity is not for blocked contacts
feature/presence/composed -> feature/contacts/roster/state: phones of contacts may watch
feature/presence/composed -> feature/contacts/blocking/state: phones of blocked contacts may not
feature/presence/composed -> feature/telephony/dialplan: a line's presence is that of who has it
feature/presence/composed -> feature/identity/groups/state: people of a shared group are contacts
feature/clients/jabber -> feature/telephony/cucm/state: service profiles and primary lines come from CUCM
feature/clients/jabber -> feature/telephony/phones/state: a line may be set locally
feature/clients/jabber -> feature/contacts/roster/state: the SOAP service lists and changes the roster
feature/presence/pws -> feature/contacts/blocking/state: a subscription is evaluated again when its user changes a blocklist or privacy list
feature/presence/pws -> feature/presence/composed: applications read and set the composed presence
feature/presence/pws/state -> feature/peering/state: a subscription is bound to the identity of the watched account
feature/presence/temporary -> feature/peering/state: a subscription is bound to the identity of the watched account
feature/presence/temporary -> feature/presence/composed: temporary subscriptions carry the composed presence
feature/presence/temporary -> feature/contacts/blocking/reach: the watcher's own lists apply
feature/presence/temporary -> feature/contacts/blocking/state: a subscription is evaluated again when its user changes a blocklist
feature/telephony/phones -> feature/telephony/cucm/state: lines that the call manager reports
feature/telephony/phones -> feature/telephony/dialplan: line state is matched by number
feature/telephony/dialplan -> feature/telephony/cucm/state: lines and partitions from CUCM
feature/telephony/dialplan -> feature/telephony/phones/state: lines that an administrator assigned
feature/telephony/callcontrol -> feature/telephony/dialplan: lines and destinations are numbers
feature/telephony/callcontrol -> feature/telephony/phones/state: users control the line that an administrator assigned
feature/telephony/callcontrol -> feature/telephony/cucm/state: users control their lines in CUCM
feature/telephony/softphone -> feature/telephony/dialplan: lines and destinations are numbers
feature/telephony/softphone -> feature/telephony/calls/jingle: the gateway reads signaling as the call record does
feature/telephony/softphone -> feature/telephony/calls/state: no call outlasts its record
feature/telephony/softphone -> feature/identity/groups/state: groups decide who may call which numbers
feature/telephony/softphone -> feature/clients/private/state: the voice message count is stored with the account
feature/telephony/calls -> feature/compliance/capture: calls are recorded
feature/telephony/calls -> feature/compliance/state: calls are recorded
feature/telephony/calls -> feature/contacts/blocking/reach: a block ends a call
feature/telephony/calls -> feature/contacts/blocking/state: a block ends a call
feature/telephony/calls -> feature/messaging/archive: missed calls obey the archive preferences
feature/telephony/calls -> feature/messaging/message: do-not-disturb withholds a proposal once it is persisted
feature/telephony/calls -> feature/messaging/message/state: missed calls are archived, and a resumable session keeps its call
feature/messaging/push -> feature/telephony/calls/jingle: notifications announce calls
feature/messaging/push/web -> feature/telephony/calls/jingle: notifications announce calls
feature/clients/disco -> feature/contacts/roster/state: an account answers its subscribers
feature/clients/disco -> feature/contacts/blocking/state: an account does not answer blocked contacts
feature/contacts/vcard -> feature/contacts/blocking/state: a vCard is not for blocked contacts
feature/contacts/vcard -> feature/messaging/pubsub/state: newer vCards are in a node
feature/contacts/vcard -> feature/contacts/roster/state: a name of the directory is for contacts
feature/operations/commands -> feature/contacts/roster/state: administrators read a user's roster
feature/contacts/avatar -> feature/messaging/pubsub: who may read a node may see the picture in it
feature/contacts/avatar -> feature/messaging/pubsub/state: pictures are items of a node
feature/messaging/displayed -> feature/messaging/pubsub/state: what was read is in a node
feature/clients/bookmarks -> feature/messaging/pubsub/state: bookmarks are items of a node
feature/clients/bookmarks -> feature/clients/private/state: older clients keep bookmarks there
feature/messaging/pubsub -> feature/contacts/roster/state: what is published is for contacts
feature/messaging/pubsub -> feature/contacts/blocking/state: nothing is published to blocked contacts
feature/messaging/pubsub -> feature/clients/disco: what a client wants is in its capabilities, which have one hash
feature/contacts/roster -> feature/identity/groups/state: colleagues of a company's group are contacts
feature/presence -> feature/identity/groups/state: colleagues of a company's group see each other
feature/messaging/pubsub -> feature/identity/groups/state: colleagues of a company's group see what each other publishes
feature/contacts/roster -> feature/contacts/blocking/state: a subscription to a blocked contact is refused
feature/messaging/archive -> feature/contacts/roster/state: users may have archived what they exchange with contacts
feature/messaging/message -> feature/contacts/roster/state: a rename reaches the archives of contacts and the servers of federated ones
feature/telephony/cucm -> feature/presence/composed: do not disturb is written back to CUCM
feature/identity/aliases -> feature/identity/scheme/state: the user IDs of renamed accounts
feature/identity/aliases -> feature/telephony/cucm/state: user IDs and directory URIs from CUCM
feature/identity/aliases -> feature/telephony/dialplan: a directory number names its user
feature/identity/scheme -> feature/telephony/cucm/state: the user IDs and directory URIs of CUCM users
feature/telephony/cucm -> feature/identity/scheme/state: synchronization pauses during a scheme change
feature/identity/directory -> feature/identity/scheme/state: a user who is not renamed yet is not missing from LDAP
feature/identity/directory -> feature/telephony/cucm/state: LDAP user synchronization leaves CUCM users alone
feature/identity/directory -> feature/contacts/blocking/state: a new wall needs the members who have no account yet
feature/identity/directory -> feature/identity/groups: LDAP is a source of user groups
feature/identity/directory -> feature/identity/groups/state: LDAP is a source of user groups
feature/telephony/cucm -> feature/identity/groups: CUCM is a source of user groups
feature/telephony/cucm -> feature/identity/groups/state: CUCM is a source of user groups
feature/identity/groups -> feature/compliance/state: a group with a retention rule or a hold is in use
feature/identity/groups -> feature/contacts/blocking/state: a group that a wall uses fails closed
feature/identity/groups -> feature/messaging/rooms/state: a group of a room is in use
feature/identity/groups -> feature/identity/roles/state: a group's role ends in the transaction that ends the membership
feature/contacts/blocking -> feature/identity/groups/state: wall groups are user groups
feature/messaging/rooms -> feature/identity/groups/state: the members of a group are members of its rooms
feature/messaging/push -> feature/identity/groups/state: the members of a room's groups are notified
feature/identity/directory -> feature/peering: a peer's renamed user gets no second account
feature/identity/directory -> feature/peering/state: no account is created while a peer has another address scheme
feature/contacts/roster -> feature/peering/state: contacts on peer clusters learn renames
feature/peering -> feature/peering/move/state: a peer gets account identities only after the journal of renames
feature/peering/move/state -> feature/contacts/roster/state: a roster moves with its user, and its contacts learn renames
feature/peering/move/state -> feature/peering/state: moves and the journal of renames name peers
feature/peering/move -> feature/contacts/roster/state: subscriptions are reconciled after a restore
feature/peering/move -> feature/operations/migration: the profile moves as XEP-0227 data
feature/peering/move -> feature/messaging/message/state: the message archive and offline messages move, after the outbound queue has drained
feature/operations/backups -> feature/compliance/state: old backups are deleted by the deletion time
feature/operations/checklist -> feature/compliance/state: compliance recording is an item
feature/operations/clock -> feature/compliance/state: a time jump delays deletion by the grace period
feature/telephony/cucm -> feature/compliance/state: former users are deleted by the deletion time
feature/peering/move -> feature/compliance/state: a legal hold stops a move
feature/identity/account -> feature/compliance/state: a legal hold prevents the purge of a deleted user
feature/identity/account -> feature/telephony/cucm/state: CUCM users are renamed in CUCM
feature/messaging/message -> feature/compliance/state: a stored message is recorded by the same entry
feature/messaging/message -> feature/compliance/capture: messages are recorded where they enter
feature/presence -> feature/compliance/capture: the text of a subscription request is recorded
feature/messaging/pubsub -> feature/compliance/capture: published items are recorded
feature/federation/remote -> feature/compliance/capture: messages are recorded where they enter
feature/federation/remote -> feature/compliance/state: a retransmitted message is not recorded again
feature/messaging/rooms -> feature/compliance/capture: rooms record their messages, joins and leaves
feature/messaging/rooms -> feature/compliance/state: rooms record their messages, joins and leaves
feature/filetransfer/files -> feature/compliance/capture: file transfers are recorded
feature/filetransfer/files -> feature/compliance/state: legal holds cover files
feature/filetransfer/files/state -> feature/peering/state: records of peer clusters may link to files
feature/operations/migration -> feature/compliance/state: nothing is purged before a legal hold has copied it
feature/operations/migration -> feature/compliance/capture: legal holds cover imported history
feature/peering/move -> feature/compliance/capture: legal holds cover the history of an arriving user
feature/compliance/capture -> feature/messaging/message/state: a legal hold copies history from the archive
feature/compliance -> feature/messaging/message/state: a legal hold copies history from the archive
feature/compliance -> feature/identity/groups/state: retention by group
feature/messaging/rooms -> feature/identity/roles/state: a second factor removes administrator rights from XMPP clients
feature/contacts/search -> feature/identity/roles/state: a second factor removes administrator rights from XMPP clients
feature/contacts/search -> feature/peering/state: users of peer clusters have display names
feature/messaging/pubsub -> feature/identity/roles/state: a second factor removes administrator rights from XMPP clients
feature/compliance -> feature/identity/roles/state: a token acts for its owner
feature/compliance -> feature/messaging/rooms/state: a hold on an unknown room may be a typing error
feature/messaging/archive -> feature/compliance/state: walls cover the room messages of renamed authors
feature/messaging/archive -> feature/messaging/message/state: an archive is read from the message log
feature/compliance/journal -> feature/compliance/state: records are mailed to an archiving service
feature/compliance/postgres -> feature/compliance/capture: blocking mode stores what the record would
feature/compliance/postgres -> feature/compliance/state: records are exported, searched and expired in PostgreSQL
feature/compliance/postgres -> feature/messaging/message/state: archives continue in PostgreSQL
feature/compliance/postgres -> feature/messaging/rooms/state: persistent rooms are shown in SQL views
feature/compliance/postgres -> feature/operations/backups/state: deleted rows stay for the restore window
feature/operations/migration -> feature/messaging/archive: an export includes the external archive
feature/messaging/rooms -> feature/messaging/archive: rooms serve their archives
feature/messaging/membership -> feature/messaging/rooms/state: members of rooms get bookmarks
feature/messaging/membership -> feature/identity/groups/state: the members of a group are members of its rooms
feature/messaging/membership -> feature/contacts/blocking/reach: a blocked inviter causes no bookmark
feature/messaging/membership -> feature/contacts/blocking/state: a blocked inviter causes no bookmark
feature/messaging/membership -> feature/messaging/pubsub/state: bookmarks are PEP items
feature/messaging/membership -> feature/peering: members on peer clusters get bookmarks there
feature/messaging/membership/state -> feature/messaging/pubsub/state: a record and its bookmark change in one entry
feature/messaging/inbox -> feature/messaging/archive: previews are MAM results
feature/messaging/inbox -> feature/messaging/archive/state: a reused JID's earlier mentions are not counted
feature/messaging/inbox -> feature/messaging/membership/state: rooms that a member has left are not listed
feature/messaging/inbox -> feature/messaging/mention: mentions are counted
feature/messaging/inbox -> feature/messaging/message/state: the list is derived from the archives
feature/messaging/inbox -> feature/messaging/pubsub/state: read markers and bookmarks are PEP items
feature/messaging/inbox -> feature/messaging/rooms: rooms decide who may read their archives
feature/messaging/bots -> feature/messaging/message: it stores a bot's direct messages
feature/messaging/bots -> feature/messaging/message/state: idempotency keys are stored with the message
feature/messaging/bots -> feature/messaging/rooms: rooms admit and store a bot's posts
feature/messaging/bots -> feature/messaging/rooms/state: owners manage their rooms' webhooks
feature/messaging/bots -> feature/contacts/blocking/reach: walls and blocks apply to bots
feature/messaging/bots -> feature/contacts/blocking/state: walls and blocks apply to bots
feature/messaging/bots -> feature/messaging/archive: archive preferences apply to notices and to matching bounces
feature/messaging/bots -> feature/compliance/state: a payload may name a renamed user by the former JID
feature/identity/scheme -> feature/messaging/bots/state: bots keep their JIDs
feature/operations/migration -> feature/messaging/bots/state: an exported bot is imported as a bot
feature/telephony/cucm -> feature/messaging/bots/state: synchronization does not adopt a bot
feature/messaging/rooms -> feature/messaging/bots/state: nicknames of bots are reserved, and a webhook ends with its room or its creator's ownership
feature/messaging/revision -> feature/messaging/message/state: amendments are later messages of the log
feature/messaging/rooms -> feature/presence: presence.max_updates applies in rooms
feature/messaging/rooms -> feature/messaging/mention: rooms enforce the permission for @all
feature/messaging/push -> feature/messaging/mention: mentions trigger notifications
feature/messaging/archive -> feature/messaging/authorship: it tags the messages of reused JIDs
feature/federation/remote -> feature/messaging/authorship: it tags messages from and to peer clusters
feature/messaging/message -> feature/messaging/displayed: a rename moves read markers
feature/messaging/message/state -> router/stanza: a rename tags only messages without an occupant ID
feature/messaging/archive/state -> feature/peering/state: a rename's tag derives from the account's identity
feature/messaging/authorship -> feature/messaging/archive/state: it lists the reused JIDs
feature/messaging/authorship -> feature/messaging/message/state: a previous holder's queued messages get a tag
feature/messaging/authorship -> feature/messaging/revision: it reads and writes holder tags
feature/messaging/authorship -> feature/peering/state: a holder tag derives from the account's identity
feature/messaging/announcements -> feature/compliance/state: expiry has the units and the clock of retention periods
feature/messaging/rooms -> feature/messaging/archive/state: a reused JID gets a new occupant ID
feature/messaging/archive -> feature/messaging/revision: retractions and corrections apply on reading
feature/messaging/inbox -> feature/messaging/revision: retractions and corrections apply on reading
feature/messaging/message -> feature/messaging/revision: retractions and corrections apply on reading
feature/messaging/offline -> feature/messaging/revision: retractions and corrections apply on reading
feature/messaging/rooms -> feature/messaging/revision: retractions and corrections apply on reading
feature/messaging/inbox -> feature/compliance/state: room archives keep the former JIDs of renamed authors
feature/messaging/rooms -> feature/peering/state: members on peer clusters have display names
feature/compliance/postgres -> feature/messaging/revision: retractions and corrections are indexed
feature/messaging/rooms -> feature/messaging/message/state: what is said in rooms is in the message log
feature/messaging/offline -> feature/messaging/message/state: what waits is in the message log
feature/identity/directory -> feature/messaging/push/state: users with a push registration are checked without polling
feature/messaging/push -> feature/messaging/message/state: clients are woken for what waits
feature/messaging/push -> feature/messaging/rooms/state: clients are woken for what is said in rooms
feature/messaging/push/web -> feature/messaging/rooms/state: a notification names its room
feature/messaging/push/web -> feature/messaging/pubsub/state: bookmarks and the stored status decide about notifications
feature/messaging/push/web -> feature/messaging/mention: browsers are notified of mentions
feature/messaging/push -> feature/messaging/revision: amendments cause no notification
feature/messaging/push -> feature/messaging/wanted: only wanted messages cause notifications
feature/messaging/push/web -> feature/messaging/membership/state: rooms that a member has left send no notification
feature/messaging/push/web -> feature/messaging/wanted: only wanted messages cause notifications
feature/messaging/push/web -> feature/messaging/displayed: a read marker withdraws a notification
feature/messaging/push/alert -> feature/messaging/displayed: read messages cause no notification
feature/messaging/push/alert -> feature/messaging/message/state: held messages are checked against the archive
feature/messaging/push/alert -> feature/messaging/revision: held messages may be retracted or corrected
feature/messaging/wanted -> feature/messaging/pubsub/state: notification levels are PEP items
feature/messaging/inbox -> feature/messaging/displayed: chat markers and answers mark messages as read
feature/compliance/abuse -> feature/operations/reports/state: abuse reports are stored beside saved reports
feature/compliance/abuse -> feature/messaging/message/state: reported messages are in the message log
feature/contacts/blocking -> feature/operations/reports/state: whoever blocks may report
feature/operations/migration -> feature/messaging/rooms/state: rooms are imported
feature/operations/migration -> feature/messaging/message/state: message archives and offline messages are exported and imported
feature/peering/relay -> feature/federation/remote: the peer link is a transport of the outbound queue
feature/peering/relay -> feature/contacts/roster/state: contacts on peer clusters are probed after a failure
feature/peering/relay -> feature/presence/composed: peer clusters watch composed presence
feature/federation -> feature/federation/remote: s2s and components are transports of the outbound queue
feature/federation -> feature/contacts/roster/state: components receive roster changes
feature/federation/sipfederation -> feature/federation/remote: SIP is a transport of the outbound queue
feature/federation/sipfederation -> feature/contacts/roster/state: rosters decide who watches whom
feature/federation/sipfederation -> feature/contacts/blocking/reach: blocked watchers see the user offline
feature/federation/sipfederation/state -> feature/contacts/roster/state: a migrated user's roster mirrors those of its contacts
feature/federation/remote -> feature/messaging/message/state: the outbound queue is in the message log
feature/federation/remote -> feature/peering/move/state: the outbound queue skips what a move has copied
feature/federation/remote -> feature/contacts/roster/state: remote users subscribe, too
feature/federation/remote -> feature/contacts/blocking/reach: walls and lists apply to their subscription requests
`)

// table reads lines of "what: why". They are not aligned, so that a new one changes no other.
func table(text string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(strings.TrimSpace(text)) {
		what, why, _ := strings.Cut(strings.TrimSpace(line), ": ")
		all[what] = why
	}
	return all
}

// TestImports holds the import table.
func TestImports(t *testing.T) {
	for _, f := range load(t).Files {
		ours, _ := f.Imports()
		for _, imp := range ours {
			if why := refused(f, imp); why != "" {
				t.Errorf("%s imports %s: %s", f.Path, imp, why)
			}
		}
	}
}

func refused(f *File, imp string) string {
	from, to := top(f.Dir), top(imp)
	switch {
	case within(f.Dir, assembly) || f.Test && (from != "fsm" && from != "log" || to == "store"):
		return "" // tests may assemble what they need
	case to == "internal" && !within(imp, assembly):
		return "" // a self-contained helper
	case within(imp, assembly):
		if from == "cmd" || f.Test {
			return ""
		}
		return "only cmd puts the parts together"
	case from == "internal":
		return "a helper imports helpers only"
	case isState(f.Dir):
		if to == "fsm" || to == "log" || strings.HasPrefix(imp, f.Dir+"/") || pairs[featureOf(f.Dir)+" -> "+imp] != "" || pairs[f.Dir+" -> "+imp] != "" {
			return ""
		}
		return "a state package imports fsm and log only"
	case from == to && from == "feature":
		if featureOf(f.Dir) == featureOf(imp) || pairs[f.Dir+" -> "+imp] != "" {
			return ""
		}
		return "this pair of features is not on the list"
	case from == to && from == "edges":
		if imp == "edges" || featureOf(f.Dir) == featureOf(imp) {
			return ""
		}
		return "an edge never imports another edge"
	case from == to:
		return ""
	}
	for _, ok := range layers[from] {
		if to == ok {
			return ""
		}
	}
	return "the import table of docs/ARCHITECTURE.md does not allow it"
}

func top(dir string) string { first, _, _ := strings.Cut(dir, "/"); return first }

// featureOf returns the folder of the feature or edge that a package belongs to.
func featureOf(dir string) string {
	parts, depth := strings.Split(dir, "/"), 2
	if pkgname.Ungrouped(dir) != dir {
		depth++
	}
	return strings.Join(parts[:min(depth, len(parts))], "/")
}

func isState(dir string) bool {
	parts := strings.Split(dir, "/")
	return len(parts) >= 3 && parts[0] == "feature" && slices.Contains(parts[2:], "state")
}

func within(dir string, list []string) bool {
	for _, p := range list {
		if dir == p || strings.HasPrefix(dir, p+"/") {
			return true
		}
	}
	return false
}

// TestStandardLogIsBanned: "log." always means the event log; messages go to log/slog.
func TestStandardLogIsBanned(t *testing.T) {
	for _, f := range load(t).Files {
		_, others := f.Imports()
		for _, imp := range others {
			if imp == "log" {
				t.Errorf("%s imports the standard log package; use log/slog", f.Path)
			}
		}
	}
}

func load(t *testing.T) *Tree {
	t.Helper()
	tree, err := Load("../..")
	if err != nil {
		t.Fatal(err)
	}
	if len(tree.Files) < 20 {
		t.Fatalf("only %d files read: is the root right?", len(tree.Files))
	}
	return tree
}
