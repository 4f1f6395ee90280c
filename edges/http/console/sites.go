package console

import (
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/monitor"
)

func setSite(q *request, node string) error {
	n, known := cluster.NodeByName(q.c.o.State, node) // the operation refuses an unknown one
	site, conflict := q.compare("site", typed(q.PostFormValue("site")), n.Site)
	if conflict {
		return q.conflict(q.texts.say("node.site"))
	}
	if known && site == n.Site {
		return nil
	}

	_, err := execute(q, adminapi.OpNodeSite, adminapi.SetSite{Name: node, Body: adminapi.NodeSite{Site: &site}})
	return err
}

// Effect describes what an outage interrupts.
func (v *view) Effect(o monitor.Outage) string {
	var parts []string
	switch {
	case slices.Contains(o.Logs, "control"):
		parts = append(parts, v.T("tolerance.control"))
	case len(o.Logs) > 0:
		parts = append(parts, v.T("tolerance.message"))
	}
	if len(o.Users) > 0 {
		parts = append(parts, v.T("tolerance.users", v.Join(o.Users)))
	}
	return strings.Join(parts, " ")
}
