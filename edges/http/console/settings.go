package console

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/operation"
	"muster/log"
)

type settingsPage struct {
	Areas   []area
	Pages   []navLink // other pages that match the search
	Which   string    // "all", "changed", or "" for the common and the changed settings
	Search  string
	Node    string // whose values are shown; "": the cluster's
	Nodes   []string
	Own     []nodeValue // the nodes that have values of their own
	All     int
	Common  int // including the changed ones
	Changed int
	History []settingChange
	Older   bool          // the history has more entries
	Pending []settingView // what would be saved
	Bad     bool          // something of it cannot be
}

// Short reports whether the page omits the advanced settings that have their default.
func (p settingsPage) Short() bool { return p.Which == "" && p.Search == "" }

// area is the settings whose names begin alike.
type area struct {
	Name     string
	Group    string // the navigation group; set on its first area only
	URL      string // of its integration page, if it has one
	Settings []settingView
}

// areaGroups orders the areas as the navigation does. An area that is not listed comes last in the first group.
var areaGroups = []struct{ name, areas string }{
	{"system", "backup ha cluster replication assign disk cache health monitor log proxy contact"},
	{"users", "account im register session c2s web chat roster blocking privacy search vcard pubsub"},
	{"messaging", "archive retention offline message rooms multicast bytestreams bots"},
	{"presence", "presence"},
	{"compliance", "compliance"},
	{"integrations", "ldap sso cucm sip callcontrol softphone jabber pws calendar federation sipfederation components policy files postgresql journal push calls turn notify outbound"},
	{"security", "tls console audit siem certificates acme"},
}

func areaRank(name string) (group, place int) {
	for group, g := range areaGroups {
		if place := slices.Index(strings.Fields(g.areas), name); place >= 0 {
			return group, place
		}
	}
	return 0, len(areaGroups[0].areas)
}

const historyShown = 20 // changes

func showSettings(q *request) error {
	node := q.FormValue("node")
	list, err := execute(q, adminapi.OpSettingsList, adminapi.OnNode{Node: node})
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
		if node == "" && v.Scope == config.Node {
			page.Own = q.addOverrides(page.Own, v)
		}
		if v.Common || v.Changed() {
			page.Common++
		}
		if v.Changed() {
			page.Changed++
		}
		if v.Dirty() {
			page.Pending = append(page.Pending, v)
			page.Bad = page.Bad || v.Wrong != ""
		}
		name, _, _ := strings.Cut(s.Name, ".")
		if !q.settingWanted(v, name, page) {
			continue
		}
		if n := len(page.Areas); n == 0 || page.Areas[n-1].Name != name {
			page.Areas = append(page.Areas, area{Name: name, URL: integrationOfArea(name)})
		}
		a := &page.Areas[len(page.Areas)-1]
		a.Settings = append(a.Settings, v)
	}
	groupAreas(page.Areas)
	page.Pages = q.findPages(page.Search)
	page.Older = len(page.History) > historyShown
	page.History = page.History[:min(historyShown, len(page.History))]
	return q.page("settings", page)
}

func groupAreas(all []area) {
	slices.SortStableFunc(all, func(a, b area) int {
		groupA, placeA := areaRank(a.Name)
		groupB, placeB := areaRank(b.Name)
		return cmp.Or(groupA-groupB, placeA-placeB)
	})
	previous := -1
	for i := range all {
		if group, _ := areaRank(all[i].Name); group != previous {
			all[i].Group, previous = areaGroups[group].name, group
		}
	}
}

// version is the cluster's.
func (q *request) version() log.ClusterVersion {
	info, _ := cluster.Get(q.c.o.State)
	return info.Version
}

func (q *request) settingWanted(v settingView, area string, page settingsPage) bool {
	switch {
	case v.Dirty():
		return true
	case page.Short() && !v.Common && !v.Changed(), page.Which == "changed" && !v.Changed(), page.Node != "" && v.Scope != config.Node:
		return false
	}
	return operation.Matches(page.Search, v.Name, v.Title, languages()["en"].lines["label."+v.Name], q.texts.word("area", area), v.Doc, q.texts.server(v.Doc), v.Value)
}

// saveSettings shows what would change, and changes it when that was confirmed.
func saveSettings(q *request) error {
	if err := q.parseForm(); err != nil {
		return q.again(showSettings, err)
	}
	node := q.PostFormValue("node")
	list, err := execute(q, adminapi.OpSettingsList, adminapi.OnNode{Node: node})
	if err != nil {
		return err
	}
	var edited []settingView
	for _, s := range list {
		if v := q.settingView(s); v.Dirty() {
			edited = append(edited, v)
		}
	}
	if err := q.refusal(edited); err != nil || q.PostFormValue("confirm") == "" {
		return q.again(showSettings, err)
	}
	if w := q.warnOfDeletion(changesOf(edited)...); w != nil {
		return q.confirmDeletion(w, q.settingsURL())
	}
	if err := q.saveSettings(node, edited, nil); err != nil {
		return q.again(showSettings, err)
	}
	switch {
	case len(edited) == 0:
		return q.done(q.settingsURL(), "settings.unchanged")
	case node != "":
		return q.done(q.settingsURL(), "settings.savedon", node)
	case len(edited) == 1:
		return q.done(q.settingsURL(), "settings.savedone", edited[0].Name, cmp.Or(abbreviate(edited[0].Edited), "–"))
	}
	return q.done(q.settingsURL(), "settings.saved", len(edited))
}

// abbreviate shortens a long value for a table or a message, and marks the cut.
func abbreviate(text string) string {
	const most = 120 // characters
	if r := []rune(text); len(r) > most {
		return string(r[:most]) + "…"
	}
	return text
}

// settingsURL is the Settings page with the scope and filter of the posted form.
func (q *request) settingsURL() string {
	query := url.Values{}
	for _, name := range []string{"node", "search", "which"} {
		if value := q.PostFormValue(name); value != "" {
			query.Set(name, value)
		}
	}
	return strings.TrimSuffix(Root+"settings?"+query.Encode(), "?")
}

func (q *request) setSetting(ctx context.Context, name, value, node string) error {
	in := adminapi.SetSetting{Name: name, Body: adminapi.SettingChange{Value: value, Node: node}}
	_, err := adminapi.OpSettingsSet.Do(ctx, q.c.o.Executor, in)
	return err
}

// seenField starts the name of the field with the fingerprint of the value that a Revert button replaces.
const seenField = "seen:"

// SettingPrint returns the fingerprint of a setting's current value for a node, or for the cluster.
func (v *view) SettingPrint(name, node string) string { return v.q.settingPrint(name, node) }

func (q *request) settingPrint(name, node string) string {
	n, _ := cluster.NodeByName(q.c.o.State, node) // none: the cluster's value
	value, _, _ := config.Effective(q.c.o.State, name, n.ID)
	return fingerprint(value)
}

// revertSetting gives a setting the value that it had before, or its default.
func revertSetting(q *request) error {
	name, node := q.PostFormValue("name"), q.PostFormValue("node")
	if seen := q.PostFormValue(seenField + name); seen != "" && seen != q.settingPrint(name, node) {
		return q.again(showSettings, q.conflict(q.settingTitle(name)))
	}

	change := complianceapi.Proposal{Name: name, Value: q.PostFormValue("value")}
	if q.PostFormValue("reset") != "" {
		change.Value = "default"
	}
	if w := q.warnOfDeletion(change); w != nil {
		return q.confirmDeletion(w, q.settingsURL())
	}
	var err error
	if q.PostFormValue("reset") != "" {
		_, err = execute(q, adminapi.OpSettingsReset, adminapi.SettingOnNode{Name: name, Node: node})
	} else {
		err = q.setSetting(q.Context(), name, strings.ReplaceAll(q.PostFormValue("value"), "\r\n", "\n"), node)
	}
	if err != nil {
		return q.again(showSettings, err)
	}
	return q.done(q.settingsURL(), "settings.reverted", name)
}
