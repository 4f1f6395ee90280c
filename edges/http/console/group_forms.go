package console

import (
	"slices"
	"strconv"
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
)

// The forms of redundancy groups and of the assignment mode.

type groupsPage struct {
	Groups []groupForm
	New    adminapi.Group
	Nodes  []adminapi.Node
	Mode   string
	Modes  []string
}

// groupForm is a redundancy group with any refused edits.
type groupForm struct {
	adminapi.Group
	Stored adminapi.Group
}

// WasNodes is the fingerprint of the stored nodes.
func (f groupForm) WasNodes() string { return fingerprint(nodeSet(f.Stored.Nodes)) }

// WasHA is the fingerprint of the stored flag.
func (f groupForm) WasHA() string { return fingerprint(strconv.FormatBool(f.Stored.HA)) }

// nodeSet is the same for any order, which checkboxes cannot express.
func nodeSet(nodes []string) string { return strings.Join(slices.Sorted(slices.Values(nodes)), " ") }

func (q *request) postedGroup() adminapi.Group {
	name := strings.TrimSpace(q.PostForm.Get("name"))
	return adminapi.Group{Name: name, Nodes: q.PostForm["nodes"], HA: q.PostForm.Has("ha")}
}

func showGroups(q *request) error {
	groups, err := query(q, adminapi.OpGroupList)
	if err != nil {
		return err
	}

	p, posted, isNew := q.picture(), q.postedGroup(), q.PostForm.Has("new")
	page := groupsPage{New: adminapi.Group{HA: true}, Nodes: p.Nodes, Mode: p.Status.Mode, Modes: modes}
	if isNew {
		page.New = posted
	}

	keepsEdits := !isNew && !fault.Is(q.problem, fault.Stale)
	for _, g := range groups {
		form := groupForm{g, g}
		if keepsEdits && g.Name == posted.Name {
			form.Group = posted
		}
		page.Groups = append(page.Groups, form)
	}
	return q.page("groups", page)
}

// putGroup creates, changes or deletes a redundancy group.
func putGroup(q *request) error {
	if err := q.ParseForm(); err != nil {
		return err
	}
	if q.PostForm.Has("remove") {
		return removeGroup(q)
	}

	g, changed, err := q.editedGroup()
	if err == nil && !changed {
		return q.done(Root+"groups", "settings.unchanged")
	}
	if err == nil {
		_, err = execute(q, adminapi.OpGroupPut, adminapi.PutGroup{Name: g.Name, Body: g})
	}
	q.c.watch.renew()
	if err != nil {
		return q.again(showGroups, err)
	}
	return q.done(Root+"nodes", "groups.saved", g.Name)
}

// editedGroup returns the stored group with the form's edits.
func (q *request) editedGroup() (g adminapi.Group, changed bool, err error) {
	groups, err := query(q, adminapi.OpGroupList)
	if err != nil {
		return g, false, err
	}

	posted := q.postedGroup()
	i := slices.IndexFunc(groups, func(g adminapi.Group) bool { return g.Name == posted.Name })
	stale := fault.New(fault.Stale, "group.put", posted.Name, q.texts.say("groups.conflict", posted.Name))
	switch {
	case i < 0 && q.PostForm.Has(wasField+"nodes"):
		return g, false, stale
	case i < 0:
		return posted, true, nil
	case q.PostForm.Has("new"):
		return g, false, operation.AtField("name", fault.New(fault.Conflict, "group.put", posted.Name, q.texts.say("groups.exists", posted.Name)))
	}

	stored := groups[i]
	nodes, nodesConflict := q.compare("nodes", nodeSet(posted.Nodes), nodeSet(stored.Nodes))
	ha, haConflict := q.compare("ha", strconv.FormatBool(posted.HA), strconv.FormatBool(stored.HA))
	if nodesConflict || haConflict {
		return g, false, stale
	}

	g = adminapi.Group{Name: stored.Name, Nodes: inOrderOf(stored.Nodes, strings.Fields(nodes)), HA: ha == "true"}
	return g, g.HA != stored.HA || !slices.Equal(g.Nodes, stored.Nodes), nil
}

// inOrderOf sorts nodes as a group has them, and new ones last. In active-standby mode, the first is the active one.
func inOrderOf(stored, nodes []string) []string {
	kept := slices.DeleteFunc(slices.Clone(stored), func(name string) bool { return !slices.Contains(nodes, name) })
	added := slices.DeleteFunc(nodes, func(name string) bool { return slices.Contains(stored, name) })
	return append(kept, added...)
}

func removeGroup(q *request) error {
	name := q.postedGroup().Name
	_, err := execute(q, adminapi.OpGroupRemove, adminapi.ByGroup{Name: name})
	q.c.watch.renew()
	if err != nil {
		return q.again(showGroups, err)
	}
	return q.done(Root+"groups", "groups.removed", name)
}

func setMode(q *request) error {
	if err := q.ParseForm(); err != nil {
		return err
	}

	current := cluster.Mode(q.c.o.State)
	mode, conflict := q.edit("mode", current)
	if conflict {
		return q.again(showGroups, q.conflict(q.texts.say("groups.mode")))
	}
	if mode == current {
		return q.done(Root+"groups", "settings.unchanged")
	}

	_, err := execute(q, adminapi.OpAssignMode, adminapi.SetMode{Mode: mode})
	q.c.watch.renew()
	if err != nil {
		return q.again(showGroups, err)
	}
	return q.done(Root+"groups", "groups.modeset")
}
