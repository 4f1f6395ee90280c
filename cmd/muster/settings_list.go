package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/internal/format/plural"
	"muster/internal/security/certs"
)

type settingsListFlags struct {
	Node    string `help:"Show the effective values on this node (default: the cluster values)."`
	Changed bool   `help:"Only settings that differ from their default."`
	Verbose bool   `short:"v" help:"Include ranges and descriptions."`
	JSON    bool   `help:"Print JSON."`
}

type settingsListCmd struct {
	Prefix string `arg:"" optional:"" help:"List all settings with this prefix, such as ldap."`
	All    bool   `xor:"extent" help:"Include the advanced settings. This is the default for a pipe or file, and with --json."`
	Common bool   `xor:"extent" help:"Only the common and the changed settings. This is the default on a terminal."`
	settingsListFlags
}

// showsOnTerminal reports whether an administrator reads the output, and not a script.
func (a *app) showsOnTerminal() bool {
	f, ok := a.out.(*os.File)
	return ok && isTerminal(f)
}

// Run lists settings. Scripts get all of them, in fixed columns.
func (c *settingsListCmd) Run(a *app) error {
	list, err := c.read(a)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(s adminapi.Setting) bool { return !strings.HasPrefix(s.Name, c.Prefix) })
	if !c.Common && (c.All || c.JSON || c.Changed || c.Prefix != "" || !a.showsOnTerminal()) {
		return c.print(a, list, a.showsOnTerminal())
	}
	shown := commonAndChanged(list)
	if err := c.print(a, shown, true); err != nil || c.JSON {
		return err
	}
	fmt.Fprintf(a.out, "%s not shown. Use muster settings search WORD, or --all.\n", plural.Count(len(list)-len(shown), "advanced setting is", "advanced settings are"))
	if c.Node == "" {
		a.eachOverride(func(node string, s adminapi.Setting) {
			fmt.Fprintf(a.out, "%s has its own value: %s = %s\n", node, s.Name, oneLine(orDash(valueWithUnit(s))))
		})
	}
	return nil
}

// commonAndChanged returns the common settings in their order, then the advanced ones that were changed.
func commonAndChanged(list []adminapi.Setting) []adminapi.Setting {
	shown, common := []adminapi.Setting{}, config.Common()
	for _, name := range common {
		if i := slices.IndexFunc(list, func(s adminapi.Setting) bool { return s.Name == name }); i >= 0 {
			shown = append(shown, list[i])
		}
	}
	for _, s := range list {
		if s.Source != "default" && !slices.Contains(common, s.Name) {
			shown = append(shown, s)
		}
	}
	return shown
}

type settingsSearchCmd struct {
	Words []string `arg:"" optional:"" help:"Words that must all occur in the name, description or value."`
	settingsListFlags
}

// Run lists the settings that match.
func (c *settingsSearchCmd) Run(a *app) error {
	if len(c.Words) == 0 { // "search" is also the prefix of some settings
		return (&settingsListCmd{Prefix: "search", settingsListFlags: c.settingsListFlags}).Run(a)
	}
	list, err := c.read(a)
	if err != nil {
		return err
	}
	words := strings.Fields(strings.ToLower(strings.Join(c.Words, " ")))
	return c.print(a, slices.DeleteFunc(list, func(s adminapi.Setting) bool {
		text := strings.ToLower(strings.Join([]string{s.Name, s.Doc, valueWithUnit(s)}, " "))
		return slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
	}), true)
}

func (c settingsListFlags) read(a *app) ([]adminapi.Setting, error) {
	list, err := a.settings(c.Node)
	return slices.DeleteFunc(list, func(s adminapi.Setting) bool { return c.Changed && s.Source == "default" }), err
}

// print writes a list, either for an administrator to read or in the stable form for scripts.
func (c settingsListFlags) print(a *app, list []adminapi.Setting, readable bool) error {
	if c.JSON {
		return printJSON(a.out, list)
	}
	if readable && len(list) == 0 {
		fmt.Fprintln(a.out, "No setting matches. muster settings --all lists them all.")
		return nil
	}
	if c.Verbose {
		for _, s := range list {
			describeSetting(a, s)
		}
		return nil
	}
	if readable {
		return printSettingSummaries(a, list)
	}
	t := newTable(a.out, "SETTING", "VALUE", "SOURCE", "DEFAULT", "IN WORDS")
	for _, s := range list {
		t.row(s.Name, orDash(s.Display(s.Value)), s.Source, orDash(s.Display(s.Default)), orDash(s.Words(s.Value)))
	}
	return t.flush()
}

// Widths of the columns of printSettingSummaries, in characters.
const (
	settingValueWidth   = 28
	settingSummaryWidth = 76
)

// afterSummary matches what follows the first statement of a setting's description.
var afterSummary = regexp.MustCompile(`(\.$|[.:;] |, such as ).*`)

func printSettingSummaries(a *app, list []adminapi.Setting) error {
	cut := func(text string, width int) string {
		if r := []rune(text); len(r) > width {
			return string(r[:width-1]) + "…"
		}
		return text
	}
	t := newTable(a.out, "SETTING", "VALUE", "SOURCE", "DESCRIPTION")
	for _, s := range list {
		t.row(s.Name, cut(oneLine(orDash(valueWithUnit(s))), settingValueWidth), s.Source, cut(afterSummary.ReplaceAllString(s.Doc, ""), settingSummaryWidth))
	}
	err := t.flush()
	fmt.Fprintln(a.out, "\nmuster settings get NAME -v shows the full value, description and default.")
	return err
}

// zeroMeaning matches the part of a description that explains the value 0.
var zeroMeaning = regexp.MustCompile(`\. (0: [^.,]+)`)

func valueWithUnit(s adminapi.Setting) string {
	if config.IsCertificates(s.Name) && s.Value != "" {
		return plural.Count(len(certs.Trusted(s.Value)), "certificate", "certificates")
	}
	if m := zeroMeaning.FindStringSubmatch(s.Doc); m != nil && (s.Value == "0" || s.Display(s.Value) == "0s") {
		return m[1]
	}
	return cmp.Or(s.Words(s.Value), s.Display(s.Value))
}
