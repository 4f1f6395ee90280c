package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/manual"
	"muster/fsm/config"
	"muster/internal/fault"
)

type manCmd struct {
	Folder string `arg:"" help:"Output directory."`
}

func (*manCmd) alone() {}

// Run writes a page about the tool and one for each of its commands.
func (c *manCmd) Run(_ *app, k *kong.Kong) error {
	hideAliases(k.Model.Node)
	pages := append([]*kong.Node{k.Model.Node}, k.Model.Children...)
	for _, node := range pages {
		if node.Hidden {
			continue
		}
		var text strings.Builder
		manual.Page(&text, node, 1, "muster "+version, node.Parent != nil)
		name := filepath.Join(c.Folder, manual.Name(node)+".1")
		if err := os.WriteFile(name, []byte(text.String()), 0o644); err != nil {
			return &fault.Error{Code: fault.Forbidden, Op: "man", Subject: name, Text: "cannot write " + name, Err: err}
		}
	}
	return nil
}

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"Shell: bash, zsh or fish."`
}

func (*completionCmd) alone() {}

// The scripts ask the tool itself, so they never grow old.
var completionScripts = map[string]string{
	"bash": `_muster() {
	local IFS=$'\n'
	COMPREPLY=($(muster complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
	[ ${#COMPREPLY[@]} -gt 0 ] || compopt -o default
}
complete -F _muster muster
`,
	"zsh": `#compdef muster
local -a found
found=("${(@f)$(muster complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)}")
if [[ -n "$found" ]]; then compadd -- $found; else _files; fi
`,
	"fish": `complete -c muster -a '(muster complete -- (commandline -opc)[2..-1] (commandline -ct) 2>/dev/null)'
`,
}

// Run prints the script for a shell.
func (c *completionCmd) Run(a *app) error {
	fmt.Fprint(a.out, completionScripts[c.Shell])
	return nil
}

type completeCmd struct {
	Words []string `arg:"" optional:"" help:"Words of the command line; the last is completed."`
}

func (*completeCmd) alone() {}

// Run prints what the last word may become, a line each.
func (c *completeCmd) Run(a *app, k *kong.Kong) error {
	for _, w := range completions(k.Model.Node, c.Words) {
		fmt.Fprintln(a.out, w)
	}
	return nil
}

// completions returns what the last of words may become.
func completions(node *kong.Node, words []string) (out []string) {
	if len(words) == 0 {
		words = []string{""}
	}
	last, at, value := words[len(words)-1], 0, (*kong.Value)(nil)
	for _, w := range words[:len(words)-1] {
		flag := flagOf(node, w)
		switch i := slices.IndexFunc(node.Children, func(n *kong.Node) bool { return n.Name == w || slices.Contains(n.Aliases, w) }); {
		case value != nil:
			value = nil // w is the flag's value
		case flag != nil && !flag.IsBool() && !strings.Contains(w, "="):
			value = flag.Value
		case strings.HasPrefix(w, "-"):
		case i >= 0:
			node, at = node.Children[i], 0
		default:
			at++
		}
	}
	var all []string
	switch {
	case value != nil:
		all = valuesOf(value)
	case strings.HasPrefix(last, "-"):
		for n := node; n != nil; n = n.Parent {
			for _, f := range n.Flags {
				if !f.Hidden {
					all = append(all, "--"+f.Name)
				}
			}
		}
	default:
		for _, n := range node.Children {
			if !n.Hidden {
				all = append(all, n.Name)
			}
		}
		if at < len(node.Positional) {
			all = append(all, valuesOf(node.Positional[at])...)
			if node.Positional[at].Name == "name" && node.Parent != nil && node.Parent.Name == "settings" {
				for _, s := range config.All() {
					all = append(all, s.Name)
				}
			}
		}
	}
	for _, w := range all {
		if strings.HasPrefix(w, last) && w != "" {
			out = append(out, w)
		}
	}
	return out
}

func flagOf(node *kong.Node, word string) *kong.Flag {
	name, _, _ := strings.Cut(strings.TrimPrefix(word, "--"), "=")
	for n := node; n != nil; n = n.Parent {
		for _, f := range n.Flags {
			if strings.HasPrefix(word, "--") && f.Name == name || f.Short != 0 && word == "-"+string(f.Short) {
				return f
			}
		}
	}
	return nil
}

// valuesOf lists what a value may be: declared, or, for operations, named at the end of its help.
func valuesOf(v *kong.Value) []string {
	if v.Enum != "" {
		return strings.Split(v.Enum, ",")
	}
	if i := strings.LastIndex(v.Help, ". ("); i >= 0 && strings.HasSuffix(v.Help, ")") {
		return strings.Split(strings.TrimSuffix(v.Help[i+3:], ")"), ", ")
	}
	return nil
}
