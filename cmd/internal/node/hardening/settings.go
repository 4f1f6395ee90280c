package hardening

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"muster/auth"
	"muster/fsm"
	"muster/fsm/config"
	"muster/monitor/health"
)

const minPasswordLength = 12 // characters, as in PCI DSS 4.0

var (
	ruleStorage = health.Declare(health.Condition{Name: "hardening-storage", Group: groupDisk, Severity: health.Unknown, Page: "settings?search=hardening",
		Title: "The encryption of external storage cannot be tested (%s)", Effect: "Muster stores messages or files there as plain text.",
		Remedy: "Encrypt that storage, then run muster settings set hardening.attest_storage STATEMENT."})
	ruleOutbound = health.Declare(health.Condition{Name: "hardening-outbound", Group: groupTLS, Severity: health.Critical, Page: "settings",
		Passed: "No setting selects an unencrypted connection to another host", Title: "Settings select unencrypted connections to other hosts",
		Effect: "Their traffic can be read and altered.", Remedy: "Choose the encrypted form in each of these settings."})
	ruleDialback = health.Declare(health.Condition{Name: "hardening-dialback", Group: groupTLS, Severity: health.Critical, Page: "settings?search=federation.trust",
		Passed: "Federated servers require a trusted certificate", Title: "Federated servers can authenticate with dialback",
		Effect: "Whoever can forge DNS responses can pose as a remote domain.", Remedy: "Set federation.trust to certificate."})
	ruleNoCRL = health.Declare(health.Condition{Name: "hardening-no-crl", Group: groupTLS, Severity: health.Skipped,
		Title: "Certificate revocation is not checked, because tls.crls is empty"})
	rulePasswords = health.Declare(health.Condition{Name: "hardening-passwords", Group: groupAccounts, Severity: health.Critical, Page: "settings?search=account.min_password_length",
		Passed: "New passwords require at least %d characters", Title: "New passwords can have fewer than %d characters",
		Effect: "Short passwords can be guessed.", Remedy: "Set account.min_password_length to %d or more."})
	ruleSessions = health.Declare(health.Condition{Name: "hardening-sessions", Group: groupAccounts, Severity: health.Critical, Page: "settings?search=account.end_sessions_on_password",
		Passed: "A password change ends the user's sessions", Title: "Sessions survive a password change",
		Effect: "A lost device stays logged in.", Remedy: "Set account.end_sessions_on_password to true."})
	ruleRegistration = health.Declare(health.Condition{Name: "hardening-registration", Group: groupAccounts, Severity: health.Critical, Page: "settings?search=register.enabled",
		Passed: "In-band registration is off", Title: "In-band registration is on",
		Effect: "Anyone who reaches the client port can create an account.", Remedy: "Set register.enabled to false."})
	ruleTOTP = health.Declare(health.Condition{Name: "hardening-totp", Group: groupAccounts, Severity: health.Warning, Page: "settings?search=console.require_totp",
		Passed: "Every role requires a second factor", Title: "Not every role requires a second factor",
		Effect: "A stolen password can open the web console.", Remedy: "Set console.require_totp to all."})
	ruleSIEM = health.Declare(health.Condition{Name: "hardening-siem", Group: groupAudit, Severity: health.Critical, Page: "integrations/siem",
		Passed: "The audit export to a SIEM is on", Title: "The audit export to a SIEM is off",
		Effect: "Audit entries exist only in the cluster, which deletes the oldest.", Remedy: "Set siem.server, then run muster test siem."})
)

// Settings by name, since their declarations belong to features and edges.
var (
	storageSettings = []string{"postgresql.servers", "files.bucket", "files.copies"}
	urlSettings     = []string{"backup.destination", "calendar.servers", "calendar.url", "files.bucket", "files.check",
		"notify.mail_server", "notify.syslog", "notify.webhook", "sipfederation.routes"}
	trunkSettings = []string{"sip.gateways", "callcontrol.trunks", "softphone.trunks"}
)

// values reads cluster-wide settings.
type values struct{ state fsm.Reader }

// get panics for an undeclared setting, whose empty value could pass an item.
func (v values) get(name string) string {
	value, _, declared := config.Effective(v.state, name, 0)
	if !declared {
		panic("hardening: the setting " + name + " is not declared")
	}
	return value
}

func settingResults(state fsm.Reader) []health.Result {
	v := values{state}
	length, _ := strconv.Atoi(v.get("account.min_password_length")) // 0 fails
	plain := v.unencrypted()
	results := []health.Result{
		ruleOutbound.Result(len(plain) == 0).Because(strings.Join(plain, ", ")),
		ruleDialback.Result(v.get("federation.trust") == "certificate"),
		passwordResult(length),
		ruleSessions.Result(v.get("account.end_sessions_on_password") == "true"),
		ruleRegistration.Result(v.get("register.enabled") == "false"),
		ruleTOTP.Result(v.get("console.require_totp") == "all"),
		ruleSIEM.Result(v.get("siem.server") != ""),
	}
	if strings.TrimSpace(v.get("tls.crls")) == "" {
		results = append(results, ruleNoCRL.Result(false).AsNotice())
	}
	if stores := slices.DeleteFunc(slices.Clone(storageSettings), func(name string) bool { return v.get(name) == "" }); len(stores) > 0 {
		results = append(results, attest(ruleStorage.Result(false, health.List(stores)), state, attestStorage, 0))
	}
	return results
}

// passwordResult is critical only below the default. A higher minimum is the site's policy.
func passwordResult(length int) health.Result {
	r := rulePasswords.Result(length >= minPasswordLength, minPasswordLength)
	if r.Status == health.Critical && length >= auth.DefaultPolicy.MinLength {
		r.Status = health.Warning
	}
	return r
}

// unencrypted names the settings that select a connection without encryption. Their values may contain secrets.
func (v values) unencrypted() (names []string) {
	add := func(name string, plain bool) {
		if plain {
			names = append(names, name)
		}
	}
	for _, name := range urlSettings {
		add(name, slices.ContainsFunc(strings.Fields(strings.ReplaceAll(v.get(name), ",", " ")), isPlainURL))
	}
	for _, name := range trunkSettings {
		add(name, strings.Contains(strings.ToLower(v.get(name)), "/udp"))
	}
	add("sip.gateway_tls", v.get("sip.gateway_tls") != "true" && slices.ContainsFunc(trunkSettings, func(name string) bool { return v.get(name) != "" }))
	add("postgresql.tls", v.get("postgresql.servers") != "" && v.get("postgresql.tls") == "disable")
	if v.get("notify.snmp") != "" {
		add("notify.snmp_version", v.get("notify.snmp_version") != "3")
		add("notify.snmp_privacy", v.get("notify.snmp_privacy") == "none")
	}
	return names
}

// isPlainURL reports whether a URL, or a route DOMAIN=URL, reaches another host without TLS.
func isPlainURL(text string) bool {
	scheme, rest, isURL := strings.Cut(strings.ToLower(text), "://")
	if scheme = scheme[strings.LastIndex(scheme, "=")+1:]; !isURL || !slices.Contains([]string{"http", "tcp", "udp", "smtp+plain"}, scheme) {
		return false
	}
	u, err := url.Parse("//" + rest)
	return err != nil || !isLoopback(u.Hostname())
}
