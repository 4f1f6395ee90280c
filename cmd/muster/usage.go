package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"muster/internal/format/typo"
)

// misused says what is wrong with a command line, and what the right one looks like.
func misused(parser *kong.Kong, err error, args []string, errs io.Writer) {
	hideAliases(parser.Model.Node)
	var parse *kong.ParseError
	if !errors.As(err, &parse) || parse.Context == nil {
		fmt.Fprintf(errs, "muster: %v; see muster --help\n", err)
		return
	}
	cmd := parse.Context
	node := cmd.Selected()
	if node == nil {
		node = parser.Model.Node
	}
	if len(node.Children) > 0 && strings.HasPrefix(err.Error(), "expected ") { // it ended where a command is missing
		fmt.Fprintf(errs, "%s: specify a command:\n\n", node.FullPath())
		cmd.Stdout = errs
		if cmd.PrintUsage(false) == nil {
			return
		}
	}
	text := strings.Replace(err.Error(), `expected string value but got "EOL" (<EOL>)`, "a value is missing", 1)
	if unknown, ok := strings.CutPrefix(text, "unexpected argument "); ok {
		text = unknown + " is one argument too many"
		if len(node.Children) > 0 {
			text = "there is no command " + unknown + elsewhere(parser.Model.Node, unknown)
		}
	}
	if missing := missingArguments(cmd, node); missing != "" && strings.Contains(text, "<") {
		text = missing
	} else if meant := meantCommand(node, args); meant != "" {
		text, node = meant, node.Parent
	}
	fmt.Fprintf(errs, "muster: %s\nusage: %s; see %s --help\n", text, "muster "+strings.TrimSpace(node.Summary()), node.FullPath())
}

// elsewhere names the commands whose last word this is: people write "muster passwd bob".
func elsewhere(all *kong.Node, word string) string {
	var found []string
	for _, leaf := range all.Leaves(true) {
		if leaf.Name == word && leaf.Parent != all {
			found = append(found, leaf.FullPath())
		}
	}
	if len(found) == 0 {
		return ""
	}
	return ", did you mean " + strings.Join(found, ", ") + "?"
}

// missingArguments lists the arguments that a command wants and did not get, each with its meaning.
func missingArguments(cmd *kong.Context, node *kong.Node) string {
	var missing []string
	for _, arg := range node.Positional {
		has := slices.ContainsFunc(cmd.Path, func(p *kong.Path) bool { return p.Positional == arg })
		if arg.Required && !has {
			missing = append(missing, arg.Summary()+" is missing: "+arg.Help)
		}
	}
	return strings.Join(missing, "\n  ")
}

// meantCommand finds a mistyped command that was taken for an argument, since the
// command above it has one that may be left out: "muster backup verfy FILE".
func meantCommand(node *kong.Node, args []string) string {
	if node.Parent == nil || node.Parent.DefaultCmd != node || slices.Contains(args, node.Name) {
		return ""
	}
	at := slices.Index(args, node.Parent.Name)
	if at < 0 || at+1 >= len(args) {
		return ""
	}
	if name := nearestCommand(node.Parent, args[at+1]); name != "" {
		return fmt.Sprintf("there is no command %s, did you mean %q?", args[at+1], name)
	}
	if len(node.Positional) == 0 && !strings.HasPrefix(args[at+1], "-") {
		return "there is no command " + args[at+1]
	}
	return ""
}

// nearestCommand returns the command below node that word was probably meant to be; "" if none is near.
func nearestCommand(node *kong.Node, word string) string {
	var names []string
	for _, child := range node.Children {
		names = append(names, child.Name)
	}
	return typo.Nearest(word, names...)
}
