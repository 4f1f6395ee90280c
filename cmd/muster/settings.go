package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/internal/admin/federationapi"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/internal/security/certs"
)

type settingsCmd struct {
	List   settingsListCmd   `cmd:"" default:"withargs" help:"List the common and the changed settings, or all with --all."`
	Search settingsSearchCmd `cmd:"" help:"Search all settings by name, description or value."`
	Get    settingsGetCmd    `cmd:"" help:"Show a setting's value."`
	Set    settingsSetCmd    `cmd:"" help:"Change a setting. It takes effect immediately on all nodes."`
	Reset  settingsResetCmd  `cmd:"" help:"Reset a setting to its default."`
}

func (a *app) settings(node string) ([]adminapi.Setting, error) {
	return call(a, adminapi.OpSettingsList, adminapi.OnNode{Node: node})
}

func describeSetting(a *app, s adminapi.Setting) {
	bounds := s.Type
	switch {
	case len(s.Values) > 0:
		bounds += ": " + strings.Join(s.Values, ", ")
	case s.Min != "":
		bounds += fmt.Sprintf(" from %s to %s", s.Display(s.Min), s.Display(s.Max))
	}
	fmt.Fprintf(a.out, "%s = %s (%s)\n  %s\n  %s; default %s; for each %s\n", s.Name, orDash(s.Display(s.Value))+inWords(s.Declaration, s.Value), s.Source, s.Doc, bounds, orDash(s.Display(s.Default)), s.Scope)
}

type settingsGetCmd struct {
	Name    string `arg:"" help:"Name of the setting."`
	Node    string `help:"Show the effective value on this node (default: the cluster value)."`
	Verbose bool   `short:"v" help:"Include ranges and descriptions."`
}

// Run shows one setting.
func (c *settingsGetCmd) Run(a *app) error {
	list, err := a.settings(c.Node)
	if err != nil {
		return err
	}
	for _, s := range list {
		switch {
		case s.Name != c.Name:
		case c.Verbose:
			describeSetting(a, s)
			return nil
		default:
			fmt.Fprintln(a.out, s.Value)
			return nil
		}
	}
	return fault.New(fault.NotFound, "settings.get", c.Name, "no setting "+c.Name+"; find its name with muster settings search WORD")
}

type settingsSetCmd struct {
	Name  string  `arg:"" help:"Name of the setting."`
	Value *string `arg:"" optional:"" help:"New value. Durations take s, m (minutes), h, d, w, mo and y; sizes take units such as MB and GiB."`
	File  string  `help:"Read the value from this file. CA settings accept PEM, DER and PKCS#7 (.p7b)."`
	Node  string  `help:"Change the setting only for the node with this name (default: for the whole cluster)."`
	Yes   bool    `short:"y" help:"Do not ask before a retention change that deletes existing data. There is no prompt without a terminal."`
}

// Run sets a setting.
func (c *settingsSetCmd) Run(a *app) error {
	value, err := c.value()
	if err != nil {
		return err
	}
	if err := a.confirmSetting(c.Name, value, c.Yes); err != nil {
		return err
	}
	request := adminapi.SetSetting{Name: c.Name, Body: adminapi.SettingChange{Value: value, Node: c.Node}}
	err = change(a, adminapi.OpSettingsSet, request, c.Name+" = "+briefly(value)+inWords(declaration(c.Name), value))
	if err == nil && c.Node == "" {
		a.warnOfOverrides(c.Name)
	}
	return err
}

// warnOfOverrides names the nodes on which a cluster-wide value has no effect. The change has succeeded, so errors are ignored.
func (a *app) warnOfOverrides(name string) {
	if declaration(name).Scope != config.Node {
		return
	}
	a.eachOverride(func(node string, s adminapi.Setting) {
		if s.Name == name {
			fmt.Fprintf(a.errs, "warning: %s keeps its own value (%s); remove it with muster settings reset %s --node %[1]s\n", node, briefly(s.Value), name)
		}
	})
}

// eachOverride visits the values that are set for single nodes. It skips those that it cannot read.
func (a *app) eachOverride(visit func(node string, s adminapi.Setting)) {
	nodes, err := call(a, adminapi.OpNodeList, operation.None{})
	if err != nil {
		return
	}
	for _, n := range nodes {
		list, _ := a.settings(n.Name)
		for _, s := range list {
			if s.Source == "node" {
				visit(n.Name, s)
			}
		}
	}
}

// Validate requires exactly one source of the value.
func (c *settingsSetCmd) Validate() error {
	if c.Name != "" && (c.Value == nil) == (c.File == "") {
		return errors.New("give either a value or --file")
	}
	return nil
}

func (c *settingsSetCmd) value() (string, error) {
	if c.Value != nil {
		return *c.Value, nil
	}
	if config.IsCertificates(c.Name) {
		return readCAFile(c.File)
	}
	content, err := readTextFile(c.File)
	if err != nil {
		return "", fault.New(fault.BadRequest, "settings.set", c.Name, "cannot read "+c.File+": "+err.Error())
	}
	return strings.TrimSpace(content), nil
}

// readCAFile returns the certificates of a file as PEM.
func readCAFile(path string) (string, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", fault.New(fault.BadRequest, "settings.set", path, err.Error())
	}
	return certs.ReadTrust(path, raw)
}

// inWords repeats a duration or size, so that a mistaken unit shows; "" for other values.
func inWords(d config.Declaration, value string) string {
	if words := d.Words(value); words != "" && words != value {
		return " = " + words
	}
	return ""
}

// declaration returns the zero value for a setting that this release does not know.
func declaration(name string) config.Declaration {
	d, _ := config.Lookup(name)
	return d
}

// briefly is a value's first line: who sets a certificate has no use for all of it.
func briefly(value string) string {
	line, rest, _ := strings.Cut(strings.TrimSpace(value), "\n")
	if rest == "" {
		return value
	}
	return fmt.Sprintf("%s … (%d lines)", line, strings.Count(rest, "\n")+2)
}

type settingsResetCmd struct {
	Name string `arg:"" help:"Name of the setting."`
	Node string `help:"Change the setting only for the node with this name (default: for the whole cluster)."`
	Yes  bool   `short:"y" help:"Do not ask before a retention change that deletes existing data. There is no prompt without a terminal."`
}

// Run resets a setting.
func (c *settingsResetCmd) Run(a *app) error {
	if err := a.confirmSetting(c.Name, "default", c.Yes); err != nil {
		return err
	}
	err := change(a, adminapi.OpSettingsReset, adminapi.SettingOnNode{Name: c.Name, Node: c.Node}, c.Name+" was reset to its default")
	if err == nil && c.Node == "" {
		a.warnOfOverrides(c.Name)
	}
	return err
}

type domainCmd struct {
	List         domainListCmd `cmd:"" default:"1" help:"List the IM domains."`
	kong.Plugins               // generated commands
}

type domainListCmd struct {
	DNS bool `name:"dns" help:"Print the DNS records that clients and remote servers need, in zone file format."`
}

// Run lists the domains.
func (c *domainListCmd) Run(a *app) error {
	if c.DNS {
		all, err := call(a, federationapi.OpDNS, operation.None{})
		if err != nil {
			return err
		}
		for _, r := range all.Records {
			if r.Note != "" {
				fmt.Fprintln(a.out, ";", r.Note)
			}
			fmt.Fprintln(a.out, r.Record)
		}
		return nil
	}
	domains, err := call(a, adminapi.OpDomainList, operation.None{})
	if err != nil {
		return err
	}
	for _, d := range domains {
		fmt.Fprintln(a.out, d)
	}
	return nil
}

type groupCmd struct {
	List         groupListCmd `cmd:"" default:"1" help:"List the redundancy groups."`
	Put          groupPutCmd  `cmd:"" help:"Create or change a redundancy group. Its nodes leave their previous groups."`
	kong.Plugins              // generated commands
}

type groupListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists the groups.
func (c *groupListCmd) Run(a *app) error {
	groups, err := call(a, adminapi.OpGroupList, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, groups)
	}
	t := newTable(a.out, "GROUP", "NODES", "HIGH AVAILABILITY")
	for _, g := range groups {
		t.row(g.Name, orDash(strings.Join(g.Nodes, ", ")), yes(g.HA))
	}
	return t.flush()
}

type groupPutCmd struct {
	Name  string   `arg:"" help:"Name of the group."`
	Nodes []string `arg:"" optional:"" help:"One or two nodes. In active-standby mode, the first is active."`
	NoHA  bool     `name:"no-ha" help:"Disable high availability: the group's users have no backup node."`
}

// Run creates or changes the group.
func (c *groupPutCmd) Run(a *app) error {
	return change(a, adminapi.OpGroupPut, adminapi.PutGroup{Name: c.Name, Body: adminapi.Group{Name: c.Name, Nodes: c.Nodes, HA: !c.NoHA}},
		"group "+c.Name+": "+orDash(strings.Join(c.Nodes, ", ")))
}

type assignCmd struct {
	kong.Plugins               // generated commands
	User         assignUserCmd `cmd:"" help:"Assign users to a home node."`
	Rebalance    rebalanceCmd  `cmd:"" help:"Spread users evenly across the nodes in the background. They stay logged in."`
}

type assignUserCmd struct {
	Users    []string `arg:"" help:"JIDs of the users."`
	Node     string   `help:"New home node (default: chosen as in balanced mode)."`
	Unassign bool     `help:"Remove the users' home node assignment. Unassigned users cannot log in."`
}

// Run assigns users.
func (c *assignUserCmd) Run(a *app) error {
	req := adminapi.Assign{Node: c.Node, Unassign: c.Unassign}
	for _, u := range c.Users {
		jid, err := a.address(u)
		if err != nil {
			return err
		}
		req.Users = append(req.Users, jid)
	}
	return change(a, adminapi.OpAssignUser, adminapi.Body[adminapi.Assign]{Body: req}, fmt.Sprintf("%d assigned", len(req.Users)))
}

type rebalanceCmd struct {
	Stop bool `help:"Stop the running rebalance."`
}

// Run orders a rebalancing, which goes on in the background.
func (c *rebalanceCmd) Run(a *app) error {
	if c.Stop {
		return change(a, adminapi.OpAssignStop, operation.None{}, "rebalancing stopped")
	}
	d, err := call(a, adminapi.OpAssignRebalance, operation.None{})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "%s to be moved, in the background at assign.rebalance_rate; muster ha status shows the progress\n", plural.Count(d.Count, "user is", "users are"))
	return nil
}
