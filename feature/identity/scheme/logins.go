package scheme

import (
	"context"
	"slices"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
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

// checkLDAPLogins gives a problem to the CUCM users who authenticate against LDAP, and whose entry a login would not find
// by their directory URI.
func checkLDAPLogins(ctx context.Context, r fsm.Reader, directory Directory, lines []Line) error {
	byUser, byDomain := map[jid.JID]*Line{}, map[string][]jid.JID{}
	for i, line := range lines {
		who := jid.MustParse(line.User)
		u, _ := user.Get(r, line.User)
		if line.Source == sourceCUCM && line.To != "" && line.Problem == "" && !u.HasPassword() && directory.Serves(who.Domain) {
			byUser[who] = &lines[i]
			byDomain[who.Domain] = append(byDomain[who.Domain], who)
		}
	}

	for domain, users := range byDomain {
		uris, err := directory.Readdress(ctx, users, user.SchemeDirectoryURI, domain)
		if err != nil {
			return err
		}

		differing := slices.DeleteFunc(users, func(who jid.JID) bool { return uris[who].String() == byUser[who].To })
		withEntry, err := directory.Readdress(ctx, differing, user.SchemeUserID, domain) // the others exist only in CUCM
		if err != nil {
			return err
		}

		for who := range withEntry {
			byUser[who].Problem = "LDAP logins would fail, because ldap.uri_attribute does not have this directory URI"
		}
	}
	return nil
}
