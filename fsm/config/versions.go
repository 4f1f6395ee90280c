package config

import (
	"slices"
	"strings"

	"muster/log"
)

// firstSettings lists the settings of cluster version 1. secondSettings lists those added in version 2, and so on.
//
// Never add to these lists. Releases that have already shipped reject settings that they do not know. A newer node must
// reject the same settings at the same cluster version, or the nodes' states would diverge.
var firstSettings = strings.Fields(`
	account.end_sessions_on_password archive.default archive.max_age archive.max_bytes archive.page_size archive.users_choose
	assign.rebalance_rate blocking.max_blocked c2s.byte_burst c2s.byte_rate c2s.connection_rate c2s.connection_rate_per_address
	c2s.header_timeout c2s.idle_timeout c2s.login_queue c2s.login_share c2s.login_timeout c2s.login_wait c2s.probe_timeout
	c2s.queue_bytes c2s.queue_stanzas c2s.resume_queue_bytes c2s.resume_queue_stanzas c2s.resume_timeout c2s.stanza_burst
	c2s.stanza_rate c2s.token_lifetime c2s.token_renewal c2s.unauthenticated c2s.unauthenticated_per_address
	c2s.unlimited_networks c2s.write_timeout contact.abuse contact.admin contact.feedback contact.sales contact.security
	contact.status contact.support disk.reserve ha.auto_fallback ha.critical_service_delay ha.fallback_delay ha.fallback_rate
	message.batch_delay message.batch_size monitor.publisher_timeout offline.max_messages presence.max_directed
	register.enabled register.per_address_per_hour roster.max_contacts roster.max_requests session.conflict
	session.isolation_grace session.max_per_user session.resume_grace`)

var secondSettings = strings.Fields(`
	audit.max_notes bytestreams.connections cucm.assignment cucm.certificate cucm.domain cucm.interval
	cucm.servers cucm.user cucm.write_assignment calls.credentials calls.servers certificates.warn_days
	chat.notice chat.notify_text components.delegations components.domains components.privileges console.idle_timeout console.notice
	console.notice_read ldap.attributes ldap.authorities ldap.base ldap.bind_dn ldap.domains
	ldap.filter ldap.groups ldap.groups_base ldap.groups_interval ldap.kind ldap.make_accounts
	ldap.remember ldap.servers ldap.timeout ldap.user_dn federation.authorities federation.dns
	federation.email_domains federation.hosts federation.max_stanza_bytes federation.max_streams federation.partners
	federation.patience federation.peer_byte_rate federation.peer_overrun federation.peer_stanza_rate federation.peer_streams
	federation.policy federation.refused federation.trust files.address files.check files.check_required files.check_time
	files.enabled files.expiry files.log files.max_size files.quota files.space health.ready_delay log.level
	multicast.max_recipients notify.after notify.authorities notify.mail_from notify.mail_server notify.mail_to notify.mail_user
	notify.severity notify.snmp notify.snmp_auth notify.snmp_privacy notify.snmp_user notify.snmp_version notify.syslog
	notify.webhook presence.engaged presence.max_updates presence.order pubsub.max_account_bytes pubsub.max_item_bytes
	pubsub.max_items push.rooms push.tell_sender push.tell_text rooms.administrators rooms.anonymous rooms.archive_joins
	rooms.create rooms.default rooms.history rooms.max_occupants rooms.max_persistent rooms.names rooms.node_names search.directory
	search.who sip.authorities sip.gateway_rate sip.gateways sip.home_hint sip.max_expires sip.max_requests sip.max_subscriptions
	sip.min_expires sip.trunk_names sip.trunks vcard.directory web.address web.bosh_address web.origins`)

var thirdSettings = strings.Fields(`
	backup.daily backup.folder backup.keep calendar.certificate calendar.interval calendar.keep calendar.kind calendar.login
	calendar.mailbox calendar.meeting calendar.servers calendar.spread calendar.streams calendar.tenant calendar.url calendar.user
	components.informed files.bucket files.bucket_authorities files.bucket_key files.bucket_region files.copies
	files.copies_host_key files.storage presence.endpoints presence.meeting_alone rooms.max_temporary rooms.new_archive
	rooms.new_hidden rooms.new_history rooms.new_invites rooms.new_moderated rooms.new_occupants rooms.new_private_messages
	rooms.new_subject`)

var fourthSettings = strings.Fields(`pubsub.max_contributed_bytes pubsub.max_contributor_bytes register.passwords sip.gateway_tls`)

var fifthSettings = strings.Fields(`
	account.min_password_length backup.destination backup.files backup.s3_authorities backup.s3_key backup.s3_region
	backup.sftp_host_key cache.size callcontrol.allowed_numbers callcontrol.blocked_numbers callcontrol.calls_per_hour
	callcontrol.dialog_events callcontrol.enabled callcontrol.inbound callcontrol.line_prefix callcontrol.ring_timeout
	callcontrol.trunks cucm.deletion_window cucm.use_groups cucm.use_ldap_hosts cucm.write_dnd
	cluster.primary_site compliance.enabled compliance.export_approval compliance.retention ldap.accounts_interval
	ldap.match_by_name ldap.uri_attribute files.orphan_retention files.scrub_interval files.scrub_rate
	ha.cross_group_failover im.address_scheme jabber.default_profile jabber.enabled jabber.min_versions jabber.session_lifetime
	offline.enabled outbound.credentials_pause outbound.proxy outbound.proxy_bypass outbound.proxy_user peering.accept_moves_from
	peering.address policy.decide policy.notify policy.on_failure policy.servers policy.timeout postgresql.authorities
	postgresql.blocking postgresql.database postgresql.local_retention postgresql.max_lag postgresql.servers postgresql.tls
	postgresql.user presence.auto_approve privacy.max_items privacy.max_lists proxy.forwarded_from proxy.protocol_from
	proxy.protocol_ports pubsub.service_create pubsub.service_enabled pubsub.service_federated pubsub.service_max_bytes
	pubsub.service_max_nodes pubsub.service_max_subscribers push.gateways push.tell_recipient pws.callback_authorities
	pws.callback_networks pws.enabled pws.request_rate pws.session_lifetime rooms.remote_join sip.host_names sipfederation.authorities
	sipfederation.domains sipfederation.fqdn sipfederation.intradomain sipfederation.max_subscriptions sipfederation.peer_names
	sipfederation.peer_networks sipfederation.routes sso.administrator_groups sso.auditor_groups sso.authorities sso.compliance_groups
	sso.domain sso.entity_id sso.help_desk_groups sso.oidc_audience sso.oidc_issuer sso.oidc_scope sso.oidc_user_claim
	sso.reader_groups sso.role_attribute sso.session_lifetime sso.upn_suffixes sso.urls sso.user_attribute`)

var sixthSettings = strings.Fields(`
	backup.full_days backup.log_interval backup.verify_interval bots.message_rate bots.owner_webhooks calls.enabled calls.meeting_url
	calls.screen_sharing compliance.published_items ldap.deletion_window ldap.users_domain ldap.users_interval disk.forecast_days
	journal.authorities journal.connections journal.from journal.max_lag journal.max_size journal.server journal.to journal.user
	postgresql.log_outbound push.web push.web_authorities push.web_hosts replication.log_budget replication.log_retention
	replication.transfer_rate retention.grace rooms.mesh_name sip.dial_rules sso.clock_tolerance sso.idp_initiated sso.require_for_chat
	turn.addresses turn.allowed_peers turn.denied_peers turn.enabled turn.external_addresses turn.host turn.node_allocations turn.node_bandwidth
	turn.port turn.relay_ports turn.tls_port turn.user_allocations turn.user_bandwidth`)

var seventhSettings = strings.Fields(`
	account.deleted_retention account.refuse_inactive acme.accept_terms acme.authorities acme.directory acme.eab_key_id
	acme.email acme.key_type acme.listen acme.names backup.deduplicate backup.retention cucm.user_groups
	calls.meeting_token checklist.dismissed console.require_totp ldap.extra_bases ldap.policy_groups
	files.node_urls hardening.attest_disk hardening.attest_firewall hardening.attest_storage push.web_contact
	rooms.group_chats_for_all rooms.max_group_chats rooms.member_bookmarks rooms.presence_threshold search.rate
	session.bounce_without_quorum siem.authorities siem.max_queued siem.server softphone.allowed_numbers
	softphone.blocked_numbers softphone.emergency_numbers softphone.enabled softphone.external_address
	softphone.group_numbers softphone.groups softphone.line_prefix softphone.max_calls softphone.max_calls_per_user
	softphone.media_address softphone.media_ports softphone.outside_prefixes softphone.route_emergency_calls
	softphone.trunks softphone.voicemail_pilot sso.bind_subjects tls.crl_issuers tls.crl_refresh tls.crls tls.profile
	tls.trusted_cas`)

var eighthSettings = strings.Fields(`
	calls.meeting_token_lifetime jabber.cucm_tokens softphone.call_waiting softphone.call_with_prefix`)

var ninthSettings = strings.Fields(`
	chat.address chat.email chat.email_rate jabber.cut_and_paste jabber.local_history journal.client_id journal.token_url
	notify.mail_client_id notify.mail_token_url notify.maintenance_time presence.away_when_lost presence.end_times`)

var tenthSettings = strings.Fields(`
	audit.security_retention chat.idle_timeout chat.shared_networks cluster.public_name rooms.for_groups search.groups`)

// since returns the lowest cluster version that supports a setting. Names that start with "test." are reserved for
// tests.
func since(name string) log.ClusterVersion {
	switch {
	case slices.Contains(firstSettings, name), strings.HasPrefix(name, "test."):
		return 1
	case slices.Contains(secondSettings, name):
		return 2
	case slices.Contains(thirdSettings, name):
		return 3
	case slices.Contains(fourthSettings, name):
		return 4
	case slices.Contains(fifthSettings, name):
		return 5
	case slices.Contains(sixthSettings, name):
		return 6
	case slices.Contains(seventhSettings, name):
		return 7
	case slices.Contains(eighthSettings, name):
		return 8
	case slices.Contains(ninthSettings, name):
		return 9
	case slices.Contains(tenthSettings, name):
		return 10
	}
	return 11
}
