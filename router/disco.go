package router

import (
	"cmp"
	"slices"
	"strings"

	"muster/internal/jid"
)

// Identity is a service discovery identity (XEP-0030 section 3.1).
type Identity struct{ Category, Type, Name string }

// Item is a service discovery item (XEP-0030 section 4.1).
type Item struct {
	JID        jid.JID
	Node, Name string
}

// Disco is the service discovery information of one kind of entity: the server, an account or a service (see Scope).
// Identities and features are sorted and unique.
type Disco struct {
	Identities []Identity
	Features   []string
	Forms      [][]byte            // data forms that extend disco#info (XEP-0128), as canonical XML
	Items      []func(*Ctx) []Item // functions that each return disco#items entries for the requesting user
	Pager      Pager               // replaces Items; nil if there is none
}

// Description is a feature's addition to the service discovery information of a scope. Each field is optional.
type Description struct {
	Identity Identity
	Form     func() []byte                    // builds a data form (XEP-0128) for each query; nil omits it
	Items    func(c *Ctx) []Item              // runs in the requesting user's actor
	Pager    Pager                            // for lists that may not fit in one stanza; replaces all Items of the scope
	Revise   func(features []string) []string // edits the advertised features at each query, and may modify the slice
}

// Pager returns one page of service discovery items, sorted by JID: at most limit items whose JIDs sort after the given
// JID.
type Pager func(c *Ctx, after string, limit int) []Item

// advertised is a service discovery feature.
type advertised struct {
	feature string
	on      func() bool // nil: always
}

// Disco returns the current service discovery information of a scope.
func (r *Router) Disco(scope Scope) (d Disco) {
	for _, a := range r.reg.features[scope] {
		if a.on == nil || a.on() {
			d.Features = append(d.Features, a.feature)
		}
	}
	for _, part := range r.reg.descriptions[scope] {
		d.add(part)
	}

	slices.SortFunc(d.Identities, func(a, b Identity) int {
		return cmp.Or(cmp.Compare(a.Category, b.Category), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name))
	})
	d.Identities = slices.Compact(d.Identities)
	slices.Sort(d.Features)
	d.Features = slices.Compact(d.Features)
	return d
}

func (d *Disco) add(part Description) {
	if part.Identity != (Identity{}) {
		d.Identities = append(d.Identities, part.Identity)
	}
	if part.Revise != nil {
		d.Features = part.Revise(d.Features)
	}
	if part.Items != nil {
		d.Items = append(d.Items, part.Items)
	}
	if part.Pager != nil {
		d.Pager = part.Pager
	}
	if part.Form != nil {
		if form := part.Form(); form != nil {
			d.Forms = append(d.Forms, form)
		}
	}
}

// Scopes returns the scopes that are registered so far.
func (r *Router) Scopes() []Scope {
	all := []Scope{Domain, Account}
	for i := range r.reg.services {
		all = append(all, Account+1+Scope(i))
	}
	return all
}

// ServiceItems lists the service domains under an IM domain.
func (r *Router) ServiceItems(domain string) (all []Item) {
	for i, h := range r.reg.services {
		if h.Domains == nil {
			continue
		}

		name := ""
		for _, part := range r.reg.descriptions[Account+1+Scope(i)] {
			name = cmp.Or(name, part.Identity.Name)
		}
		for _, d := range h.Domains() {
			if strings.HasSuffix(d, "."+domain) {
				all = append(all, Item{JID: jid.JID{Domain: d}, Name: name})
			}
		}
	}
	return all
}

// PeerItems lists the services of peer clusters under an IM domain.
func (r *Router) PeerItems(domain string) []Item {
	if items := r.reg.Parts.Peers.Items; items != nil {
		return items(domain)
	}
	return nil
}

// StreamFeatures returns the stream features that are sent after authentication, as canonical XML.
func (r *Router) StreamFeatures() (all []byte) {
	for _, xml := range r.reg.streamXML {
		all = append(all, xml()...)
	}
	return all
}

// BindFeatures returns the namespaces of the features that a client can turn on while it binds (XEP-0386), sorted.
func (r *Router) BindFeatures() (all []string) {
	for w := range r.reg.Parts.AtBind {
		all = append(all, w.Space)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Bound returns the elements that features add to a user's Bind 2 <bound/> response, as canonical XML.
func (r *Router) Bound(user jid.JID) (xml []byte) {
	if bound := r.reg.Parts.Bound; bound != nil {
		r.guard("bound", func() { xml = bound(user) })
	}
	return xml
}
