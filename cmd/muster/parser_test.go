package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"muster/internal/testutil/slow"
)

// grammarOf lists a command's names, operation, flags and arguments, and those of its subcommands.
func grammarOf(n *kong.Node) []string {
	line := fmt.Sprint(commandLine(n), n.Aliases, n.Tag.Get("operation"), n.DefaultCmd != nil)
	for _, f := range n.Flags {
		line += fmt.Sprint(" ", f, f.Required, f.Default, f.Enum)
	}
	for _, p := range n.Positional {
		line += " " + p.Summary()
	}

	all := []string{line}
	for _, child := range n.Children {
		all = append(all, grammarOf(child)...)
	}
	return all
}

func TestGroupParserAgreesWithTheWholeGrammar(t *testing.T) {
	operations := generatedCommands()
	whole, err := newParser(new(cli), operations, io.Discard, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range whole.Model.Children {
		if slices.Contains(needAllGroups, want.Name) || slices.Contains(gateways, want.Name) {
			continue
		}

		parser, err := newGroupParser(new(cli), want.Name, operations, func(int) {})
		if err != nil {
			t.Fatal(err)
		}

		got := grammarOf(childNamed(parser.Model.Node, want.Name))
		if !slices.Equal(got, grammarOf(want)) {
			t.Errorf("%s alone:\n%s\nin the whole grammar:\n%s", want.Name, strings.Join(got, "\n"), strings.Join(grammarOf(want), "\n"))
		}
	}
}

func TestCompletionsAgreeWithTheWholeGrammar(t *testing.T) {
	slow.Test(t)
	operations := generatedCommands()
	whole, err := newParser(new(cli), operations, io.Discard, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}

	lines := [][]string{{""}, {"-"}, {"status", ""}, {"status", "--"}, {"secret", "set", "l"}, {"alarms", ""}, {"-d", "user", "ro"}}
	for _, group := range whole.Model.Children {
		name := group.Name
		lines = append(lines, []string{name[:2]}, []string{name}, []string{name, ""},
			[]string{"status", name[:1]}, []string{"test", name}, []string{"status", name, "--"})
	}

	for _, words := range lines {
		_, cmd := parseInGroup(append([]string{"complete", "--"}, words...), operations)
		if cmd == nil {
			continue // the whole grammar is used
		}
		if got, want := completions(cmd.Model.Node, words), completions(whole.Model.Node, words); !slices.Equal(got, want) {
			t.Errorf("%q is completed with %q, want %q", words, got, want)
		}
	}
}

func TestOnlyValidCommandsAreParsedInTheirGroup(t *testing.T) {
	operations := generatedCommands()
	for line, want := range map[string]string{
		"user list":                "user list",
		"--data room wall list":    "wall list",
		"--data=/x node list -d y": "node list",
		"-c room wall list":        "wall list",
		"cucm sync":                "cucm sync",
		"sync now":                 "",
		"user list --help":         "",
		"user lost":                "",
		"--version user list":      "",
		"status":                   "status cluster",
		"status ldap":              "status ldap",
		"test cucm":                "test cucm",
		"test":                     "",
		"-d x test":                "",
		"secret set ldap":          "",
		"":                         "",
	} {
		got := ""
		if _, cmd := parseInGroup(strings.Fields(line), operations); cmd != nil {
			got = cmd.Command()
		}
		if got != want {
			t.Errorf("%q selects %q", line, got)
		}
	}
}
