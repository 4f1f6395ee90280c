package adminapi

import (
	"context"

	"muster/internal/operation"
)

// Secret describes the operations that manage a stored password or key.
type Secret struct {
	Name   string // in the cluster's secret table
	set    string // the operation that stores it
	field  string // that operation's field for the value
	of     string // that operation's field "of", if it has one
	remove string // the operation that deletes it, if there is one
	About  string // completes "Set the"
}

// Secrets are those that console forms, muster secret and muster config can set. The keys appear in configuration files and never change.
var Secrets = map[string]Secret{
	"ldap":         {"ldap.bind", "directory.password", "password", "", "", "bind password of the LDAP search account"},
	"cucm":         {"callmanager.password", "sync.password", "password", "", "", "password of the CUCM application user for AXL"},
	"calendar":     {"calendar.password", "calendar.password", "password", "", "", "password or client secret of the account that reads calendars"},
	"proxy":        {"outbound.proxy", "integration.proxy-password", "password", "", "", "password for the outbound HTTP proxy"},
	"postgresql":   {"postgresql.password", "postgresql.password", "password", "", "", "password of the PostgreSQL role"},
	"journal":      {"journal.password", "journal.password", "password", "", "", "SMTP password for compliance journaling"},
	"acme":         {"acme.eab", "acme.secret", "secret", "", "", "HMAC key for ACME external account binding (EAB)"},
	"turn":         {"calls.turn", "calls.secret", "secret", "", "", "secret shared with external TURN servers (static-auth-secret in coturn)"},
	"meeting":      {"calls.meeting", "calls.meeting-secret", "secret", "", "", "secret that signs meeting tokens (app_secret in Jitsi, k of the HS256 key in Galène)"},
	"bucket":       {"files.bucket", "file.secret", "secret", "bucket", "file.forget", "S3 secret access key for uploaded files"},
	"copies":       {"files.copies", "file.secret", "secret", "copies", "file.forget", "SFTP password for copies of uploaded files"},
	"backup":       {"backup.destination", "backup.secret", "secret", "", "backup.forget-secret", "S3 secret access key or SFTP password of the backup destination"},
	"webhook":      {"notify.webhook", "alarm.secret", "secret", "webhook", "alarm.forget", "token of the alarm webhook"},
	"mail":         {"notify.mail", "alarm.secret", "secret", "mail", "alarm.forget", "SMTP password for alarm emails"},
	"snmp":         {"notify.snmp", "alarm.secret", "secret", "snmp", "alarm.forget", "SNMPv2c community or SNMPv3 authentication password"},
	"snmp_privacy": {"notify.snmp-privacy", "alarm.secret", "secret", "snmp-privacy", "alarm.forget", "SNMPv3 privacy password"},

	"backup_passphrase": {"backup.passphrase", "backup.passphrase", "passphrase", "", "backup.forget", "passphrase that encrypts stored backups"},
}

// Operations returns the operations that store and delete the secret, and their field "of". The last two may be empty.
func (s Secret) Operations() (set, remove, of string) { return s.set, s.remove, s.of }

// Store stores the secret as the context's caller.
func (s Secret) Store(ctx context.Context, x *operation.Executor, value string) error {
	return s.call(ctx, x, s.set, map[string]string{s.field: value})
}

// Deletable reports whether Delete is supported.
func (s Secret) Deletable() bool { return s.remove != "" }

// Delete deletes the secret as the context's caller.
func (s Secret) Delete(ctx context.Context, x *operation.Executor) error {
	return s.call(ctx, x, s.remove, map[string]string{})
}

func (s Secret) call(ctx context.Context, x *operation.Executor, name string, input map[string]string) error {
	if s.of != "" {
		input["of"] = s.of
	}
	return x.Call(ctx, name, input, nil)
}
