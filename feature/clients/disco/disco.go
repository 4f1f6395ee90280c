// Package disco serves service discovery (XEP-0030) for the domain and for accounts, and computes the server's
// capabilities hash (XEP-0115). Apart from its own namespaces, it advertises only what other features have registered.
//
// Invariants: an account is discoverable by its owner and by those who may see its presence; all others get the
// response for a nonexistent account, with no items and no info (XEP-0030 section 8). The hash in the stream features
// matches the domain's disco#info.
//
// Scenario tests are in feature/clients/disco/testdata, cmd/internal/scenarios/disco_test.go and
// cmd/internal/scenarios/disco_rows_test.go.
package disco

import (
	"strings"

	"muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Tree is a part of the nodes of the domain, or of an account, that another feature answers for.
type Tree interface {
	// Info describes a node to the asking user; false if it is not the tree's or not for that user.
	Info(c *router.Ctx, node string) (router.Disco, bool)
	// Items lists what is below a node; false if it is not the tree's or not for that user.
	Items(c *router.Ctx, node string) ([]router.Item, bool)
}

// Feature is the XEP-0030 and XEP-0115 server side.
type Feature struct {
	trees   []Tree // of the domain
	account []Tree
	r       *router.Router
}

// New returns the feature; trees answer for the domain's nodes.
func New(trees ...Tree) *Feature { return &Feature{trees: trees} }

// Account adds trees that answer for every account's nodes.
func (f *Feature) Account(trees ...Tree) *Feature {
	f.account = append(f.account, trees...)
	return f
}

// treesOf returns the trees of a scope. Those of the domain are for local users only.
func (f *Feature) treesOf(c *router.Ctx, scope router.Scope) []Tree {
	switch {
	case scope == router.Account:
		return f.account
	case scope == router.Domain && !c.Own():
		return nil
	}
	return f.trees
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	for _, scope := range f.r.Scopes() {
		reg.HandleIQ(scope, stanza.NSDiscoInfo, "query", f.info(scope))
		reg.HandleIQ(scope, stanza.NSDiscoItems, "query", f.items(scope))
		reg.Advertise(scope, stanza.NSDiscoInfo, stanza.NSDiscoItems)
	}
	reg.HandleUnknownUserIQ(stanza.NSDiscoItems, "query", noItems)
	reg.Describe(router.Domain, router.Description{Identity: router.Identity{Category: "server", Type: "im", Name: "Muster"}})
	reg.Describe(router.Account, router.Description{Identity: router.Identity{Category: "account", Type: "registered"}})
	reg.Advertise(router.Domain, stanza.NSCaps)
	reg.StreamFeature(func() []byte { return capsElement(f.r.Disco(router.Domain)) })
	reg.Describe(router.Domain, router.Description{Form: func() []byte { return contactForm(f.r.Live()) }})
	return nil
}

func (f *Feature) info(scope router.Scope) router.IQHandler {
	return func(c *router.Ctx, iq *stanza.Packet) {
		node, ok := f.admit(c, iq, scope)
		if !ok {
			return
		}
		d, ok := f.find(c, scope, node)
		if !ok {
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "no such node")))
			return
		}
		c.Reply(iq.Result(renderInfo(node, d)))
	}
}

func (f *Feature) find(c *router.Ctx, scope router.Scope, node string) (router.Disco, bool) {
	d := f.r.Disco(scope)
	if node == "" {
		return d, true
	}
	if ver, ok := strings.CutPrefix(node, capsNode+"#"); ok && scope == router.Domain {
		return d, ver == capsHash(d)
	}
	for _, t := range f.treesOf(c, scope) {
		if d, ok := t.Info(c, node); ok {
			return d, true
		}
	}
	return d, false
}

func (f *Feature) items(scope router.Scope) router.IQHandler {
	return func(c *router.Ctx, iq *stanza.Packet) {
		node, ok := f.admit(c, iq, scope)
		if !ok {
			return
		}
		if pager := f.r.Disco(scope).Pager; pager != nil && node == "" {
			c.Reply(answerPage(c, iq, pager))
			return
		}
		list, ok := f.list(c, scope, iq.To.Domain, node)
		if !ok {
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "no such node")))
			return
		}
		c.Reply(iq.Result(renderItems(node, list)))
	}
}

func (f *Feature) list(c *router.Ctx, scope router.Scope, domain, node string) ([]router.Item, bool) {
	if node == "" {
		var all []router.Item
		if scope == router.Domain {
			all = append(f.r.ServiceItems(domain), f.r.PeerItems(domain)...)
		}
		for _, from := range f.r.Disco(scope).Items {
			all = append(all, from(c)...)
		}
		return all, true
	}
	for _, t := range f.treesOf(c, scope) {
		if list, ok := t.Items(c, node); ok {
			return list, true
		}
	}
	return nil, false
}

// admit checks the request and whether its sender may see the scope; if not, it has answered.
func (f *Feature) admit(c *router.Ctx, iq *stanza.Packet, scope router.Scope) (node string, ok bool) {
	if scope == router.Account && !c.Own() && !watches(c, iq.From) {
		answer := noItems(iq)
		if answer == nil {
			answer = iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, ""))
		}
		c.Reply(answer)
		return "", false
	}
	if iq.Type != stanza.TypeGet {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "service discovery requires an IQ of type get")))
		return "", false
	}
	query, _ := iq.Payload()
	return iq.Element(query).Attr("node"), true
}

// noItems answers a request for an account's items as if there were none; nil for another request.
func noItems(iq *stanza.Packet) *stanza.Packet {
	query, _ := iq.Payload()
	if query.Space != stanza.NSDiscoItems || iq.Type != stanza.TypeGet {
		return nil
	}
	return iq.Result(renderItems(iq.Element(query).Attr("node"), nil))
}

// watches reports whether the actor's user lets from see its presence.
func watches(c *router.Ctx, from jid.JID) bool {
	item, _ := state.Get(c.State(), c.User(), from)
	return item.Sub.HasFrom()
}
