package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/bootstrap"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/monitor/health"
	"muster/replication"
)

var updateReference = flag.Bool("update-reference", false, "write docs/reference from the declarations")

// TestReference checks that the reference pages match the declarations.
func TestReference(t *testing.T) {
	for name, write := range map[string]func(*testing.T, *page){
		"cli": cliPage, "settings": settingsPage, "configuration": configurationPage, "ports": portsPage,
		"alarms": alarmsPage, "metrics": metricsPage, "exit-codes": exitCodesPage,
	} {
		t.Run(name, func(t *testing.T) {
			var p page
			p.line("<!-- Generated from the declarations by `make reference`. Do not edit. -->")
			write(t, &p)
			file := "../../docs/reference/" + name + ".md"
			if *updateReference {
				if err := os.WriteFile(file, []byte(p.String()), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if have, _ := os.ReadFile(file); string(have) != p.String() {
				t.Errorf("docs/reference/%s.md is out of date: run make reference", name)
			}
		})
	}
}

// page is a Markdown document.
type page struct{ strings.Builder }

func (p *page) line(text string) { p.WriteString(text + "\n") }

func (p *page) paragraph(text string) { p.line("\n" + text) }

func (p *page) table(headings ...string) {
	p.line("")
	p.row(headings...)
	p.line(strings.Repeat("|---", len(headings)) + "|")
}

func (p *page) row(cells ...string) {
	for _, c := range cells {
		p.WriteString("| " + strings.ReplaceAll(c, "|", `\|`) + " ")
	}
	p.line("|")
}

func code(s string) string { return "`" + s + "`" }

// prose escapes a plain text for Markdown.
var prose = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "\n", " ").Replace

func cliPage(t *testing.T, p *page) {
	var c cli
	parser, err := newParser(&c, generatedCommands(), io.Discard, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	root := parser.Model.Node
	groups := slices.DeleteFunc(slices.Clone(root.Children), func(n *kong.Node) bool { return n.Hidden })
	slices.SortFunc(groups, func(a, b *kong.Node) int { return cmp.Compare(a.Name, b.Name) })
	p.line("# CLI reference")
	p.paragraph(root.Help + " Every command accepts `--help` and the flags below. See also [exit codes](exit-codes.md).")
	p.options(root)
	p.table("Command", "Purpose")
	for _, g := range groups {
		p.row(fmt.Sprintf("[`%s`](#muster-%[1]s)", g.Name), prose(g.Help))
	}
	for _, g := range groups {
		p.command(g, "muster")
	}
}

func (p *page) command(n *kong.Node, parent string) {
	if n.Hidden {
		return
	}
	name := parent + " " + n.Name
	p.paragraph(strings.Repeat("#", min(strings.Count(name, " ")+1, 4)) + " " + name)
	p.paragraph(prose(n.Help))
	if len(n.Positional) > 0 {
		usage := name
		for _, a := range n.Positional {
			usage += " " + a.Summary()
		}
		p.paragraph("    " + usage)
	}
	p.options(n)
	for _, child := range n.Children {
		p.command(child, name)
	}
}

func (p *page) options(n *kong.Node) {
	flags := slices.DeleteFunc(slices.Clone(n.Flags), func(f *kong.Flag) bool { return f.Hidden || f.Name == "help" })
	if len(flags)+len(n.Positional) == 0 {
		return
	}
	describe := func(v *kong.Value) string {
		if v.Default != "" {
			return prose(v.Help) + " Default: " + code(v.Default) + "."
		}
		return prose(v.Help)
	}
	p.table("Option", "Description")
	for _, a := range n.Positional {
		p.row(code(a.Summary()), describe(a))
	}
	for _, f := range flags {
		help := describe(f.Value)
		if f.Required {
			help += " Required."
		}
		if len(f.Envs) > 0 {
			help += " Environment: " + code(strings.Join(f.Envs, ", ")) + "."
		}
		p.row(code(f.String()), help)
	}
}

func settingsPage(_ *testing.T, p *page) {
	p.line("# Settings reference")
	p.paragraph("Settings are replicated and take effect without a restart. Change one with `muster settings set NAME VALUE` or in the console.\n" +
		"To read a value from a file, such as a CA certificate, write `muster settings set NAME --file ca.pem`. Put `--` before a value that starts with a hyphen.")
	p.paragraph("Durations take the units `ms`, `s`, `m` (minutes), `h`, `d`, `w`, `mo` and `y`, or their names: `1h30m`, `90d`, `\"7 years\"`.\n" +
		"Months and years are never shorter than in the calendar: `1mo` is 31 days, `6mo` 184, `1y` 366 and `7y` 2,557.\n" +
		"Sizes take `kB`, `MB`, `GB` and `TB` (powers of 1000) or `KiB`, `MiB`, `GiB` and `TiB` (powers of 1024). A bare number is in the setting's own unit, to which a size is rounded up.")
	p.paragraph("The items of a list are separated by commas or spaces. **Since** is the cluster version that a change requires.\n" +
		"A setting marked *per node* can be overridden with `--node`. Addresses and file paths are in [`musterd.yaml`](configuration.md).")
	p.paragraph("A typical site needs only the settings marked *common*.")
	all := config.All()
	section := ""
	for _, d := range all {
		if prefix, _, _ := strings.Cut(d.Name, "."); prefix != section {
			section = prefix
			p.paragraph("## " + section)
			p.table("Setting", "Default", "Values", "Since", "Description")
		}
		name, def := code(d.Name), "empty"
		if d.Common {
			name += " (common)"
		}
		if d.Scope == config.Node {
			name += " (per node)"
		}
		if d.Default != "" {
			def = code(shortDuration(d.Default))
		}

		p.row(name, def, settingValues(d), fmt.Sprint(d.Since), prose(d.Doc))
	}
}

var zeroUnits = regexp.MustCompile(`^(\d+h)0m0s$|^([\dh]+m)0s$`)

// shortDuration turns 1h0m0s into 1h and leaves other values alone.
func shortDuration(s string) string { return zeroUnits.ReplaceAllString(s, "$1$2") }

func settingValues(d config.Declaration) string {
	switch {
	case d.Values != nil:
		return code(strings.Join(d.Values, "`, `"))
	case d.Type == "bool":
		return "`true`, `false`"
	case d.Min != "":
		return shortDuration(d.Min) + " to " + shortDuration(d.Max)
	}
	return "text"
}

func configurationPage(_ *testing.T, p *page) {
	p.line("# Configuration file (`musterd.yaml`)")
	p.paragraph("Each node reads this file at startup: `musterd --config FILE`, or the environment variable `MUSTER_CONFIG`. The packages use `/etc/muster/musterd.yaml`.\n" +
		"It holds only what is local to the node; everything else is a replicated [setting](settings.md). A change requires a restart, but the certificate files are reloaded without one.")
	p.paragraph("Relative paths are resolved against the file's directory. Unknown and duplicate keys are errors. `muster cluster example` prints this template, which has every key.\n" +
		"Listeners show their defaults ([ports](ports.md)); names and certificate paths are examples.")
	p.paragraph("```yaml\n" + bootstrap.Example() + "```")
}

var listenerLine = regexp.MustCompile(`^  (\w*listen): (\S+) +# (.*?)(?:; "off" for none)?$`)

func portsPage(t *testing.T, p *page) {
	p.line("# Ports")
	p.paragraph("## Inbound")
	p.paragraph("Open these ports in your firewalls. Listeners are configured in [`musterd.yaml`](configuration.md) and use TCP unless noted. All except `cluster.listen` can be set to `off`.")
	p.table("Key", "Default", "Purpose")
	section := ""
	for line := range strings.SplitSeq(bootstrap.Example(), "\n") {
		key, _, _ := strings.Cut(line, ":")
		if m := listenerLine.FindStringSubmatch(line); m != nil {
			p.row(code(section+"."+m[1]), code(m[2]), prose(m[3]))
		} else if strings.HasSuffix(key, "listen") {
			t.Errorf("a listener without a description: %s", line)
		} else if !strings.HasPrefix(line, " ") {
			section = key
		}
	}
	p.paragraph("The built-in [STUN and TURN server](../operator/calls.md#stun-and-turn) listens while `turn.enabled` is set. Clients and the other nodes must reach these ports. " +
		"The relay ports also send UDP to any port of a call's other party.")
	p.table("Setting", "Default", "Purpose")
	p.row(code("turn.port"), code("3478"), "STUN and TURN over UDP and TCP")
	p.row(code("turn.tls_port"), "off", "TURN over TLS, usually 5349 or 443")
	p.row(code("turn.relay_ports"), code("61000-65535"), "relayed media over UDP")
	p.paragraph("The [softphone](../operator/softphone.md) opens the UDP ports of `softphone.media_ports` (`16384-32767`) during calls. Clients, the PBX and its phones must reach them.")
	p.paragraph("While [ACME](../operator/acme.md) is on, each node answers HTTP-01 challenges on `acme.listen` (`:80`). The CA must reach it.")
	p.paragraph("## Outbound")
	p.paragraph("Every node connects to the cluster port of every other node. Any node may open the following connections once they are configured.")
	p.table("Destination", "Usual port", "Setting")
	for _, r := range [][3]string{
		{"LDAP", "636, or 389 with StartTLS", "ldap.servers"},
		{"CUCM (AXL)", "8443", "cucm.servers"},
		{"Presence gateways (SIP)", "5060, or 5061 with TLS", "sip.gateways"},
		{"OpenID Connect provider; SAML metadata URL", "443", "sso.oidc_issuer"},
		{"Exchange or Microsoft 365", "443", "calendar.servers"},
		{"Federated SIP servers", "as in the static route or DNS SRV, usually 5061", "sipfederation.domains"},
		{"Remote XMPP servers and push services", "5269, or as in DNS SRV", "federation.policy"},
		{"Nodes of peer clusters", "7400 (their cluster port)", "peering.address"},
		{"Softphone trunks (SIP)", "5060, or 5061 with TLS", "softphone.trunks"},
		{"Call control trunks (SIP)", "5060, or 5061 with TLS", "callcontrol.trunks"},
		{"PostgreSQL", "5432", "postgresql.servers"},
		{"Journaling (SMTP)", "as in the URL", "journal.server"},
		{"SIEM (syslog over TLS)", "6514", "siem.server"},
		{"ACME server", "443", "acme.directory"},
		{"Alarm webhook", "443", "notify.webhook"},
		{"SMTP", "as in the URL", "notify.mail_server"},
		{"Syslog", "6514 (TLS), 601 (TCP) or 514 (UDP)", "notify.syslog"},
		{"SNMP traps", "162 (UDP)", "notify.snmp"},
		{"Presence Web Service callbacks", "as in the URL", "pws.callback_networks"},
	} {
		if fault.Is(config.ValidateSetting(r[2], ""), fault.NotFound) {
			t.Errorf("there is no setting %s", r[2])
		}
		p.row(r[0], r[1], code(r[2]))
	}
	p.paragraph("External [file storage](../operator/files.md) and [backup destinations](../operator/backup.md) use the port in their URL.")
}

func alarmsPage(t *testing.T, p *page) {
	p.line("# Alarm reference")
	p.paragraph("`muster alarm list` and the console show the active alarms of all nodes. An alarm with the scope `node` is about the node that raises it, and ends in `@NODE` on the other nodes.\n" +
		"To receive them by webhook, email, syslog or SNMP, see [alarm notifications](../operator/alarms.md).")
	p.table("Alarm", "Severity", "Scope", "Cause and effect", "Remedy")
	guide := guideLinks(t)
	for _, c := range declaredAlarms() {
		severity, remedy := string(c.Severity), c.Remedy
		if c.Escalates {
			severity += " or critical"
		}
		_, placeholder, _ := strings.Cut(c.Name, "/")
		if command := remedyCommand(c.Of(placeholder).ActionOn("NODE"), "NODE"); command != "" {
			remedy += " Command: " + code(command) + "."
		}
		if links := guide[c.Kind()]; len(links) > 0 {
			remedy += " See " + strings.Join(links, "; ") + "."
		}
		p.row(code(c.Name), severity, string(c.Scope), strings.ReplaceAll(c.Effect, "%%", "%"), remedy)
	}
}

func declaredAlarms() []health.Condition {
	return slices.DeleteFunc(health.Conditions(), func(c health.Condition) bool { return !c.IsAlarm() })
}

func metricsPage(t *testing.T, p *page) {
	p.line("# Metrics reference")
	p.paragraph("Each node serves these at `/metrics` on its HTTPS port in Prometheus format, along with the standard Go runtime metrics. Other hosts need a [token](../operator/health.md#endpoints).\n" +
		"Counters restart at 0 with the process. An integration reports its metrics only while it is configured, and some only on the node that runs it.")
	p.table("Metric", "Type", "Labels", "Description")
	all := sourceMetrics(t)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := all[name]
		p.row(code(name), m.kind, strings.Join(m.labels, ", "), prose(m.help))
	}
}

var exitMeanings = map[fault.Code]string{
	fault.Internal:      "Internal error. See the node's log.",
	fault.BadRequest:    "Invalid command line or malformed request.",
	fault.Unauthorized:  "Authentication failed.",
	fault.Forbidden:     "Permission denied.",
	fault.NotFound:      "The object does not exist.",
	fault.Conflict:      "The object already exists or was changed concurrently.",
	fault.NotAllowed:    "The operation does not apply to this object.",
	fault.NotAcceptable: "A value is out of range or violates a policy.",
	fault.TooLarge:      "A size or count limit was exceeded.",
	fault.Unavailable:   "The node or an external service is unavailable.",
	fault.NoQuorum:      "The cluster has no quorum.",
	fault.Timeout:       "Timeout. The change may or may not have been applied.",
	fault.Overloaded:    "A queue or rate limit is full.",
	fault.NotSupported:  "Not supported by this release or cluster version.",
	fault.Gone:          "The object has moved or ended.",
	fault.Stale:         "The request was based on outdated state.",
}

func exitCodesPage(t *testing.T, p *page) {
	p.line("# Exit codes")
	p.paragraph("## muster")
	p.paragraph("The error code is also reported by the REST API. A retryable command may succeed later without changes.")
	p.table("Exit code", "Error code", "Retryable", "Meaning")
	p.row("0", "", "", "Success.")
	for _, c := range fault.Codes() {
		if exitMeanings[c] == "" {
			t.Errorf("exitMeanings lacks %s", c)
		}
		p.row(fmt.Sprint(exitStatuses[c]), code(c.String()), map[bool]string{true: "yes"}[c.Retryable()], exitMeanings[c])
	}
	p.row(fmt.Sprint(differStatus), "", "", "A comparison found differences, or a node did not respond to it.")
	p.row(fmt.Sprint(partStatus), "", "", "Partial result: an import rejected some rows, an export may be out of date, or a fallback is still running.")
	p.row(fmt.Sprint(failedStatus), "", "", "A test, such as `muster test ldap`, failed, or `muster status --check` found the node not ready.")
	p.paragraph("## muster check")
	p.paragraph("`muster check` follows the Nagios plugin convention instead.")
	p.table("Exit code", "Status", "Meaning")
	for _, row := range [][2]string{{"ok", "All checks passed, and no alarm is active."}, {"warning", "A check or an alarm has a warning."},
		{"critical", "A check failed, a node is not responding, or a critical alarm is active."},
		{"unknown", "Nothing is critical, but a check timed out, a node did not report, or the command itself failed."}} {
		p.row(fmt.Sprint(checkStatuses[health.Status(row[0])]), code(row[0]), row[1])
	}
	p.paragraph("## musterd")
	p.table("Exit code", "Meaning")
	p.row("0", "Graceful shutdown.")
	p.row("1", "Startup or shutdown failed, for example because of an invalid configuration file.")
	p.row(fmt.Sprint(replication.ExitStatus), "The node's data is damaged or its disk has failed. A restart does not help, and the systemd unit does not attempt one.")
	p.row(fmt.Sprint(replication.RestartStatus), "A disk write has not ended for 15 minutes, or the node must start again. The systemd unit restarts it.")
}

func TestSizeSettingsDeclareTheirUnit(t *testing.T) {
	for _, d := range config.All() {
		var want config.SizeUnit
		switch {
		case d.Type != "int":
		case strings.Contains(d.Doc, "in MiB"):
			want = config.MiB
		case strings.Contains(d.Doc, " bytes"):
			want = config.Bytes
		}
		if d.Unit != want {
			t.Errorf("%s has the unit %q, but its description says %q", d.Name, d.Unit, want)
		}
	}
}
