package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

const screenWidth = 80

// task is a line of muster --help.
type task struct{ title, commands string }

// tasks groups the top-level commands. One that is missing here is listed under the last task.
var tasks = []task{
	{"Install", "setup size demo certs domain settings config cisco"},
	{"Cluster", "cluster node publisher group assign ha upgrade services override"},
	{"Monitor", "status check alarm job log replication report diagnose utils"},
	{"Back up", "backup restore"},
	{"Users", "user usergroup roster sessions login scheme"},
	{"Access", "role token totp sso ldap audit"},
	{"Messaging", "message room bot webhook file pubsub push calls turn"},
	{"Presence", "presence calendar endpoint pws application"},
	{"Telephony", "cucm jabber profile phone sip callcontrol"},
	{"Federation", "federation sipfederation component peer move"},
	{"Compliance", "compliance retention wall policy journal postgresql"},
	{"Other", ""},
}

// printHelp prints an overview for the program, and kong's help for a command.
func printHelp(options kong.HelpOptions, cmd *kong.Context) error {
	root := cmd.Model.Node
	if hideAliases(root); cmd.Selected() != nil {
		return kong.DefaultHelpPrinter(options, cmd)
	}
	fmt.Fprint(cmd.Stdout, "Usage: muster [--data DIR | --config FILE] <command> [flags]\n\nAdminister a Muster cluster through the local node's data directory.\n\n")
	byTask := make([][]string, len(tasks))
	for _, child := range root.Children {
		i := slices.IndexFunc(tasks, func(t task) bool { return t.commands == "" || slices.Contains(strings.Fields(t.commands), child.Name) })
		if !child.Hidden {
			byTask[i] = append(byTask[i], child.Name)
		}
	}
	for i, t := range tasks {
		printTask(cmd.Stdout, t.title, byTask[i])
	}
	_, err := fmt.Fprint(cmd.Stdout, "\nRun \"muster <command> --help\" for its subcommands and flags.\n")
	return err
}

func printTask(w io.Writer, title string, commands []string) {
	line := fmt.Sprintf("  %-11s", title)
	indent := strings.Repeat(" ", len(line))
	for _, word := range strings.Fields(strings.Join(commands, ", ")) {
		if len(line)+1+len(word) > screenWidth {
			fmt.Fprintln(w, line)
			line = indent
		}
		line += " " + word
	}
	fmt.Fprintln(w, line)
}
