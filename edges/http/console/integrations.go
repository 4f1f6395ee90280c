package console

import "strings"

// integration declares the page of an outside system.
// Its texts are integration.NAME (the title) and integrationabout.NAME; those of its fields are label.KEY.
type integration struct {
	name     string   // in the URL
	area     string   // settings with this prefix that no section lists appear under "Advanced"
	switches []string // it is configured if one of these settings differs from its default
	needs    []string // for one without switches: the menu lists it only if one of these settings differs from its default
	builtIn  bool     // it also works unconfigured, so the menu always lists it
	sections []section
	system   string // its name in package outside: the page shows that system's servers and alarms

	status    string // operation whose output is shown and refreshed; it must be cheap and not audited
	test      string // operation behind "Test connection"; it reads unsaved values through package draft
	testInput string // a field of that operation that the page asks for
	savedOnly bool   // the test cannot use unsaved values

	tasks []string // further operations, offered as links
	forms []string // paths of generated pages that belong to it, as in navEntry.also
}

// section is a titled part of the form. A field is the name of a setting, or "secret." and the key of a declared secret.
type section struct {
	title  string // key in the texts' section "section"
	fields []string
}

var integrations = []integration{
	{
		name: "ldap", area: "ldap", switches: []string{"ldap.servers"},
		sections: []section{
			{"connection", []string{"ldap.kind", "ldap.servers", "ldap.authorities", "ldap.bind_dn", "secret.ldap"}},
			{"users", []string{"ldap.base", "ldap.extra_bases", "ldap.filter", "ldap.users_interval", "ldap.make_accounts"}},
			{"groups", []string{"ldap.groups_base", "ldap.groups", "rooms.for_groups", "ldap.policy_groups"}},
		},
		system: "ldap",
		status: "directory.groups", test: "directory.test", testInput: "user",
		tasks: []string{"directory.connect", "directory.rule", "directory.test", "directory.preview", "directory.sync-users", "directory.users", "directory.sync", "directory.poll", "directory.suspended", "directory.accept"},
		forms: []string{"features/directory", "do/directory."},
	},
	{
		name: "sso", area: "sso", switches: []string{"sso.oidc_issuer"},
		sections: []section{
			{"saml", []string{"sso.urls", "sso.user_attribute", "sso.idp_initiated", "sso.require_for_chat"}},
			{"rolemapping", []string{"sso.role_attribute", "sso.administrator_groups", "sso.help_desk_groups", "sso.compliance_groups", "sso.auditor_groups", "sso.reader_groups"}},
			{"oidc", []string{"sso.oidc_issuer", "sso.oidc_audience", "sso.oidc_user_claim"}},
			{"users", []string{"sso.domain", "sso.upn_suffixes", "sso.bind_subjects"}},
			{"tls", []string{"sso.authorities"}},
		},
		system: "sso",
		status: "sso.status", test: "sso.check",
		tasks: []string{"sso.recovery", "sso.unbind", "sso.remove"},
		forms: []string{"features/sso", "do/sso."},
	},
	{
		name: "cucm", area: "cucm", switches: []string{"cucm.servers"},
		sections: []section{
			{"connection", []string{"cucm.servers", "cucm.certificate", "cucm.user", "secret.cucm"}},
			{"synchronization", []string{"cucm.domain", "cucm.interval", "cucm.assignment", "cucm.write_assignment",
				"cucm.write_dnd", "cucm.use_ldap_hosts", "cucm.use_groups", "cucm.deletion_window"}},
		},
		system: "cucm",
		status: "sync.status", test: "sync.preflight",
		tasks: []string{"sync.preflight", "sync.now", "sync.config", "sync.profile", "sync.confirm", "sync.resolve", "sync.forget", "sync.connect", "sync.password", "sync.disconnect"},
		forms: []string{"features/sync", "do/sync."},
	},
	{
		name: "sip", area: "sip", switches: []string{"sip.trunks", "sip.trunk_names", "sip.gateways"},
		sections: []section{
			{"trunks", []string{"sip.trunks", "sip.trunk_names", "sip.host_names", "sip.dial_rules"}},
			{"gateways", []string{"sip.gateways", "sip.gateway_tls"}},
			{"tls", []string{"sip.authorities"}},
		},
		status: "sip.status", test: "sip.test",
		tasks: []string{"sip.test", "phone.line"},
		forms: []string{"features/sip", "do/sip."},
	},
	{
		name: "callcontrol", area: "callcontrol", switches: []string{"callcontrol.enabled"},
		sections: []section{
			{"connection", []string{"callcontrol.enabled", "callcontrol.trunks", "callcontrol.dialog_events"}},
			{"dialing", []string{"callcontrol.allowed_numbers", "callcontrol.blocked_numbers", "callcontrol.calls_per_hour"}},
			{"incomingcalls", []string{"callcontrol.inbound", "callcontrol.line_prefix"}},
		},
		status: "callcontrol.status", test: "callcontrol.test",
		tasks: []string{"phone.line", "callcontrol.show", "callcontrol.dial", "callcontrol.hangup", "callcontrol.reset"},
		forms: []string{"features/callcontrol", "do/callcontrol."},
	},
	{
		name: "softphone", area: "softphone", switches: []string{"softphone.enabled"},
		sections: []section{
			{"connection", []string{"softphone.enabled", "softphone.trunks", "softphone.media_ports"}},
			{"dialing", []string{"softphone.groups", "softphone.allowed_numbers", "softphone.group_numbers", "softphone.blocked_numbers", "softphone.max_calls_per_user", "softphone.max_calls"}},
			{"emergencycalls", []string{"softphone.emergency_numbers", "softphone.outside_prefixes", "softphone.route_emergency_calls"}},
			{"incomingcalls", []string{"softphone.line_prefix", "softphone.call_with_prefix", "softphone.call_waiting", "softphone.voicemail_pilot"}},
		},
		status: "softphone.status", test: "softphone.test",
		tasks: []string{"phone.line"},
		forms: []string{"features/softphone", "do/softphone."},
	},
	{
		name: "jabber", area: "jabber", switches: []string{"jabber.enabled"},
		sections: []section{{"jabberlogin", []string{"jabber.enabled", "jabber.cucm_tokens", "jabber.default_profile", "jabber.min_versions", "jabber.local_history", "jabber.cut_and_paste"}}},
		system:   "uds",
		status:   "jabber.status",
		tasks:    []string{"profile.create", "jabber.user", "jabber.check", "federation.dns"},
		forms:    []string{"features/jabber", "do/jabber."},
	},
	{
		name: "pws", area: "pws", switches: []string{"pws.enabled"},
		sections: []section{
			{"pwsaccess", []string{"pws.enabled", "pws.request_rate"}},
			{"callbacks", []string{"pws.callback_networks", "pws.callback_authorities"}},
		},
		status: "pws.status",
		tasks:  []string{"application.list", "pws.sessions", "pws.subscriptions"},
		forms:  []string{"features/pws", "do/pws."},
	},
	{
		name: "calendars", area: "calendar", switches: []string{"calendar.kind"},
		sections: []section{
			{"connection", []string{"calendar.kind", "calendar.servers", "calendar.certificate", "calendar.user", "secret.calendar", "calendar.mailbox"}},
			{"microsoft365", []string{"calendar.tenant", "calendar.login"}},
			{"icalendar", []string{"calendar.url"}},
		},
		system: "calendar",
		status: "calendar.status", test: "calendar.test", testInput: "user",
		tasks: []string{"calendar.test", "calendar.person"},
		forms: []string{"features/calendar", "do/calendar."},
	},
	{
		name: "federation", area: "federation", switches: []string{"federation.policy"},
		sections: []section{
			{"policy", []string{"federation.policy", "federation.partners", "federation.refused"}},
			{"tls", []string{"federation.trust", "federation.authorities"}},
			{"routing", []string{"federation.hosts", "federation.dns"}},
		},
		status: "federation.status", test: "federation.test", testInput: "domain",
		tasks: []string{"federation.test", "federation.dns"},
		forms: []string{"features/federation", "do/federation."},
	},
	{
		name: "sip-federation", area: "sipfederation", switches: []string{"sipfederation.domains", "sipfederation.intradomain"},
		sections: []section{
			{"policy", []string{"sipfederation.domains", "sipfederation.intradomain"}},
			{"routing", []string{"sipfederation.routes", "sipfederation.peer_networks"}},
			{"tls", []string{"sipfederation.peer_names", "sipfederation.authorities"}},
		},
		status: "sipfederation.status", test: "sipfederation.test",
		tasks: []string{"sipfederation.test", "sipfederation.users", "sipfederation.add-users", "sipfederation.remove-users"},
		forms: []string{"features/sipfederation", "do/sipfederation."},
	},
	{
		name: "components", area: "components", switches: []string{"components.domains"},
		sections: []section{
			{"components", []string{"components.domains"}},
			{"permissions", []string{"components.privileges", "components.informed", "components.delegations"}},
		},
		status: "component.test", test: "component.test",
		tasks: []string{"component.list"},
		forms: []string{"features/component", "do/component."},
	},
	{
		name: "policy", area: "policy", switches: []string{"policy.servers"},
		system: "compliance-server",
		sections: []section{
			{"connection", []string{"policy.servers", "policy.timeout", "policy.on_failure"}},
			{"profile", []string{"policy.decide", "policy.notify"}},
		},
		test:  "policy.test",
		tasks: []string{"component.list"},
		forms: []string{"features/policy", "do/policy."},
	},
	{
		name: "files", area: "files", builtIn: true, switches: []string{"files.storage", "files.check"},
		system: "files-s3",
		sections: []section{
			{"uploads", []string{"files.enabled", "files.address", "files.max_size", "files.quota", "files.expiry"}},
			{"bucket", []string{"files.storage", "files.bucket", "files.bucket_region", "files.bucket_key", "secret.bucket", "files.bucket_authorities"}},
			{"scanning", []string{"files.check", "files.check_required"}},
		},
		test:  "file.test-bucket",
		tasks: []string{"file.status", "file.problems", "file.verify", "file.list", "file.release"},
		forms: []string{"do/file."},
	},
	{
		name: "file-copies", switches: []string{"files.copies"},
		system:   "files-sftp",
		sections: []section{{"connection", []string{"files.copies", "files.copies_host_key", "secret.copies"}}},
		test:     "file.test", savedOnly: true,
		tasks: []string{"file.key"},
		forms: []string{"do/file.key"},
	},
	{
		name: "postgresql", area: "postgresql", switches: []string{"postgresql.servers"},
		system: "postgresql",
		sections: []section{
			{"connection", []string{"postgresql.servers", "postgresql.database", "postgresql.user", "secret.postgresql"}},
			{"tls", []string{"postgresql.tls", "postgresql.authorities"}},
			{"archiving", []string{"postgresql.blocking", "postgresql.local_retention", "postgresql.log_outbound", "postgresql.max_lag"}},
		},
		status: "postgresql.status", test: "postgresql.test",
		tasks: []string{"postgresql.accept-loss"},
		forms: []string{"features/postgresql", "do/postgresql."},
	},
	{
		name: "journal", area: "journal", switches: []string{"journal.server"},
		system: "journal",
		sections: []section{
			{"connection", []string{"journal.server", "journal.user", "journal.token_url", "journal.client_id", "secret.journal"}},
			{"email", []string{"journal.to", "journal.from", "journal.max_size"}},
			{"tls", []string{"journal.authorities"}},
			{"advanced", []string{"journal.connections", "journal.max_lag"}},
		},
		status: "journal.status", test: "journal.test",
		tasks: []string{"journal.send", "journal.skip"},
		forms: []string{"features/journal", "do/journal."},
	},
	{
		name: "siem", area: "siem", switches: []string{"siem.server"},
		system:   "siem",
		sections: []section{{"connection", []string{"siem.server", "siem.authorities"}}},
		status:   "siem.status", test: "siem.test",
		tasks: []string{"siem.accept-loss"},
		forms: []string{"features/siem", "do/siem."},
	},
	{
		name: "acme", area: "acme", switches: []string{"acme.directory"},
		sections: []section{
			{"connection", []string{"acme.directory", "acme.authorities", "acme.accept_terms", "acme.email", "acme.eab_key_id", "secret.acme"}},
			{"acmecertificate", []string{"acme.names", "acme.key_type", "acme.listen"}},
		},
		status: "acme.status", test: "acme.test",
		tasks: []string{"acme.renew"},
		forms: []string{"features/acme", "do/acme."},
	},
	{
		name: "backups", switches: []string{"backup.destination"},
		system: "backup",
		sections: []section{
			{"connection", []string{"backup.destination", "secret.backup", "backup.files", "backup.deduplicate"}},
			{"s3", []string{"backup.s3_key", "backup.s3_region", "backup.s3_authorities"}},
			{"sftp", []string{"backup.sftp_host_key"}},
		},
		test: "backup.test", savedOnly: true,
		forms: []string{"do/backup.test", "do/backup.secret", "do/backup.forget-secret"},
	},
	{
		name: "push", area: "push", needs: []string{"push.gateways", "push.web", "federation.policy", "components.domains"},
		system: "push",
		sections: []section{{"connection", []string{"push.gateways"}}, {"privacy", []string{"push.tell_sender", "push.tell_text", "push.tell_recipient"}}, {"rooms", []string{"push.rooms"}},
			{"webpush", []string{"push.web", "push.web_hosts", "push.web_contact", "push.web_authorities"}}},
		status: "push.status", test: "federation.test", testInput: "domain",
		forms: []string{"features/push", "do/push."},
	},
	{
		name: "public-name", switches: []string{"cluster.public_name"},
		sections: []section{{"connection", []string{"cluster.public_name"}}},
		tasks:    []string{"federation.dns"},
	},
	{
		name: "employees", builtIn: true, switches: []string{"presence.auto_approve", "presence.end_times", "presence.meeting_alone"},
		sections: []section{
			{"colleagues", []string{"presence.auto_approve", "presence.end_times", "presence.meeting_alone"}},
			{"closedchat", []string{"push.web", "chat.email"}},
		},
	},
	{
		name: "missed-email", switches: []string{"chat.email"},
		system:   "missed-email",
		sections: []section{{"email", []string{"chat.email", "chat.email_rate", "chat.address"}}},
	},
	{
		name: "turn", area: "turn", switches: []string{"calls.servers", "turn.enabled"},
		sections: []section{
			{"turnbuiltin", []string{"turn.enabled", "turn.port", "turn.tls_port", "turn.relay_ports", "turn.allowed_peers", "turn.denied_peers"}},
			{"turnexternal", []string{"calls.servers", "secret.turn", "calls.credentials"}},
		},
		status: "turn.status",
		forms:  []string{"features/calls", "do/calls.", "features/turn", "do/turn."},
	},
	{
		name: "alarms", area: "notify", switches: []string{"notify.webhook", "notify.mail_server", "notify.syslog", "notify.snmp"},
		system: "alarm",
		sections: []section{
			{"alarms", []string{"notify.severity", "notify.after", "notify.maintenance_time"}},
			{"email", []string{"notify.mail_server", "notify.mail_to", "notify.mail_from", "notify.mail_user", "notify.mail_token_url", "notify.mail_client_id", "secret.mail"}},
			{"webhook", []string{"notify.webhook", "secret.webhook"}},
			{"syslog", []string{"notify.syslog"}},
			{"snmp", []string{"notify.snmp", "notify.snmp_version", "notify.snmp_user", "notify.snmp_auth", "secret.snmp", "notify.snmp_privacy", "secret.snmp_privacy"}},
			{"tls", []string{"notify.authorities"}},
		},
		test:  "alarm.test",
		tasks: []string{"alarm.history"},
		forms: []string{"features/alarm", "do/alarm."},
	},
	{
		name: "outbound", area: "outbound",
		sections: []section{{"proxy", []string{"outbound.proxy", "outbound.proxy_bypass", "outbound.proxy_user", "secret.proxy"}}},
		status:   systemStatus,
		tasks:    []string{"integration.resume"},
		forms:    []string{"features/integration", "do/integration."},
	},
}

// systemStatus is the operation that reports on every system registered with package outside.
const systemStatus = "integration.status"

// owns reports whether a system of package outside belongs to the integration: "cucm" owns "cucm-emea".
func (in integration) owns(system string) bool {
	return in.system != "" && strings.HasPrefix(system+"-", in.system+"-")
}

func (in integration) path() string { return "integrations/" + in.name }

// integrationOfArea returns the URL of the page that edits an area's settings; "" if there is none.
func integrationOfArea(area string) string {
	for _, in := range integrations {
		if in.area == area {
			return Root + in.path()
		}
	}
	return ""
}
