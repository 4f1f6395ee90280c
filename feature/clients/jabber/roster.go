package jabber

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"muster/auth/names"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/fault"
	"muster/internal/format/soap"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// maxRosterChanges bounds the contacts in one request. Each costs two log entries, one after the other.
const maxRosterChanges = 200

// roster returns a user's roster by group. Contacts without a group are in a group without a name.
func (f *Feature) roster(u jid.JID) (all []*xmltree.Element) {
	groups := map[string]*xmltree.Element{}
	for _, item := range rosterstate.Items(f.router.State(), u) {
		names := item.Groups
		if len(names) == 0 {
			names = []string{""}
		}
		for _, name := range names {
			if groups[name] == nil {
				groups[name] = xmltree.New("group").Set("name", name)
			}
			groups[name].Add(xmltree.Text("persona-id", item.Contact.Local).Set("domain", item.Contact.Domain).
				Set("nickname", item.Name).Set("subscription", item.Sub.String()))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		all = append(all, groups[name])
	}
	return all
}

// mention is a contact in a request, with all groups under which it is listed.
type mention struct {
	contact  jid.JID
	nickname string
	groups   []string
}

func (f *Feature) readMentions(ctx context.Context, u jid.JID, req *xmltree.Element) (all []mention, err error) {
	for _, group := range req.All("group") {
		for _, id := range group.All("persona-id") {
			local, domain := id.Value(), id.Attr("domain")
			if at := strings.LastIndexByte(local, '@'); at >= 0 && domain == "" {
				local, domain = local[:at], local[at+1:]
			}
			contact, err := jid.New(local, cmp.Or(domain, u.Domain), "")
			if local != "" {
				contact, _, err = names.Resolver{State: f.router.State(), Index: f.aliases}.Resolve(ctx, names.Query{Name: local + "@" + cmp.Or(domain, u.Domain), Kind: names.Contact})
			}
			if err != nil || contact.IsZero() || id.Value() == "" && domain == "" {
				return nil, badRequest("a persona-id is not a valid JID")
			}
			i := slices.IndexFunc(all, func(m mention) bool { return m.contact == contact })
			if i < 0 {
				i, all = len(all), append(all, mention{contact: contact})
			}
			if len(all) > maxRosterChanges {
				return nil, badRequest("a request is limited to 200 contacts")
			}
			all[i].nickname = cmp.Or(id.Attr("nickname"), all[i].nickname)
			if name := group.Attr("name"); name != "" {
				all[i].groups = append(all[i].groups, name)
			}
		}
	}
	if len(all) == 0 {
		return nil, badRequest("a request needs a group element with a persona-id")
	}
	return all, nil
}

// changeRoster makes the changes in a short XMPP session, so that limits, blocking and subscription policies apply as for any client.
func (f *Feature) changeRoster(ctx context.Context, u jid.JID, remote string, req *xmltree.Element) error {
	mentions, err := f.readMentions(ctx, u, req)
	if err != nil {
		return err
	}
	c := &client{progress: make(chan struct{}, 1)}
	if c.session, err = f.router.Bind(ctx, router.BindRequest{User: u, Sink: c, Transport: "soap", Remote: remote, SendOnly: true}); err != nil {
		return err
	}
	defer c.session.End(true, nil)
	for _, m := range mentions {
		have, exists := rosterstate.Get(f.router.State(), u, m.contact)
		remove := false
		switch req.Name {
		case "add-contact":
			m.groups, m.nickname = slices.Concat(have.Groups, m.groups), cmp.Or(m.nickname, have.Name)
		case "modify-contact":
			if !exists || have.Hidden {
				return fault.New(fault.NotFound, "jabber.contact", u.String(), m.contact.String()+" is not in the roster")
			}
		default:
			if !exists || have.Hidden {
				continue
			}
			left := slices.DeleteFunc(slices.Clone(have.Groups), func(g string) bool { return slices.Contains(m.groups, g) })
			remove, m.groups, m.nickname = len(m.groups) == 0 || len(have.Groups) > 0 && len(left) == 0, left, have.Name
		}
		err := c.send(ctx, stanza.KindIQ, stanza.TypeSet, jid.JID{}, rosterSet(m, remove))
		if err == nil && req.Name == "add-contact" && !have.Sub.HasTo() {
			err = c.send(ctx, stanza.KindPresence, stanza.TypeSubscribe, m.contact, nil)
		}
		if err != nil {
			return fault.New(fault.CodeOf(err), "jabber.contact", u.String(), m.contact.String()+": "+fault.Public(err))
		}
	}
	return nil
}

func rosterSet(m mention, remove bool) []byte {
	b := stanza.NewBuilder("").Open("query", stanza.NSRoster)
	if remove {
		return b.Leaf("item", "", "jid", m.contact.String(), "subscription", "remove").Bytes()
	}
	b.Open("item", "", "jid", m.contact.String(), "name", m.nickname)
	for _, group := range slices.Compact(slices.Sorted(slices.Values(m.groups))) {
		b.TextElement("group", "", group)
	}
	return b.Bytes()
}

// client is the sink of such a session. It sends one stanza at a time.
type client struct {
	session  *router.Session
	sent     uint64
	progress chan struct{}

	mu      sync.Mutex
	handled uint64
	result  string // ID of the last IQ result
	err     error
}

func (c *client) update(change func()) {
	c.mu.Lock()
	change()
	c.mu.Unlock()
	select {
	case c.progress <- struct{}{}:
	default:
	}
}

// Deliver implements router.Sink.
func (c *client) Deliver(p *stanza.Packet) error {
	c.update(func() {
		if p.IsError() {
			c.err = fault.New(fault.NotAcceptable, "jabber.contact", "", errorText(p))
		} else if p.Type == stanza.TypeResult {
			c.result = p.ID
		}
	})
	return nil
}

// Handled implements session.Counter.
func (c *client) Handled(n, _ uint64) { c.update(func() { c.handled = n }) }

// End implements router.Sink.
func (c *client) End(stanza.StreamCondition, string) {
	c.update(func() {
		c.err = fault.New(fault.Unavailable, "jabber.contact", "", "the session was ended by the server during the roster request; try again")
	})
}

// send returns when the server has handled the stanza.
func (c *client) send(ctx context.Context, kind stanza.Kind, typ string, to jid.JID, inner []byte) error {
	c.sent++
	id := strconv.FormatUint(c.sent, 10)
	if err := c.session.Receive(ctx, stanza.WithInner(kind, typ, id, c.session.JID(), to, inner)); err != nil {
		return err
	}
	for {
		c.mu.Lock()
		done, err := c.result == id || kind != stanza.KindIQ && c.handled >= c.sent, c.err
		c.mu.Unlock()
		if done || err != nil {
			return err
		}
		select {
		case <-c.progress:
		case <-ctx.Done():
			return fault.New(fault.Timeout, "jabber.contact", "", "the user's home node did not answer in time; try again shortly")
		}
	}
}

// errorText returns the text of a stanza error, or else its condition.
func errorText(p *stanza.Packet) string {
	child, _ := p.Child(stanza.NSClient, "error")
	e, err := soap.Parse(p.ChildBytes(child))
	if err != nil || len(e.Children) == 0 {
		return "the change was rejected"
	}
	return cmp.Or(e.Child("text").Value(), e.Children[0].Name)
}
