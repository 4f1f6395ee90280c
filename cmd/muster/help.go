package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

const screenWidth = 80

// commonTasks are the lines of muster --help.
var commonTasks = [][2]string{
	{"setup", "Set up this node: create or join a cluster"},
	{"checklist", "Show what the installation still lacks"},
	{"node token|list|drain", "Add a node, list the nodes, or prepare a restart"},
	{"certs request|install", "Request or install the TLS certificate"},
	{"settings list|set", "Show or change settings, without a restart"},
	{"secret set NAME", "Store a password or key: ldap, cucm, mail, ..."},
	{"test SYSTEM", "Test a connection: ldap, cucm, backup, alarm, ..."},
	{"cisco import", "Import rooms and history from Cisco IM and Presence"},
	{"status [SYSTEM]", "Show the state of the cluster, or of ldap, cucm, ..."},
	{"check", "Find faults and active alarms, with their remedies"},
	{"user create|show|passwd", "Add a user, diagnose a login, or reset a password"},
	{"room list|create", "List or create group chat (MUC) rooms"},
	{"backup write|list|check", "Write, list or verify backups"},
	{"restore FILE", "Restore a backup as a new cluster"},
	{"upgrade status", "Show the next step of a rolling upgrade"},
	{"diagnose", "Collect logs and state for support"},
}

// topic is a section of muster help all.
type topic struct{ title, commands string }

// topics groups the top-level commands. One that is missing here is listed under the last topic.
var topics = []topic{
	{"Install", "setup checklist size demo certs acme domain settings secret config cisco"},
	{"Cluster", "cluster node publisher group assign ha upgrade services override time"},
	{"Monitor", "status test check alarm integration job log replication report diagnose utils"},
	{"Back up", "backup restore"},
	{"Users", "user usergroup roster sessions login scheme"},
	{"Access", "role token totp sso ldap audit siem"},
	{"Messaging", "message announcement room bot webhook file pubsub"},
	{"Presence", "presence calendar endpoint pws application"},
	{"Telephony", "cucm jabber profile phone callcontrol softphone"},
	{"Federation", "federation sipfederation component peer move"},
	{"Compliance", "compliance retention wall journal postgresql"},
	{"Other", ""},
}

type helpCmd struct {
	Command []string `arg:"" optional:"" help:"Command to explain, such as user create, or all to list every command."`
}

// show prints the help and returns the exit status.
func (c *helpCmd) show(a *app, root *kong.Node) int {
	if !slices.Equal(c.Command, []string{"all"}) {
		return run(a.ctx, append([]string{"--help"}, c.Command...), a.in, a.out, a.errs)
	}
	byTopic := make([][]*kong.Node, len(topics))
	for _, child := range root.Children {
		i := slices.IndexFunc(topics, func(t topic) bool { return t.commands == "" || slices.Contains(strings.Fields(t.commands), child.Name) })
		if !child.Hidden {
			byTopic[i] = append(byTopic[i], child)
		}
	}
	for i, t := range topics {
		fmt.Fprintln(a.out, t.title+":")
		for _, command := range byTopic[i] {
			printWrapped(a.out, fmt.Sprintf("  %-14s", command.Name), command.Help)
		}
		fmt.Fprintln(a.out)
	}
	fmt.Fprintln(a.out, `Run "muster help COMMAND" for its subcommands and flags.`)
	return 0
}

// printHelp prints the common tasks for the program, and kong's help for a command.
func printHelp(options kong.HelpOptions, cmd *kong.Context) error {
	if hideAliases(cmd.Model.Node); cmd.Selected() != nil {
		return kong.DefaultHelpPrinter(options, cmd)
	}
	fmt.Fprint(cmd.Stdout, "Usage: muster [--data DIR | --config FILE] <command> [flags]\n\nAdminister a Muster cluster from any of its nodes. Common tasks:\n")
	for _, t := range commonTasks {
		fmt.Fprintf(cmd.Stdout, "  %-24s %s\n", t[0], t[1])
	}
	_, err := fmt.Fprint(cmd.Stdout, "\n\"muster help COMMAND\" explains a command, and \"muster help all\" lists them all.\nNew here? Read /usr/share/doc/muster/operator/first-steps.md.\n")
	return err
}

// printWrapped continues a line with a text, and indents the text's further lines.
func printWrapped(w io.Writer, line, text string) {
	indent := strings.Repeat(" ", len(line))
	for word := range strings.FieldsSeq(text) {
		if len(line)+1+len(word) > screenWidth {
			fmt.Fprintln(w, line)
			line = indent
		}
		line += " " + word
	}
	fmt.Fprintln(w, line)
}
