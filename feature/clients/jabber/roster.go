package jabber

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/auth/names"
	"muster/feature/clients/jabber/state"
	"muster/feature/contacts/roster"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// persona identifies a roster contact or, without a domain, a non-presence contact.
type persona struct{ id, domain string }

func (p persona) jid() jid.JID { return jid.JID{Local: p.id, Domain: p.domain} }

// contact is what both kinds of contacts have.
type contact struct {
	persona
	nickname string
	groups   []string
}

var (
	errNoContact   = refusal("the contact is not in the roster")
	errSharedGroup = refusal("only an administrator can remove a contact from a shared roster group")
)

func (q *request) resolvePersona(ctx context.Context, id, domain string) (persona, error) {
	if domain == "" && state.GetContact(q.router.State(), q.user.String(), id) != nil {
		return persona{id: id}, nil
	}
	if at := strings.LastIndexByte(id, '@'); at >= 0 && domain == "" {
		id, domain = id[:at], id[at+1:]
	}

	j, err := jid.New("", domain, "")
	if id != "" {
		j, _, err = q.resolver().Resolve(ctx, names.Query{Name: id + "@" + cmp.Or(domain, q.user.Domain), Kind: names.Contact})
	}
	if err != nil || j.IsZero() {
		return persona{}, badRequest("a persona-id is not a valid JID")
	}
	return persona{j.Local, j.Domain}, nil
}

func (q *request) contact(p persona) (_ contact, exists bool) {
	if p.domain == "" {
		c := state.GetContact(q.router.State(), q.user.String(), p.id)
		return contact{p, field(c, fieldNickname), c.GetGroups()}, c != nil
	}

	item, exists := roster.Get(q.router, q.user, p.jid())
	return contact{p, item.Name, slices.Clone(item.Groups)}, exists && !item.Hidden
}

// sharedGroups returns the groups in which a contact stays, whatever the user changes.
func (q *request) sharedGroups(p persona) []string {
	return roster.SharedGroups(q.router, q.user, p.jid())
}

func (q *request) saveContact(ctx context.Context, c contact) error {
	groups := slices.Compact(slices.Sorted(slices.Values(c.groups)))
	if c.domain == "" {
		stored := cmp.Or(state.GetContact(q.router.State(), q.user.String(), c.id), &state.Contact{Id: c.id})
		stored.Groups = groups
		setField(stored, fieldNickname, c.nickname)
		return q.saveDirectory(ctx, &state.ContactChanges{Replace: []*state.Contact{stored}})
	}

	b := stanza.NewBuilder("").Open("query", stanza.NSRoster).Open("item", "", "jid", c.jid().String(), "name", c.nickname)
	for _, group := range groups {
		b.TextElement("group", "", group)
	}
	return q.send(ctx, stanza.KindIQ, stanza.TypeSet, jid.JID{}, b.Bytes())
}

func (q *request) removeContact(ctx context.Context, p persona) error {
	if p.domain == "" {
		return q.saveDirectory(ctx, &state.ContactChanges{Delete: []string{p.id}})
	}

	b := stanza.NewBuilder("").Open("query", stanza.NSRoster).Leaf("item", "", "jid", p.jid().String(), "subscription", "remove")
	return q.send(ctx, stanza.KindIQ, stanza.TypeSet, jid.JID{}, b.Bytes())
}

// mention is a contact in a request, with all groups under which it is listed.
type mention struct {
	contact
	renames  bool // it has a nickname, which may be empty
	arranges bool // it has a position or a phone flag, which Muster does not store
}

// clearsName reports whether leaving the nickname out is a mention's only purpose. Cisco's schema has no nickname here,
// so a contact that is moved must keep its name.
func (m mention) clearsName(c contact) bool {
	sameGroups := slices.Equal(slices.Sorted(slices.Values(m.groups)), slices.Sorted(slices.Values(c.groups)))
	return c.domain != "" && sameGroups && !m.arranges
}

func (q *request) readMentions(ctx context.Context) (all []mention, _ error) {
	for _, group := range q.body.All("group") {
		for _, id := range group.All("persona-id") {
			p, err := q.resolvePersona(ctx, id.Value(), id.Attr("domain"))
			if err != nil {
				return nil, err
			}

			i := slices.IndexFunc(all, func(m mention) bool { return m.persona == p })
			if i < 0 {
				i = len(all)
				all = append(all, mention{persona: p})
			}
			if len(all) > maxItems {
				return nil, errTooManyItems
			}

			m := &all[i]
			m.nickname = cmp.Or(id.Attr("nickname"), m.nickname)
			m.renames = m.renames || hasAttr(id, "nickname")
			m.arranges = m.arranges || hasAttr(id, "index") || hasAttr(id, "display-on-phone")
			if name := group.Attr("name"); name != "" {
				m.groups = append(m.groups, name)
			}
		}
	}

	if len(all) == 0 {
		return nil, badRequest("a request needs a group element with a persona-id")
	}
	return all, nil
}

// changeContacts changes each contact once, and returns a status for each group under which it is listed.
func (q *request) changeContacts(ctx context.Context) (all content, _ error) {
	mentions, err := q.readMentions(ctx)
	if err != nil {
		return nil, err
	}

	statuses, err := eachStatus(mentions, func(m mention, status *xmltree.Element) error {
		status.Set("persona-id", m.id).Set("domain", m.domain)
		switch q.body.Name {
		case "add-contact":
			return q.addContact(ctx, m)
		case "modify-contact":
			return q.modifyContact(ctx, m)
		}
		return q.deleteContact(ctx, m)
	})

	for i, status := range statuses {
		for _, group := range orUngrouped(mentions[i].groups) {
			inGroup := &xmltree.Element{Name: status.Name, Text: status.Text, Attrs: slices.Clone(status.Attrs)}
			all = append(all, inGroup.Set("group", group))
		}
	}
	return all, err
}

// orUngrouped puts a contact without groups into the group without a name.
func orUngrouped(groups []string) []string {
	if len(groups) == 0 {
		return []string{""}
	}
	return groups
}

// addContact saves a contact and subscribes to it. A refused subscription leaves the roster as it was.
func (q *request) addContact(ctx context.Context, m mention) error {
	before, existed := q.contact(m.persona)
	c := contact{m.persona, cmp.Or(m.nickname, before.nickname), slices.Concat(before.groups, m.groups)}
	if c.domain == "" {
		return q.saveContact(ctx, c)
	}

	// The subscription goes first if a wall will refuse it, or if removing the contact would decline its pending request.
	if item, _ := roster.Get(q.router, q.user, c.jid()); item.Hidden || !q.router.May(q.user, router.Route, c.jid()) {
		if err := q.subscribe(ctx, c.jid()); err != nil {
			return err
		}
		return q.saveContact(ctx, c)
	}

	if err := q.saveContact(ctx, c); err != nil {
		return err
	}

	switch err := q.subscribe(ctx, c.jid()); {
	case !fault.Is(err, fault.NotAcceptable):
		return err
	case existed:
		return cmp.Or(q.saveContact(ctx, before), err)
	default:
		return cmp.Or(q.removeContact(ctx, c.persona), err)
	}
}

func (q *request) subscribe(ctx context.Context, to jid.JID) error {
	if item, _ := roster.Get(q.router, q.user, to); item.Sub.HasTo() {
		return nil
	}
	return q.send(ctx, stanza.KindPresence, stanza.TypeSubscribe, to, nil)
}

func (q *request) modifyContact(ctx context.Context, m mention) error {
	c, exists := q.contact(m.persona)
	switch {
	case !exists:
		return errNoContact
	case slices.ContainsFunc(q.sharedGroups(m.persona), func(g string) bool { return !slices.Contains(m.groups, g) }):
		return errSharedGroup
	case m.renames || m.clearsName(c):
		c.nickname = m.nickname
	}

	c.groups = m.groups
	return q.saveContact(ctx, c)
}

func (q *request) deleteContact(ctx context.Context, m mention) error {
	c, exists := q.contact(m.persona)
	if !exists {
		return nil
	}

	leaves := func(group string) bool { return len(m.groups) == 0 || slices.Contains(m.groups, group) }
	if slices.ContainsFunc(q.sharedGroups(m.persona), leaves) {
		return errSharedGroup
	}

	before := len(c.groups)
	c.groups = slices.DeleteFunc(c.groups, leaves)
	if len(m.groups) == 0 || before > 0 && len(c.groups) == 0 {
		return q.removeContact(ctx, c.persona)
	}
	return q.saveContact(ctx, c)
}

func (q *request) setNicknames(ctx context.Context) (content, error) {
	return eachStatus(q.body.All("nickname"), func(e, status *xmltree.Element) error {
		status.Set("persona-id", e.Attr("persona-id")).Set("domain", e.Attr("domain"))
		p, err := q.resolvePersona(ctx, e.Attr("persona-id"), e.Attr("domain"))
		if err != nil {
			return err
		}

		c, exists := q.contact(p)
		if !exists {
			return errNoContact
		}
		c.nickname = e.Value()
		return q.saveContact(ctx, c)
	})
}

func (q *request) renameGroups(ctx context.Context) (content, error) {
	return eachStatus(q.body.All("group"), func(e, status *xmltree.Element) error {
		from, to := e.Attr("old-name"), e.Attr("new-name")
		status.Set("old-name", from).Set("new-name", to)
		if to == "" || to == from {
			return q.lacks("without a new name", "Muster renames groups, but does not store their order")
		}

		members := q.membersOf(from)
		if len(members) == 0 {
			return refusal("the user has no own group of this name")
		}
		if err := q.checkUnlisted(from, to); err != nil {
			return err
		}

		for _, c := range members {
			c.groups = append(slices.DeleteFunc(c.groups, func(g string) bool { return g == from }), to)
			if err := q.saveContact(ctx, c); err != nil {
				return err
			}
		}
		return nil
	})
}

func (q *request) membersOf(group string) (all []contact) {
	for _, item := range rosterstate.OwnItems(q.router.State(), q.user) {
		all = append(all, contact{persona{item.Contact.Local, item.Contact.Domain}, item.Name, slices.Clone(item.Groups)})
	}
	for _, c := range state.Contacts(q.router.State(), q.user.String()) {
		all = append(all, contact{persona{id: c.Id}, field(c, fieldNickname), c.Groups})
	}
	return slices.DeleteFunc(all, func(c contact) bool { return !slices.Contains(c.groups, group) })
}
