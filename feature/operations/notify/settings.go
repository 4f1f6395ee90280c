package notify

import (
	"errors"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/format/email"
	"muster/monitor/health"
)

// The settings of notifications. Their checks are simple and our own: every node applies them to the same entry.
var (
	setSeverity = config.Enum("notify.severity", string(health.Warning), []string{string(health.Warning), string(health.Critical)}, config.Cluster,
		"Minimum severity of alarms sent by webhook, email, syslog and SNMP.")
	setAfter = config.Duration("notify.after", 15*time.Second, 0, time.Hour, config.Cluster,
		"Time an alarm must stay raised, or cleared, before a notification is sent. Suppresses flapping. 0: notify immediately.")
	setMaintenance = config.Duration("notify.maintenance_time", 10*time.Minute, 0, 24*time.Hour, config.Cluster,
		"Time that a drain, a graceful stop, or the pause between two nodes of an upgrade may take before its alarms are sent. Failures are still sent after notify.after. 0: no extra time.")
	setAuthorities = config.Certificates("notify.authorities",
		"CA certificates (PEM) for verifying alarm destinations. Empty: use tls.trusted_cas and the system's CAs.")

	setWebhook = config.String("notify.webhook", "", checkWebhook, config.Cluster,
		"Webhook URL to which alarms are posted as JSON. The secret from muster secret set webhook replaces {secret} in the URL, or else is sent as a bearer token. Empty: off.")

	setMailServer = config.String("notify.mail_server", "", checkMailServer, config.Cluster,
		"SMTP server for alarm email: smtp://mail.example.com:587 (STARTTLS required), smtps://mail.example.com, or smtp+plain://relay.example.com (unencrypted). Empty: off.")
	setMailTo = config.String("notify.mail_to", "", checkAddresses, config.Cluster,
		"Email addresses that receive alarms through notify.mail_server. Empty: no email is sent.").List(config.Commas)
	setMailFrom = config.String("notify.mail_from", "", checkSender, config.Cluster,
		"Sender address of alarm email. Empty: the first address in notify.mail_to.")
	setMailUser = config.String("notify.mail_user", "", checkWord, config.Cluster,
		"SMTP user name for notify.mail_server. Set its password with muster secret set mail. Empty: no authentication.")
	setMailTokenURL = config.String("notify.mail_token_url", "", email.CheckTokenURL, config.Cluster,
		"OAuth token endpoint for logging in to notify.mail_server with XOAUTH2. The secret from muster secret set mail is then the client secret. Empty: log in with a password.")
	setMailClientID = config.String("notify.mail_client_id", "", checkWord, config.Cluster,
		"OAuth client ID (application ID) for notify.mail_token_url.")

	setSyslog = config.String("notify.syslog", "", checkSyslog, config.Cluster,
		"Syslog server for alarms (RFC 5424): tls://HOST, tcp://HOST or udp://HOST, with default ports 6514, 601 and 514. Empty: off.")

	setSNMP = config.String("notify.snmp", "", checkSNMP, config.Cluster,
		"SNMP manager that receives alarms as traps: HOST or HOST:PORT (default port 162). Empty: off.")
	setSNMPVersion = config.Enum("notify.snmp_version", "3", []string{"2c", "3"}, config.Cluster,
		"SNMP version for traps. muster secret set snmp sets the community (2c) or the password of notify.snmp_user (3).")
	setSNMPUser = config.String("notify.snmp_user", "muster", checkWord, config.Cluster,
		"SNMPv3 user name for traps.")
	setSNMPAuth = config.Enum("notify.snmp_auth", "sha-256", []string{"none", "sha", "sha-256", "sha-512"}, config.Cluster,
		"SNMPv3 authentication protocol for traps.")
	setSNMPPrivacy = config.Enum("notify.snmp_privacy", "aes", []string{"none", "aes", "aes-256"}, config.Cluster,
		"SNMPv3 privacy (encryption) protocol for traps. Set its password with muster secret set snmp-privacy; the default is the authentication password.")
)

const maxReceivers = 20 // of mails

func checkWord(text string) error {
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return errors.New("must be one line")
	}
	return nil
}

func checkWebhook(text string) error {
	if text == "" {
		return nil
	}
	rest, ok := strings.CutPrefix(text, "https://")
	if !ok {
		rest, ok = strings.CutPrefix(text, "http://")
	}
	host, _, _ := strings.Cut(rest, "/")
	switch {
	case strings.Contains(host, "@"):
		return errors.New("must have no name and password: muster alarm secret webhook sets what is secret")
	case !ok || host == "" || strings.ContainsAny(host, "?#{}") || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f }):
		return errors.New("must be an address such as https://hooks.example.com/muster")
	}
	return nil
}

func checkAddresses(text string) error {
	all := split(text)
	for _, a := range all {
		user, domain, ok := strings.Cut(a, "@")
		if !ok || user == "" || domain == "" || strings.ContainsAny(a, "<>\"'()\\") || strings.Contains(domain, "@") || checkWord(a) != nil {
			return errors.New("must be addresses such as admins@example.com, separated by commas")
		}
	}
	if len(all) > maxReceivers {
		return errors.New("more than 20 addresses: use a mailing list")
	}
	return nil
}

func checkSender(text string) error {
	if len(split(text)) > 1 {
		return errors.New("must be one address")
	}
	return checkAddresses(text)
}

// split returns the parts of a list.
func split(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ';' || r == ' ' || r == '\n' || r == '\r' || r == '\t' })
}

// server is where something is sent.
type server struct{ scheme, host, port string }

// parseServer takes SCHEME://HOST[:PORT] apart; ports has the schemes with their usual ports.
func parseServer(text string, ports map[string]string) (server, bool) {
	scheme, rest, ok := strings.Cut(text, "://")
	port, known := ports[scheme]
	if !ok || !known {
		return server{}, false
	}
	rest = strings.TrimSuffix(rest, "/")
	host, given, has := rest, "", false
	if inner, six := strings.CutPrefix(rest, "["); six {
		host, given, six = strings.Cut(inner, "]")
		if given != "" {
			given, has = strings.CutPrefix(given, ":")
			six = six && has
		}
		if !six || !strings.Contains(host, ":") {
			return server{}, false
		}
	} else {
		host, given, has = strings.Cut(rest, ":")
	}
	if has {
		port = given
	}
	if host == "" || strings.ContainsAny(host, "/?#@[]") || strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r == 0x7f }) ||
		port == "" || len(port) > 5 || strings.Trim(port, "0123456789") != "" || len(port) == 5 && port > "65535" || strings.Trim(port, "0") == "" {
		return server{}, false
	}
	return server{scheme, host, port}, true
}

var (
	mailPorts   = map[string]string{"smtp": "587", "smtps": "465", "smtp+plain": "25"}
	syslogPorts = map[string]string{"tls": "6514", "tcp": "601", "udp": "514"}
	snmpPorts   = map[string]string{"udp": "162"}
)

func checkMailServer(text string) error {
	if _, ok := parseServer(text, mailPorts); !ok && text != "" {
		return errors.New("must be smtp://, smtps:// or smtp+plain://, a host and perhaps a port: smtp://mail.example.com:587")
	}
	return nil
}

func checkSyslog(text string) error {
	if _, ok := parseServer(text, syslogPorts); !ok && text != "" {
		return errors.New("must be tls://, tcp:// or udp://, a host and perhaps a port: tls://logs.example.com:6514")
	}
	return nil
}

func checkSNMP(text string) error {
	if _, ok := parseServer("udp://"+text, snmpPorts); !ok && text != "" {
		return errors.New("must be a host and perhaps a port: snmp.example.com:162")
	}
	return nil
}
