package main

import (
	"cmp"
	"strings"

	"github.com/alecthomas/kong"
)

// renamed gives each outside system one name and each task one verb. The keys are the declared names, which the REST API
// and the audit log use.
var renamed = map[string]string{
	"muster sync":             "cucm",
	"muster sync now":         "sync",
	"muster sync preflight":   "test",
	"muster directory":        "ldap",
	"muster directory sync":   "sync-groups",
	"muster demo callmanager": "cucm",
	"muster demo directory":   "ldap",
	"muster certs check":      "test",
	"muster jabber check":     "test",
	"muster sso check":        "test",
	"muster wall check":       "test",
}

// unlisted are the operations that only other commands need.
var unlisted = map[string]bool{"muster user export-check": true, "muster user import-check": true, "muster room migrate-check": true, "muster cisco import-check": true, "muster cisco import-file": true}

// nameCommands applies renamed and unlisted to the commands below a node.
func nameCommands(node *kong.Node, declaredPath string) {
	for _, child := range node.Children {
		path := declaredPath + " " + child.Name
		if name, ok := renamed[path]; ok {
			child.Name = name
		}
		child.Hidden = child.Hidden || unlisted[path]
		nameCommands(child, path)
	}
}

// commandWords returns the group and verb of an operation's command: sync.now is cucm sync.
func commandWords(operation string) (group, verb string) {
	group, verb, _ = strings.Cut(operation, ".")
	return cmp.Or(renamed["muster "+group], group), cmp.Or(renamed["muster "+group+" "+verb], verb)
}

// hideAliases removes the aliases below a node, because kong prints them. Call it after parsing.
func hideAliases(node *kong.Node) {
	node.Aliases = nil
	for _, child := range node.Children {
		hideAliases(child)
	}
}
