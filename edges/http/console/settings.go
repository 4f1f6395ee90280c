package console

import (
	"cmp"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

// Settings that nobody can change yet have a reason; all others a form field that follows from their declaration.

type settingsPage struct {
	Areas   []area
	Which   string
	Search  string
	Node    string // whose values are shown; "": the cluster's
	Nodes   []string
	All     int
	Changed int
	History []settingChange
	Pending []pending // what would be saved
	Bad     bool      // something of it cannot be
}

// area is the settings whose names begin alike.
type area struct {
	Name     string
	Settings []settingView
}

type settingView struct {
	adminapi.Setting
	Shown   string // the value as people write it
	Usual   string // the default, likewise
	Lowest  string
	Highest string
	Edited  string // what was written into its field; the value, if nothing was
	Wrong   string
	Later   string         // why it cannot be changed yet
	Last    *settingChange // who changed it last
}

// Changed reports whether it differs from the default.
func (s settingView) Changed() bool { return s.Source != "default" }

// pending is a change that is not saved yet.
type pending struct {
	Name, From, To, Wrong string
}

// settingChange is a note of the audit log about a setting.
type settingChange struct {
	Name, Value, Node string // Value "": back to the default
	Reset             bool
	Before            string // what it was until then
	WasReset          bool   // the default
	Who, Through      string
	At                time.Time
}

const historyLooked = 5000 // notes that are looked through for changes of settings

func showSettings(q *request) error {
	node := q.FormValue("node")
	list, err := execute(q, http.SettingsList, adminapi.OnNode{Node: node})
	if err != nil {
		return err
	}
	page := settingsPage{Which: q.FormValue("which"), Search: strings.TrimSpace(q.FormValue("search")), Node: node, All: len(list), History: q.settingHistory()}
	for _, n := range q.nodeNames() {
		page.Nodes = append(page.Nodes, n)
	}
	slices.Sort(page.Nodes)
	last := map[string]*settingChange{}
	for i := range page.History {
		if c := &page.History[i]; last[c.Name] == nil && c.Node == node {
			last[c.Name] = c
		}
	}
	for _, s := range list {
		v := q.settingView(s)
		v.Last = last[s.Name]
		if v.Changed() {
			page.Changed++
		}
		if v.Edited != v.Shown {
			page.Pending = append(page.Pending, pending{s.Name, v.Shown, v.Edited, v.Wrong})
			page.Bad = page.Bad || v.Wrong != ""
		}
		if !q.settingWanted(v, page) {
			continue
		}
		name, _, _ := strings.Cut(s.Name, ".")
		if n := len(page.Areas); n == 0 || page.Areas[n-1].Name != name {
			page.Areas = append(page.Areas, area{Name: name})
		}
		a := &page.Areas[len(page.Areas)-1]
		a.Settings = append(a.Settings, v)
	}
	page.History = page.History[:min(20, len(page.History))]
	return q.page("settings", page)
}

// version is the cluster's.
func (q *request) version() log.ClusterVersion {
	info, _ := cluster.Get(q.c.o.State)
	return info.Version
}

func (q *request) settingWanted(v settingView, page settingsPage) bool {
	switch {
	case v.Edited != v.Shown:
		return true
	case page.Which == "changed" && !v.Changed(), page.Node != "" && v.Scope != config.Node:
		return false
	}
	return page.Search == "" || strings.Contains(strings.ToLower(v.Name+" "+v.Doc+" "+q.texts.server(v.Doc)+" "+v.Value), strings.ToLower(page.Search))
}

func (q *request) settingView(s adminapi.Setting) settingView {
	v := settingView{Setting: s, Shown: written(s.Type, s.Value), Usual: written(s.Type, s.Default), Lowest: written(s.Type, s.Min), Highest: written(s.Type, s.Max)}
	if s.Max == strconv.FormatInt(math.MaxInt64, 10) {
		v.Highest = "" // no limit that people know
	}
	v.Edited = v.Shown
	if q.PostForm.Has(s.Name) {
		v.Edited = strings.ReplaceAll(strings.TrimSpace(q.PostForm.Get(s.Name)), "\r\n", "\n")
	}
	if v.Edited != v.Shown {
		if err := config.ValidateSetting(s.Name, v.Edited); err != nil {
			v.Wrong = fault.Public(err)
		}
	}
	if err := fault.Reword(config.Known(s.Name, q.version())); err != nil {
		v.Later = fault.Public(err)
	}
	return v
}

// written is a value as people write it: 5m and not 5m0s.
func written(kind, value string) string {
	if kind != "duration" {
		return value
	}
	value = strings.Replace(value, "m0s", "m", 1)
	return strings.Replace(value, "h0m", "h", 1)
}

// saveSettings shows what would change, and changes it when that was confirmed.
func saveSettings(q *request) error {
	if err := q.ParseForm(); err != nil {
		return err
	}
	if q.PostFormValue("confirm") == "" {
		return showSettings(q)
	}
	node := q.PostFormValue("node")
	list, err := execute(q, http.SettingsList, adminapi.OnNode{Node: node})
	if err != nil {
		return err
	}
	var edited []settingView
	for _, s := range list {
		if v := q.settingView(s); v.Edited != v.Shown {
			if v.Wrong != "" {
				return showSettings(q)
			}
			edited = append(edited, v)
		}
	}
	for _, v := range edited {
		if err := q.setSetting(v.Name, v.Edited, node); err != nil {
			return q.again(showSettings, err)
		}
	}
	if len(edited) == 1 {
		return q.done(settingsURL(node), "settings.savedone", edited[0].Name, cmp.Or(edited[0].Edited, "–"))
	}
	return q.done(settingsURL(node), "settings.saved", len(edited))
}

func settingsURL(node string) string {
	if node == "" {
		return Root + "settings"
	}
	return Root + "settings?node=" + url.QueryEscape(node)
}

func (q *request) setSetting(name, value, node string) error {
	_, err := execute(q, http.SettingsSet, adminapi.SetSetting{Name: name, Body: adminapi.SettingChange{Value: value, Node: node}})
	return err
}

// revertSetting gives a setting the value that it had before, or its default.
func revertSetting(q *request) error {
	name, node := q.PostFormValue("name"), q.PostFormValue("node")
	var err error
	if q.PostFormValue("reset") != "" {
		_, err = execute(q, http.SettingsReset, adminapi.NameOnNode{Name: name, Node: node})
	} else {
		err = q.setSetting(name, q.PostFormValue("value"), node)
	}
	if err != nil {
		return q.again(showSettings, err)
	}
	return q.done(settingsURL(node), "settings.reverted", name)
}

// settingHistory returns who changed which setting, the latest first, as the audit log has it.
func (q *request) settingHistory() []settingChange {
	var all []settingChange
	looked := 0
	nodes := q.nodeNames()
	audit.Back(q.c.o.State, 0, func(n audit.Note) bool {
		looked++
		if n.Code == 0 && (n.Operation == "settings.set" || n.Operation == "settings.reset") {
			c := settingChange{Reset: n.Operation == "settings.reset", Who: n.Actor, Through: n.Surface, At: n.Time}
			c.read(n.Subject, nodes)
			all = append(all, c)
		}
		return looked < historyLooked
	})
	for i := range all {
		all[i].WasReset = true
		for _, older := range all[i+1:] {
			if older.Name == all[i].Name && older.Node == all[i].Node {
				all[i].Before, all[i].WasReset = older.Value, older.Reset
				break
			}
		}
	}
	return all
}

// read takes a note's subject apart: "ha.fallback_rate = 500 on node2".
func (c *settingChange) read(subject string, nodes map[uint32]string) {
	for _, node := range nodes { // order: a subject ends with one node's name at the most
		for _, before := range []string{" on ", " node "} {
			if rest, ok := strings.CutSuffix(subject, before+node); ok {
				subject, c.Node = rest, node
			}
		}
	}
	c.Name, c.Value, _ = strings.Cut(subject, " = ")
}
