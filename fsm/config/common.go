package config

import (
	"slices"
	"strings"
)

// common lists the settings that a typical site uses. It is one list so that its length stays in view: about 30.
var common = strings.Fields(`
	cluster.public_name tls.trusted_cas
	ldap.kind ldap.servers ldap.bind_dn ldap.base ldap.filter ldap.users_interval ldap.groups rooms.for_groups
	cucm.servers cucm.user cucm.certificate sip.trunks jabber.enabled
	backup.daily backup.destination backup.folder backup.files backup.retention
	notify.mail_server notify.mail_to notify.syslog
	archive.max_age compliance.enabled compliance.retention
	files.max_size files.expiry
	rooms.create presence.auto_approve federation.policy federation.partners`)

// Common returns the names of the common settings, in the order in which a new site sets them. All others are advanced:
// lists for administrators omit them until they are changed or searched for.
func Common() []string { return slices.Clone(common) }
