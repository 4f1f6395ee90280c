package jabber

import (
	"context"

	"muster/auth/names"
	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/fsm/user"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/router"
)

// Search is the policy of user search.
type Search interface {
	// Admit returns a fault if a user may not search now.
	Admit(asker jid.JID) error
}

// admitSearch applies search.who and search.rate to a request for some users.
func (q *request) admitSearch(users content) error {
	if len(users) > maxItems {
		return errTooManyItems
	}
	return q.search.Admit(q.user)
}

// findUser resolves a name to a user who is not hidden for a purpose. Jabber's services know no duties.
func (q *request) findUser(ctx context.Context, purpose router.Purpose, name string) (jid.JID, bool) {
	who, found, err := q.resolver().Resolve(ctx, names.Query{Name: name, Kind: names.UserID, Domain: q.user.Domain, NoWait: true})
	return who, found && err == nil && !user.IsDuty(q.router.State(), who.String()) && q.router.May(q.user, purpose, who)
}

func (q *request) resolver() names.Resolver {
	return names.Resolver{State: q.router.State(), Index: q.aliases}
}

func (q *request) lookupContacts(ctx context.Context) (content, error) {
	wanted := q.body.All("persona-id")
	if err := q.admitSearch(wanted); err != nil {
		return nil, err
	}

	return eachStatus(wanted, func(id, status *xmltree.Element) error {
		who, found := q.findUser(ctx, router.Find, id.Value())
		if !found {
			status.Set("persona-id", id.Value())
			return refusal("there is no such user")
		}

		status.Set("persona-id", who.Local).Set("domain", who.Domain)
		return nil
	})
}

// searchProfiles says which of the requested properties each user has; the schema has no place for their values.
// Only what user search shows is public, so a client's stored properties are never listed.
func (q *request) searchProfiles(ctx context.Context) (all content, _ error) {
	wanted := q.body.All("persona")
	if err := q.admitSearch(wanted); err != nil {
		return nil, err
	}

	requested := map[string]bool{}
	for _, p := range q.body.All("property") {
		requested[p.Attr("name")] = true
	}

	for _, e := range wanted {
		who, found := q.findUser(ctx, router.Find, e.Attr("id"))
		if !found {
			continue
		}

		persona := xmltree.New("persona").Set("id", e.Attr("id"))
		for _, p := range q.publicConfig(who) {
			if p.Text != "" && (len(requested) == 0 || requested[p.Attr("name")]) {
				persona.Add(xmltree.New("property").Set("name", p.Attr("name")))
			}
		}
		all = append(all, persona)
	}
	return all, nil
}

// loginInfo lists the sessions of users whose presence the user may see. Any other name looks like an offline user.
func (q *request) loginInfo(ctx context.Context) (content, error) {
	wanted := q.body.Child("users").All("user")
	if len(wanted) > maxItems {
		return nil, errTooManyItems
	}

	users, rules := xmltree.New("users"), reach.Load(q.router.State(), q.user)
	for _, e := range wanted {
		entry := xmltree.New("user").Set("id", e.Attr("id"))
		users.Add(entry)

		who, found := q.findUser(ctx, router.SeePresence, e.Attr("id"))
		if !found || rules.Inbound(q.router, "", who, blocking.PresenceIn) != router.NoBarrier {
			continue
		}

		rows, _ := reach.Visible(q.router, who, q.user)
		for _, row := range rows {
			if row.Session != 0 {
				entry.Add(xmltree.New("info").Set("type", "XMPP"))
			}
		}
	}
	return content{users}, nil
}
