package jabber

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"muster/fsm/cluster"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/router"
)

func (q *request) imDomains(*xmltree.Element) (all content) {
	for _, domain := range q.router.IMDomains() {
		all = append(all, xmltree.New("domain").Set("name", domain))
	}
	return all
}

// federatedDomains lists the configured remote domains. Those behind an ethical wall are blocked for this user.
func (q *request) federatedDomains(query *xmltree.Element) (all content) {
	domains, refused := strings.Fields(q.setting("sipfederation.domains")), strings.Fields(q.setting("federation.refused"))
	if q.setting("federation.policy") != "off" {
		domains = slices.Concat(domains, strings.Fields(q.setting("federation.partners")), refused)
	}
	slices.Sort(domains)

	for _, entry := range slices.Compact(domains) {
		pattern, _, _ := strings.Cut(entry, "=")
		covers := func(rule string) bool {
			suffix, wildcard := strings.CutPrefix(strings.ToLower(rule), "*")
			return strings.EqualFold(rule, pattern) || wildcard && strings.HasSuffix(strings.ToLower(pattern), suffix)
		}

		policy := ruleAllowed
		if j, err := jid.Parse(pattern); slices.ContainsFunc(refused, covers) || err == nil && !q.router.May(q.user, router.Route, j) {
			policy = ruleBlocked
		}

		if wanted := query.Attr("auth-policy"); wanted == policy || wanted != ruleAllowed && wanted != ruleBlocked {
			name := strings.TrimPrefix(pattern, "*") // the schema allows no asterisk
			all = append(all, xmltree.New("domain", xmltree.Text("description", pattern)).Set("name", name).Set("auth-policy", policy))
		}
	}
	return all
}

// clusterInfo lists the nodes that serve clients, under the names by which clients reach them.
func (q *request) clusterInfo(context.Context) (all content, _ error) {
	info, _ := cluster.Get(q.router.State())
	for _, n := range cluster.Nodes(q.router.State()) {
		if host, _, err := net.SplitHostPort(router.PublicAddr(n, "https")); err == nil && !n.Witness {
			publisher := strconv.FormatBool(n.ID == info.Publisher)
			all = append(all, xmltree.New("Node").Set("Name", host).Set("isPub", publisher).Set("subclusterName", n.Group))
		}
	}
	return all, nil
}
