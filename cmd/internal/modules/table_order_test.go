package modules_test

import (
	"strings"
	"testing"

	"muster/cmd/internal/modules"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
)

// releasedTables are those that the releases compare, in their order, by the cluster version of each release in docs/releases.md.
var releasedTables = map[log.Name]map[log.ClusterVersion]string{
	log.Control: {
		1: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings user.users user.counts roster.items roster.rosters roster.removed
			blocking.lists blocking.counts private.elements private.counts vcard.cards token.clients token.users archive.prefs idempotency
			idempotency-order`,
		2: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings user.users user.counts roster.items roster.rosters roster.removed
			blocking.lists blocking.counts private.elements private.counts vcard.cards token.clients token.users archive.prefs audit.notes audit.count
			rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts pubsub.nodes pubsub.items pubsub.order pubsub.retracted pubsub.people
			pubsub.guests pubsub.accounts roles.roles roles.ended roles.tokens push.services reports.reports reports.kept reports.contents sync.people
			sync.about sync.lines sync.reach sync.managers directory.groups directory.people directory.head files.files files.owned files.usages
			files.trail notify.open notify.events notify.cursors phones.lines phones.owners idempotency idempotency-order`,
		3: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings user.users user.counts roster.items roster.rosters roster.removed
			blocking.lists blocking.counts private.elements private.counts vcard.cards token.clients token.users archive.prefs audit.notes audit.count
			rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts pubsub.nodes pubsub.items pubsub.order pubsub.retracted pubsub.people
			pubsub.guests pubsub.accounts roles.roles roles.ended roles.tokens push.services reports.reports reports.kept reports.contents sync.people
			sync.about sync.lines sync.reach sync.managers directory.groups directory.people directory.head files.files files.owned files.usages
			files.trail notify.open notify.events notify.cursors phones.lines phones.owners calendar.people idempotency idempotency-order`,
		4: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings user.users user.counts roster.items roster.rosters roster.removed
			blocking.lists blocking.counts private.elements private.counts vcard.cards token.clients token.users archive.prefs audit.notes audit.count
			rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts pubsub.nodes pubsub.items pubsub.order pubsub.retracted pubsub.people
			pubsub.guests pubsub.accounts roles.roles roles.ended roles.tokens push.services reports.reports reports.kept reports.contents sync.people
			sync.about sync.lines sync.reach sync.managers directory.groups directory.people directory.head files.files files.owned files.usages
			files.trail notify.open notify.events notify.cursors phones.lines phones.owners pubsub.contributed pubsub.leases calendar.people idempotency
			idempotency-order`,
		5: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings config.history user.users user.counts user.tombstones user.remote user.renames
			user.moves user.departed user.rename-cursors user.shelved integrations.suspensions roster.items roster.rosters roster.removed roster.approvals
			roster.mentions transfer.imported transfer.vacated blocking.lists blocking.counts blocking.mentions blocking.privacy blocking.privacy-mentions
			blocking.walls blocking.wall-groups blocking.wall-members private.elements private.counts vcard.cards token.clients token.users archive.prefs
			archive.mentions audit.notes audit.count rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts rooms.mentions pubsub.nodes
			pubsub.items pubsub.order pubsub.retracted pubsub.people pubsub.guests pubsub.accounts roles.roles roles.ended roles.tokens push.services
			reports.reports reports.kept reports.contents reports.mentions sync.people sync.about sync.lines sync.reach sync.managers sync.config
			sync.profiles sync.dnd directory.groups directory.people directory.head files.files files.owned files.usages files.trail notify.open
			notify.events notify.cursors phones.lines phones.owners pubsub.contributed pubsub.leases pubsub.served pubsub.owners pubsub.created pubsub.quotas
			calendar.people restore.info restore.deferred sso.config sso.sessions sso.subjects sso.replays sso.expiries sso.cutoffs jabber.profiles
			jabber.assignments jabber.contacts jabber.logouts pws.applications pws.sessions pws.endpoints pws.subscriptions compliance.holds compliance.rules
			compliance.members compliance.renames compliance.exports peering.peers peering.local peering.invitations peering.users peering.names
			peering.buckets peering.duplicates peering.counts peering.unconfirmed scheme.progress scheme.planned scheme.skipped move.active move.finished
			move.rosters move.renames move.successors sipfederation.dialogs sipfederation.arrivals callcontrol.forwarding callcontrol.dnd idempotency
			idempotency-order`,
		6: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings config.history user.users user.counts user.tombstones user.remote user.renames
			user.moves user.departed user.rename-cursors user.shelved user.former user.handovers user.arriving user.releases user.federated-contacts
			integrations.suspensions roster.items roster.rosters roster.removed roster.approvals roster.mentions roster.holders roster.shelved
			roster.shelved-contacts transfer.imported transfer.vacated blocking.lists blocking.counts blocking.mentions blocking.privacy
			blocking.privacy-mentions blocking.walls blocking.wall-groups blocking.wall-members blocking.peer-walls blocking.peer-wall-members
			private.elements private.counts vcard.cards token.clients token.users archive.prefs archive.mentions archive.reused-jids archive.occupant-seeds
			audit.notes audit.count rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts rooms.mentions pubsub.nodes pubsub.items pubsub.order
			pubsub.retracted pubsub.people pubsub.guests pubsub.accounts roles.roles roles.ended roles.tokens roles.totp push.services reports.reports
			reports.kept reports.contents reports.mentions sync.people sync.about sync.lines sync.reach sync.managers sync.config sync.profiles sync.dnd
			directory.groups directory.people directory.head files.files files.owned files.usages files.trail notify.open notify.events notify.cursors
			phones.lines phones.owners pubsub.contributed pubsub.leases pubsub.served pubsub.owners pubsub.created pubsub.quotas calendar.people restore.info
			restore.deferred sso.config sso.sessions sso.subjects sso.replays sso.expiries sso.cutoffs jabber.profiles jabber.assignments jabber.contacts
			jabber.logouts jabber.user-config pws.applications pws.sessions pws.endpoints pws.subscriptions compliance.holds compliance.rules
			compliance.members compliance.renames compliance.exports compliance.gaps compliance.limits compliance.released compliance.facts peering.peers
			peering.local peering.invitations peering.users peering.names peering.buckets peering.duplicates peering.counts peering.unconfirmed
			peering.removed peering.own-identities peering.identities peering.identity-buckets peering.grantees scheme.progress scheme.planned scheme.skipped
			scheme.user-ids move.active move.finished move.rosters move.renames move.successors move.releases move.acquisitions sipfederation.dialogs
			sipfederation.arrivals callcontrol.forwarding callcontrol.dnd bots.accounts bots.credentials bots.jids idempotency idempotency-order`,
		7: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings config.history config.origin user.users user.counts user.tombstones
			user.closing user.remote user.renames user.moves user.departed user.rename-cursors user.shelved user.former user.handovers user.arriving
			user.releases user.federated-contacts user.names user.names-in-messages user.deleted user.kept integrations.suspensions roster.items
			roster.rosters roster.removed roster.approvals roster.mentions roster.holders roster.shelved roster.shelved-contacts transfer.imported
			transfer.vacated blocking.lists blocking.counts blocking.mentions blocking.privacy blocking.privacy-mentions blocking.walls
			blocking.wall-groups blocking.wall-members blocking.peer-walls blocking.peer-wall-members private.elements private.counts vcard.cards
			token.clients token.users archive.prefs archive.mentions archive.reused-jids archive.occupant-seeds audit.notes audit.count audit.refusals
			audit.queue audit.queue-status audit.batches rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts rooms.mentions rooms.groups
			rooms.group-rooms rooms.group-chats rooms.group-chats-by-user rooms.inviters rooms.inviters-by-user pubsub.nodes pubsub.items pubsub.order
			pubsub.retracted pubsub.people pubsub.guests pubsub.accounts roles.roles roles.derived roles.ended roles.tokens roles.totp push.services
			reports.reports reports.kept reports.contents reports.mentions sync.people sync.about sync.lines sync.reach sync.managers sync.config
			sync.profiles sync.dnd groups.groups groups.members groups.memberships groups.sources directory.groups directory.people directory.head
			files.files files.owned files.usages files.trail notify.open notify.events notify.cursors phones.lines phones.owners pubsub.contributed
			pubsub.leases pubsub.served pubsub.owners pubsub.created pubsub.quotas calendar.people restore.info restore.deferred sso.config sso.sessions
			sso.subjects sso.replays sso.expiries sso.cutoffs sso.bindings jabber.profiles jabber.assignments jabber.contacts jabber.logouts
			jabber.user-config pws.applications pws.sessions pws.endpoints pws.subscriptions compliance.holds compliance.rules compliance.members
			compliance.renames compliance.exports compliance.gaps compliance.limits compliance.released compliance.facts compliance.group-holds
			peering.peers peering.local peering.invitations peering.users peering.names peering.buckets peering.duplicates peering.counts
			peering.unconfirmed peering.removed peering.own-identities peering.identities peering.identity-buckets peering.grantees scheme.progress
			scheme.planned scheme.skipped scheme.user-ids move.active move.finished move.rosters move.renames move.successors move.releases
			move.acquisitions sipfederation.dialogs sipfederation.arrivals callcontrol.forwarding callcontrol.dnd bots.accounts bots.credentials
			bots.jids backups.attachments backups.progress announcements.items announcements.received announcements.counters membership.records
			membership.users idempotency idempotency-order`,
		8: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history config.domains config.settings config.history config.origin user.users user.counts user.tombstones user.closing
			user.remote user.renames user.moves user.departed user.rename-cursors user.shelved user.former user.handovers user.arriving user.releases
			user.federated-contacts user.names user.names-in-messages user.deleted user.kept integrations.suspensions roster.items roster.rosters
			roster.removed roster.approvals roster.mentions roster.holders roster.shelved roster.shelved-contacts roster.outbox transfer.imported
			transfer.vacated blocking.lists blocking.counts blocking.mentions blocking.privacy blocking.privacy-mentions blocking.walls blocking.wall-groups
			blocking.wall-members blocking.peer-walls blocking.peer-wall-members private.elements private.counts vcard.cards token.clients token.users
			archive.prefs archive.mentions archive.reused-jids archive.occupant-seeds audit.notes audit.count audit.refusals audit.queue audit.queue-status
			audit.batches audit.running audit.ended rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts rooms.mentions rooms.groups
			rooms.group-rooms rooms.group-chats rooms.group-chats-by-user rooms.inviters rooms.inviters-by-user pubsub.nodes pubsub.items pubsub.order
			pubsub.retracted pubsub.people pubsub.guests pubsub.accounts roles.roles roles.derived roles.ended roles.tokens roles.totp push.services
			reports.reports reports.kept reports.contents reports.mentions sync.people sync.about sync.lines sync.reach sync.managers sync.config
			sync.profiles sync.dnd groups.groups groups.members groups.memberships groups.sources directory.groups directory.people directory.head
			groups.former files.files files.owned files.usages files.trail notify.open notify.events notify.cursors phones.lines phones.owners
			pubsub.contributed pubsub.leases pubsub.served pubsub.owners pubsub.created pubsub.quotas calendar.people restore.info restore.deferred
			sso.config sso.sessions sso.subjects sso.replays sso.expiries sso.cutoffs sso.bindings jabber.profiles jabber.assignments jabber.contacts
			jabber.logouts jabber.user-config pws.applications pws.sessions pws.endpoints pws.subscriptions compliance.holds compliance.rules
			compliance.members compliance.renames compliance.exports compliance.gaps compliance.limits compliance.released compliance.facts
			compliance.group-holds peering.peers peering.local peering.invitations peering.users peering.names peering.buckets peering.duplicates
			peering.counts peering.unconfirmed peering.removed peering.own-identities peering.identities peering.identity-buckets peering.grantees
			scheme.progress scheme.planned scheme.skipped scheme.user-ids move.active move.finished move.rosters move.renames move.successors move.releases
			move.acquisitions sipfederation.dialogs sipfederation.arrivals callcontrol.forwarding callcontrol.dnd bots.accounts bots.credentials bots.jids
			backups.attachments backups.progress announcements.items announcements.received announcements.counters membership.records membership.users
			idempotency idempotency-order`,
		9: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history cluster.former-nodes config.domains config.settings config.history config.origin user.users user.counts
			user.tombstones user.closing user.remote user.renames user.moves user.departed user.rename-cursors user.shelved user.former user.handovers
			user.arriving user.releases user.federated-contacts user.names user.names-in-messages user.deleted user.kept integrations.suspensions
			roster.items roster.rosters roster.removed roster.approvals roster.mentions roster.holders roster.shelved roster.shelved-contacts roster.outbox
			transfer.imported transfer.vacated blocking.lists blocking.counts blocking.mentions blocking.privacy blocking.privacy-mentions blocking.walls
			blocking.wall-groups blocking.wall-members blocking.peer-walls blocking.peer-wall-members private.elements private.counts vcard.cards
			token.clients token.users archive.prefs archive.mentions archive.reused-jids archive.occupant-seeds audit.notes audit.count audit.refusals
			audit.queue audit.queue-status audit.batches audit.running audit.ended rooms.rooms rooms.affiliations rooms.users rooms.nicks rooms.counts
			rooms.mentions rooms.groups rooms.group-rooms rooms.group-chats rooms.group-chats-by-user rooms.inviters rooms.inviters-by-user pubsub.nodes
			pubsub.items pubsub.order pubsub.retracted pubsub.people pubsub.guests pubsub.accounts roles.roles roles.derived roles.ended roles.tokens
			roles.totp push.services reports.reports reports.kept reports.contents reports.mentions sync.people sync.about sync.lines sync.reach
			sync.managers sync.config sync.profiles sync.dnd groups.groups groups.members groups.memberships groups.sources directory.groups directory.people
			directory.head groups.former files.files files.owned files.usages files.trail notify.open notify.events notify.cursors phones.lines phones.owners
			pubsub.contributed pubsub.leases pubsub.served pubsub.owners pubsub.created pubsub.quotas calendar.people restore.info restore.deferred
			sso.config sso.sessions sso.subjects sso.replays sso.expiries sso.cutoffs sso.bindings jabber.profiles jabber.assignments jabber.contacts
			jabber.logouts jabber.user-config pws.applications pws.sessions pws.endpoints pws.subscriptions compliance.holds compliance.rules
			compliance.members compliance.renames compliance.exports compliance.gaps compliance.limits compliance.released compliance.facts
			compliance.group-holds peering.peers peering.local peering.invitations peering.users peering.names peering.buckets peering.duplicates
			peering.counts peering.unconfirmed peering.removed peering.own-identities peering.identities peering.identity-buckets peering.grantees
			scheme.progress scheme.planned scheme.skipped scheme.user-ids move.active move.finished move.rosters move.renames move.successors move.releases
			move.acquisitions sipfederation.dialogs sipfederation.arrivals callcontrol.forwarding callcontrol.dnd bots.accounts bots.credentials bots.jids
			backups.attachments backups.progress announcements.items announcements.received announcements.counters membership.records membership.users
			idempotency idempotency-order`,
		10: `
			cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.secrets cluster.stopped
			cluster.overrides cluster.history cluster.former-nodes config.domains config.settings config.history config.origin user.users user.counts
			user.tombstones user.closing user.remote user.renames user.moves user.departed user.rename-cursors user.shelved user.former user.handovers
			user.arriving user.releases user.federated-contacts user.names user.names-in-messages user.deleted user.kept user.duty-jids
			integrations.suspensions roster.items roster.rosters roster.removed roster.approvals roster.mentions roster.holders roster.shelved
			roster.shelved-contacts roster.outbox transfer.imported transfer.vacated blocking.lists blocking.counts blocking.mentions blocking.privacy
			blocking.privacy-mentions blocking.walls blocking.wall-groups blocking.wall-members blocking.peer-walls blocking.peer-wall-members
			private.elements private.counts vcard.cards token.clients token.users archive.prefs archive.mentions archive.reused-jids archive.occupant-seeds
			audit.notes audit.count audit.refusals audit.queue audit.queue-status audit.batches audit.running audit.ended audit.retained rooms.rooms
			rooms.affiliations rooms.users rooms.nicks rooms.counts rooms.mentions rooms.groups rooms.group-rooms rooms.group-chats rooms.group-chats-by-user
			rooms.inviters rooms.inviters-by-user rooms.duty-conversations pubsub.nodes pubsub.items pubsub.order pubsub.retracted pubsub.people
			pubsub.guests pubsub.accounts roles.roles roles.derived roles.ended roles.tokens roles.totp push.services reports.reports reports.kept
			reports.contents reports.mentions sync.people sync.about sync.lines sync.reach sync.managers sync.config sync.profiles sync.dnd groups.groups
			groups.members groups.memberships groups.sources directory.groups directory.people directory.head groups.former groups.followed groups.followers
			groups.follow-links files.files files.owned files.usages files.trail notify.open notify.events notify.cursors phones.lines phones.owners
			pubsub.contributed pubsub.leases pubsub.served pubsub.owners pubsub.created pubsub.quotas calendar.people restore.info restore.deferred
			sso.config sso.sessions sso.subjects sso.replays sso.expiries sso.cutoffs sso.bindings jabber.profiles jabber.assignments jabber.contacts
			jabber.logouts jabber.user-config pws.applications pws.sessions pws.endpoints pws.subscriptions compliance.holds compliance.rules
			compliance.members compliance.renames compliance.exports compliance.gaps compliance.limits compliance.released compliance.facts
			compliance.group-holds peering.peers peering.local peering.invitations peering.users peering.names peering.buckets peering.duplicates
			peering.counts peering.unconfirmed peering.removed peering.own-identities peering.identities peering.identity-buckets peering.grantees
			scheme.progress scheme.planned scheme.skipped scheme.user-ids move.active move.finished move.rosters move.renames move.successors move.releases
			move.acquisitions sipfederation.dialogs sipfederation.arrivals callcontrol.forwarding callcontrol.dnd bots.accounts bots.credentials bots.jids
			backups.attachments backups.progress announcements.items announcements.received announcements.counters membership.records membership.users
			details.details duties.duties duties.ids idempotency idempotency-order`,
	},
	log.Message: {
		1: `
			message.messages message.archives message.with message.origins message.inputs message.sessions message.ended message.refusals
			message.inboxes idempotency idempotency-order`,
		2: `
			message.messages message.archives message.with message.origins message.inputs message.sessions message.ended message.refusals
			message.inboxes idempotency idempotency-order`,
		3: `
			message.messages message.archives message.with message.origins message.inputs message.sessions message.ended message.refusals
			message.inboxes message.past message.past-with message.past-ids message.past-times idempotency idempotency-order`,
		4: `
			message.messages message.archives message.with message.origins message.inputs message.sessions message.ended message.refusals
			message.inboxes message.past message.past-with message.past-ids message.past-times idempotency idempotency-order`,
		5: `
			message.messages message.archives message.with message.origins message.inputs message.sessions message.ended message.refusals message.inboxes
			message.renames message.boundary message.edits message.transfers message.past message.past-with message.past-ids message.past-times
			compliance.records compliance.index compliance.once compliance.cursor idempotency idempotency-order`,
		6: `
			calls.calls calls.by-user calls.ended message.messages message.archives message.with message.origins message.inputs message.sessions message.ended
			message.refusals message.inboxes message.renames message.boundary message.edits message.ended-holds message.fences message.transfers message.keys
			message.key-order message.past message.past-with message.past-ids message.past-times compliance.records compliance.index compliance.once
			compliance.cursor idempotency idempotency-order`,
		7: `
			calls.calls calls.by-user calls.ended message.messages message.archives message.with message.origins message.inputs message.sessions
			message.ended message.refusals message.inboxes message.renames message.boundary message.edits message.ended-holds message.fences
			message.transfers message.keys message.key-order message.forgotten message.past message.past-with message.past-ids message.past-times
			compliance.records compliance.index compliance.once compliance.cursor idempotency idempotency-order`,
		8: `
			calls.calls calls.by-user calls.ended message.messages message.archives message.with message.origins message.inputs message.sessions
			message.ended message.refusals message.inboxes message.renames message.boundary message.edits message.ended-holds message.fences
			message.transfers message.keys message.key-order message.forgotten message.transfers-to message.past message.past-with message.past-ids
			message.past-times compliance.records compliance.index compliance.once compliance.cursor idempotency idempotency-order`,
		9: `
			calls.calls calls.by-user calls.ended message.messages message.archives message.with message.origins message.inputs message.sessions
			message.ended message.refusals message.inboxes message.renames message.boundary message.edits message.ended-holds message.fences
			message.transfers message.keys message.key-order message.forgotten message.transfers-to message.past message.past-with message.past-ids
			message.past-times compliance.records compliance.index compliance.once compliance.cursor idempotency idempotency-order`,
		10: `
			acknowledgements.requests acknowledgements.readers acknowledgements.counts calls.calls calls.by-user calls.ended message.messages
			message.archives message.with message.origins message.inputs message.sessions message.ended message.refusals message.inboxes message.renames
			message.boundary message.edits message.ended-holds message.fences message.transfers message.keys message.key-order message.forgotten
			message.transfers-to message.past message.past-with message.past-ids message.past-times message.imports compliance.records compliance.index
			compliance.once compliance.cursor compliance.adoptions idempotency idempotency-order`,
	},
}

// TestTablesOfTheReleases: in a cluster of an older version a node tells its digests as the release does that runs no newer one.
// That release takes a table that it lacks for a difference, and hashes them in the order that they have.
func TestTablesOfTheReleases(t *testing.T) {
	for name, versions := range releasedTables {
		for version, want := range versions {
			if got := tables(t, machine(t, name, version)); got != strings.Join(strings.Fields(want), " ") {
				t.Errorf("in version %d the tables of the %s log are\n%s\nthe release has\n%s", version, name, got, want)
			}
		}
	}
}

// machine returns a log's machine in a cluster of that version.
func machine(t *testing.T, name log.Name, version log.ClusterVersion) *fsm.Machine {
	t.Helper()
	if name == log.Message {
		r := fsmtest.NewMessage(t, modules.Message()...)
		if version > 1 {
			r.Must(cluster.MessageVersionEntry(version))
		}
		return r.M
	}
	r := fsmtest.New(t, modules.Control()...)
	node := member("n1")
	node.NewestVersion = version
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: version, Node: node}))
	return r.M
}

func tables(t *testing.T, m *fsm.Machine) string {
	t.Helper()
	_, digests, err := m.Digests()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, d := range digests {
		names = append(names, d.Table)
	}
	return strings.Join(names, " ")
}
