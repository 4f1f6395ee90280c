package demo

import (
	"context"
	"fmt"
	"strings"

	"muster/feature/identity/details"
	"muster/feature/identity/groups"
	"muster/internal/network/xmppclient"
)

const nsAcknowledge = "urn:muster:acknowledge:0"

// visibleGroups is the value of search.groups: each team is a department with a user group.
const visibleGroups = "Development, Operations, Product, Support"

// titles are the job titles, by team.
var titles = map[string]string{
	"development": "Software engineer",
	"operations":  "System administrator",
	"product":     "Product manager",
	"support":     "Support agent",
}

func (p person) department() string { return strings.ToUpper(p.team[:1]) + p.team[1:] }

// createDepartments gives everybody a title, a department and a fictional number.
func (c *Cluster) createDepartments(ctx context.Context) error {
	for i, p := range cast {
		card := details.Edit{User: p.jid(c.Domain), Title: titles[p.team], Department: p.department(), Phone: fmt.Sprintf("+1 202 555 01%02d", i+1)}
		if err := c.Nodes[0].Admin.Operate(ctx, "user.details", card, nil); err != nil {
			return err
		}

		member := groups.Users{Group: card.Department, Users: []string{card.User}}
		if err := c.Nodes[0].Admin.Operate(ctx, "usergroup.add", member, nil); err != nil {
			return err
		}
	}
	return nil
}

// acknowledge answers a request for acknowledgement. Colleagues who are away do not, so that an author has someone to remind.
func (c *colleague) acknowledge(ctx context.Context, s *session, m message) error {
	id := m.Children.Find(nsAcknowledge, "request").Attr("id")
	if id == "" || m.Type != "groupchat" || c.show != "" {
		return nil
	}

	payload := markup("<acknowledge xmlns='%s' room='%s' id='%s'/>", nsAcknowledge, m.bareFrom(), id)
	return s.client.Send(ctx, xmppclient.Stanza{Kind: "iq", Type: "set", ID: "acknowledge-" + id, Extra: payload})
}
