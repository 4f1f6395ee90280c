// Package search implements user search (XEP-0055) at search.example.com, over accounts, user groups and the LDAP
// directory. It also looks up display names by JID. Package node provides the LDAP client.
//
// Invariants: only cluster users permitted by the setting may search; disabled users are not returned; no query returns
// the whole directory at once; results have no duplicates; an unresponsive LDAP server delays a search by seconds, and
// only its own results are missing.
//
// Scenario tests are in feature/contacts/search/testdata.
package search

import (
	"context"
	"strings"
	"time"

	"muster/auth/names"
	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/visible"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/ratelimit"
	"muster/router"
	"muster/router/jobs"
	"muster/router/stanza"
)

var withDirectory = config.Bool("search.directory", true, config.Cluster,
	"Include the LDAP directory in user searches. Requires ldap.servers and ldap.base.")

const (
	maxPage  = 100             // people in one answer; the others come page by page (XEP-0059)
	maxFound = 1000            // people that a search can find
	patience = 5 * time.Second // with the directory
)

// Directory is the company's.
type Directory interface {
	// Find returns people who can be written to, at most most. Each term is a part of a name, or with the key "email" of an address.
	Find(ctx context.Context, domain string, terms map[string]string, most int) ([]person.Card, error)
	// Card returns the entry of one user, if there is one.
	Card(ctx context.Context, who jid.JID) (person.Card, bool)
}

// Feature serves the search.
type Feature struct {
	r         *router.Router
	directory Directory
	peers     Peers

	aliases names.Index
	index   index
	groups  visible.Groups
	limiter *ratelimit.Limiter[jid.JID]

	ldapLookups chan struct{} // semaphore
}

// New returns the feature.
func New() *Feature {
	return &Feature{limiter: ratelimit.New[jid.JID](burstTime, 0), ldapLookups: make(chan struct{}, maxLDAPLookups)}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.directory = router.Part[Directory](reg.Env())
	f.r = reg.Router()
	serves, domains := f.r.Subdomains(func() string {
		if f.r.Live().String(visible.Who) == "nobody" {
			return ""
		}
		return "search"
	})
	scope := reg.Serve(router.ServiceDomain{Name: "search", Serves: serves, Domains: domains})
	reg.Describe(scope, router.Description{Identity: router.Identity{Category: "directory", Type: "user", Name: "User directory"}})
	reg.HandleIQ(scope, stanza.NSSearch, "query", f.handle)
	reg.HandleIQ(scope, nsNames, "names", f.handleNames)
	reg.Advertise(scope, stanza.NSSearch)
	reg.HandleIQ(scope, visible.NS, "group", f.handleGroup)
	f.groups.Use(func() fsm.Reader { return f.r.State() })
	reg.OnReload(f.index.invalidate)
	reg.OnReload(f.groups.Invalidate)
	reg.Schedule(router.Job{Name: "search-index", Where: jobs.EveryNode, Paced: true, Tables: append(visible.Tables(), indexed...), Step: f.prepare})
	return nil
}

// prepare builds and updates the index ahead of the searches.
func (f *Feature) prepare(context.Context) (more bool, err error) {
	if f.r.Live().String(visible.Who) != "nobody" {
		f.index.refresh(f.r.State())
		f.groups.All()
	}
	return false, nil
}

const (
	textForbidden = "you are not allowed to search for users"
	textTooMany   = "too many user searches (search.rate); try again in a few seconds"
)

// Admit is admit for a local user's search over another protocol. Faults: Forbidden, Overloaded.
func (f *Feature) Admit(asker jid.JID) error {
	switch {
	case !reach.MaySearch(f.r, asker):
		return fault.New(fault.Forbidden, "search", asker.String(), textForbidden)
	case !f.withinRate(asker):
		return fault.New(fault.Overloaded, "search", asker.String(), textTooMany)
	}
	return nil
}

// admit reports whether a request is permitted and within the rate limit. If not, it replies with an error.
func (f *Feature) admit(c *router.Ctx, iq *stanza.Packet) bool {
	switch {
	case !reach.MaySearch(f.r, iq.From) || !f.r.IsLocal(iq.From):
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, textForbidden)))
	case !f.withinRate(iq.From):
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ResourceConstraint, textTooMany)))
	default:
		return true
	}
	return false
}

func (f *Feature) handle(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	query := iq.Element(payload)
	switch {
	case !f.admit(c, iq):
		return
	case iq.Type == stanza.TypeGet:
		c.Reply(iq.Result(form()))
		return
	}
	wanted, asForm := read(query)
	if !wanted.enough() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAcceptable, "enter at least two letters of a name, JID or email address")))
		return
	}
	page := stanza.ReadPage(query).Trimmed()
	f.answer(c, iq, func(ctx context.Context) []byte {
		all := f.find(ctx, iq.From, wanted)
		var groups []byte
		if query.Find(visible.NS, "groups") != nil {
			groups = f.renderGroups(iq.From, wanted)
		} else {
			all = f.withMembers(all, iq.From, wanted)
		}
		if !page.Requested {
			all = truncate(all, maxPage)
		}

		shown, index := pageOf(all, page)
		return render(shown, asForm, append(resultSet(page, shown, index, len(all)), groups...))
	})
}

// answer computes a result outside the actor, because it may wait for LDAP or peer clusters.
func (f *Feature) answer(c *router.Ctx, iq *stanza.Packet, result func(context.Context) []byte) {
	c.Async(func(ctx context.Context) error {
		f.r.RoutePacket(iq.Result(result(ctx))) // also if the search has another home by now
		return nil
	}, func(c *router.Ctx, err error) {
		if err != nil {
			c.ReplyFault(iq, err)
		}
	})
}

// anyFieldName is the field whose words are also looked for in titles, departments, phone numbers and groups.
const anyFieldName = "nick"

// terms are what the fields have to contain, in lower case.
type terms map[string]string

func (t terms) enough() bool {
	for _, text := range t { // order: any
		if namematch.Specific(text) {
			return true
		}
	}
	return false
}

// read returns what is asked for, and whether by a form (XEP-0055 section 3).
func read(query *stanza.Element) (t terms, asForm bool) {
	t = terms{}
	x := query.Find(stanza.NSData, "x")
	form := stanza.ReadForm(x)
	for _, f := range usual {
		text := query.Find(stanza.NSSearch, f.name).Text()
		if x != nil {
			text = form.Value(f.name)
		}
		if text = strings.ToLower(strings.Trim(text, " *")); text != "" { // some clients add wildcards
			t[f.name] = text
		}
	}
	return t, x != nil
}

const instructions = "Enter part of a name or an email address. The field Name also finds titles, departments, phone numbers and the members of groups."

// form says what can be asked for.
func form() []byte {
	b := stanza.NewBuilder("").Open("query", stanza.NSSearch).TextElement("instructions", "", instructions)
	for _, f := range usual {
		b.Leaf(f.name, "")
	}
	b.Open("x", stanza.NSData, "type", "form").TextElement("title", "", "People").TextElement("instructions", "", instructions)
	b.Open("field", "", "type", "hidden", "var", "FORM_TYPE").TextElement("value", "", stanza.NSSearch).Close()
	for _, f := range usual {
		b.Leaf("field", "", "type", "text-single", "var", f.name, "label", f.label)
	}
	return b.Close().Close().Bytes()
}

// UseAliases lets the feature find users by names other than their JIDs. Call it before the router starts.
func (f *Feature) UseAliases(index names.Index) { f.aliases = index }
