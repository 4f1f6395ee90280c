package main

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"muster/cmd/internal/configfile"
	"muster/internal/fault"
	"muster/internal/format/plural"
)

type configCmd struct {
	Export configExportCmd `cmd:"" help:"Print the settings, domains, roles, groups and ethical walls as YAML, without secrets."`
	Diff   configDiffCmd   `cmd:"" help:"Validate a cluster configuration file and list the changes that it would make. Exits with 20 if there are any."`
	Apply  configApplyCmd  `cmd:"" help:"Apply a cluster configuration file: all of its changes, or none."`
}

type configExportCmd struct{}

// Run prints the configuration.
func (configExportCmd) Run(a *app) error {
	var export configfile.Export
	if err := a.node.Call(a.ctx, http.MethodGet, "/config", nil, &export); err != nil {
		return err
	}
	_, err := io.WriteString(a.out, export.YAML)
	return err
}

type configFlags struct {
	File  string `arg:"" help:"YAML file in the format of muster config export."`
	Prune bool   `help:"Also remove the items, and reset the settings, that a section of the file does not list."`
	JSON  bool   `help:"Print JSON."`

	AcceptNewHolders bool `help:"Apply the file's roles and memberships even to a JID whose former user was renamed or deleted, although it may now belong to a different person."`

	text string // replaces the file's content
}

// request reads the file and resolves its references.
func (c configFlags) request() (configfile.Request, error) {
	text, err := readTextFile(c.File)
	text = cmp.Or(c.text, text)
	request := configfile.Request{YAML: text, Prune: c.Prune, AcceptNewHolders: c.AcceptNewHolders, Secrets: map[string]string{}, Files: map[string]string{}}
	if err != nil {
		return request, fault.New(fault.BadRequest, "config", c.File, "cannot read the cluster configuration: "+err.Error())
	}
	references, err := configfile.References(text)
	if err != nil {
		return request, err
	}
	for name, reference := range references {
		if request.Secrets[name], err = resolveSecret(c.File, name, reference); err != nil {
			return request, err
		}
	}
	for _, path := range configfile.CAFiles(text) {
		if request.Files[path], err = readCAFile(relativeTo(c.File, path)); err != nil {
			return request, fault.New(fault.BadRequest, "config", path, "cannot use the CA file: "+describe(err))
		}
	}
	return request, nil
}

// resolveSecret returns the value of a reference in a file.
func resolveSecret(file, name string, r configfile.Reference) (value string, err error) {
	value, problem := os.Getenv(r.Env), "the environment variable "+r.Env+" is empty or not set"
	if r.File != "" {
		problem = "the first line of " + r.File + " is empty"
		if value, _, err = readSecretFile(relativeTo(file, r.File)); err != nil {
			problem = describe(err)
		}
	}
	if value == "" {
		return "", fault.New(fault.BadRequest, "config", name, "cannot read the secret "+name+": "+problem)
	}
	return value, nil
}

// relativeTo resolves a path that a file contains.
func relativeTo(file, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(file), path)
}

// send sends the file to a route and prints the resulting plan.
func (c configFlags) send(a *app, route string, acceptDeletion bool) (plan configfile.Plan, err error) {
	request, err := c.request()
	if err != nil {
		return plan, err
	}
	request.AcceptDeletion = acceptDeletion
	if err := a.node.Call(a.ctx, http.MethodPost, route, request, &plan); err != nil {
		return plan, err
	}
	if c.JSON {
		return plan, printJSON(a.out, plan)
	}
	t := newTable(a.out)
	for _, change := range plan.Changes {
		t.row(change.Action, change.Section, oneLine(change.Name), oneLine(briefly(change.Detail)))
	}
	for _, change := range plan.Unlisted {
		t.row("keep", change.Section, oneLine(change.Name), "not in the file; --prune removes it")
	}
	err = t.flush()
	for _, deletion := range plan.Deletions {
		fmt.Fprintln(a.out, "Warning:", oneLine(deletion), "Until then, muster retention cancel stops it.")
	}
	for _, warning := range plan.Warnings {
		fmt.Fprintln(a.out, "Warning:", oneLine(warning))
	}
	if len(plan.Changes) == 0 {
		fmt.Fprintln(a.out, "No changes.")
	}
	return plan, err
}

type configDiffCmd struct{ configFlags }

// Run lists the changes.
func (c *configDiffCmd) Run(a *app) error {
	plan, err := c.send(a, "/config/diff", false)
	if err == nil && len(plan.Changes) > 0 {
		return &outcome{differStatus, plural.Count(len(plan.Changes), "change", "changes") + " to apply"}
	}
	return err
}

type configApplyCmd struct {
	configFlags
	AcceptDeletion bool `help:"Apply retention changes even if they delete existing data when retention.grace ends."`
}

// Run applies the file.
func (c *configApplyCmd) Run(a *app) error {
	plan, err := c.send(a, "/config", c.AcceptDeletion)
	if err == nil && len(plan.Changes) > 0 && !c.JSON {
		fmt.Fprintf(a.out, "Applied %s.\n", plural.Count(len(plan.Changes), "change", "changes"))
	}
	return err
}
