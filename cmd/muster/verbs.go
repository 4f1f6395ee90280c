package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"muster/router/secret"
)

// muster test, status and secret have no commands of their own. Each of theirs is a second path to a command that a
// group declares, such as muster ldap test, and shares its flags and its implementation.

type statusGroup struct {
	Cluster statusCmd `cmd:"" default:"withargs" help:"Show the cluster status as seen by this node (default command)."`
}

type secretGroup struct {
	Set    struct{} `cmd:"" help:"Store a password or key, encrypted. It is prompted for, or read from the first line of standard input."`
	Delete struct{} `cmd:"" help:"Delete a stored password or key."`
}

// procedures are the groups whose test or status is a step of their own task. The help lists it there.
var procedures = strings.Fields("certs ha move replication scheme time upgrade wall")

// fixedArgument is the variable of a command's tag that holds the first field of its operation's input.
const fixedArgument = "fixed_argument"

// gatherVerbs fills muster test, status and secret with the commands of the groups that root has.
func gatherVerbs(root *kong.Node) {
	moved := map[*kong.Node][]*kong.Node{} // declared command → the paths that replace it in the help
	for _, verb := range []string{"test", "status"} {
		for _, group := range root.Children {
			declared := childNamed(group, verb)
			if declared == nil {
				continue
			}
			path := addPath(childNamed(root, verb), group.Name, declared, "")
			path.Hidden = slices.Contains(procedures, group.Name)
			if !path.Hidden {
				moved[declared] = append(moved[declared], path)
			}
		}
	}
	addStatusPaths(root)
	addSecretPaths(root, moved)
	for _, verb := range []string{"test", "status"} {
		slices.SortFunc(childNamed(root, verb).Children, func(a, b *kong.Node) int { return cmp.Compare(a.Name, b.Name) })
	}
	for _, group := range root.Children {
		hideMoved(group, moved)
	}
}

// addStatusPaths covers the systems whose status has another name.
func addStatusPaths(root *kong.Node) {
	status := childNamed(root, "status")
	for _, name := range []string{"alarm", "backup"} {
		if list := childNamed(childNamed(root, name), "list"); list != nil {
			addPath(status, name, list, "")
		}
	}
	addPath(status, "ldap", commandOf(root, "integration.status"), "ldap").Help = "Show the state, last success and last error of each LDAP server, on every node."
}

func addSecretPaths(root *kong.Node, moved map[*kong.Node][]*kong.Node) {
	secrets := secret.All()
	for _, key := range slices.Sorted(maps.Keys(secrets)) {
		s := secrets[key]
		set, remove := s.Operations()
		for verb, operation := range map[string]string{"Set": set, "Delete": remove} {
			declared := commandOf(root, operation)
			if declared == nil {
				continue
			}
			path := addPath(childNamed(childNamed(root, "secret"), strings.ToLower(verb)), strings.ReplaceAll(key, "_", "-"), declared, s.Of)
			path.Aliases, path.Help = []string{key}, verb+" the "+s.About+"."
			moved[declared] = append(moved[declared], path)
		}
	}
}

// addPath makes a command available below another parent. A non-empty argument replaces its only positional one.
func addPath(parent *kong.Node, name string, declared *kong.Node, argument string) *kong.Node {
	path, tag := *declared, *declared.Tag
	path.Parent, path.Name, path.Aliases, path.Tag = parent, name, nil, &tag
	if argument != "" {
		path.Positional, tag.Vars = nil, kong.Vars{fixedArgument: argument}
	}
	parent.Children = append(parent.Children, &path)
	return &path
}

// hideMoved replaces a group's moved commands with a pointer to them, or hides the group if it has no others.
func hideMoved(group *kong.Node, moved map[*kong.Node][]*kong.Node) {
	emptied := !slices.ContainsFunc(group.Children, func(n *kong.Node) bool { return moved[n] == nil })
	var paths []string
	for _, declared := range group.Children {
		for _, path := range moved[declared] {
			declared.Hidden, group.Hidden = !emptied, emptied
			paths = append(paths, commandLine(path))
		}
	}
	if slices.Sort(paths); len(paths) > 0 {
		group.Detail = "See also: " + strings.Join(paths, ", ") + "."
	}
}

// commandLine is Node.FullPath without the aliases.
func commandLine(n *kong.Node) string {
	if n.Parent == nil {
		return "muster"
	}
	return commandLine(n.Parent) + " " + n.Name
}

// childNamed returns the subcommand with a name; nil if there is none, or no parent.
func childNamed(parent *kong.Node, name string) *kong.Node {
	if parent == nil {
		return nil
	}
	for _, child := range parent.Children {
		if child.Name == name {
			return child
		}
	}
	return nil
}

func commandOf(root *kong.Node, operation string) *kong.Node {
	group, verb := commandWords(operation)
	return childNamed(childNamed(root, group), verb)
}
