package console

import (
	"slices"
	"strings"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/monitor"
)

// independentSites is the number of sites from which a cluster can survive the loss of each.
const independentSites = 3

func setSite(q *request, node string) error {
	_, err := execute(q, http.NodeSite, adminapi.SetSite{Name: node, Body: adminapi.NodeSite{Site: new(q.PostFormValue("site"))}})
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

// siteFindings checks that the cluster survives the site failures that its topology is meant for.
func (q *request) siteFindings(p *picture) (all []finding) {
	t, say := p.HA.Tolerance, q.texts.say
	if t.Warning != "" {
		all = append(all, finding{Level: warning, Group: "data", Title: say("tolerance.primary"), Problem: t.Warning, URL: Root + "nodes", Link: say("nav.nodes")})
	}
	locations := len(t.Sites)
	if slices.ContainsFunc(p.Nodes, func(n adminapi.Node) bool { return n.Witness && n.Site == "" }) {
		locations++
	}
	for _, s := range t.Sites {
		switch {
		case s.Survives:
			all = append(all, finding{Level: well, Group: "data", Title: say("tolerance.site", s.Site)})
		case locations >= independentSites:
			all = append(all, finding{Level: warning, Group: "data", Title: say("tolerance.notsite", s.Site), Problem: s.Effect,
				Cause: say("tolerance.cause"), Fix: say("tolerance.fix"), URL: Root + "nodes", Link: say("nav.nodes")})
		}
	}
	return all
}
