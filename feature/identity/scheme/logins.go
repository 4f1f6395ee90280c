package scheme

import (
	"slices"
)

// describeLogins notes the effect of the plan on each user's login, and lists the affected renames first.
func (p *plan) describeLogins() {
	successor, leaving := map[string]string{}, map[string]bool{}
	for _, line := range p.renames {
		successor[line.To], leaving[line.User] = line.User, true
	}
	var affected, others []Line
	for _, line := range p.renames {
		taken := leaving[line.To]
		switch {
		case successor[line.User] != "":
			line.Login = "the old JID passes to " + successor[line.User] + "; XMPP clients and phones need the new JID"
		case taken:
			line.Login = "the new JID is another user's old one; single sign-on and Jabber need the user ID"
		default:
			line.Login = "log in again with the new JID"
			others = append(others, line)
			continue
		}
		affected = append(affected, line)
	}
	p.renames = slices.Concat(affected, others)
	for _, lines := range [][]Line{p.conflicts, p.missing} {
		for i := range lines {
			if lines[i].Source == sourceLDAP {
				lines[i].Login = "LDAP logins fail until the user is renamed"
			}
		}
	}
}
