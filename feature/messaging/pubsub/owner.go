package pubsub

import (
	"slices"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// ownerActions are the requests in the namespace of a node's owner (XEP-0060 section 8).
var ownerActions = map[action]handler{
	{"get", "default"}:       {true, (*request).defaults},
	{"get", "configure"}:     {true, (*request).configuration},
	{"set", "configure"}:     {true, (*request).configure},
	{"set", "delete"}:        {true, removal(state.DeleteEntry)},
	{"set", "purge"}:         {true, removal(state.PurgeEntry)},
	{"get", "affiliations"}:  {true, (*request).listAffiliations},
	{"set", "affiliations"}:  {true, (*request).affiliate},
	{"get", "subscriptions"}: {true, (*request).listSubscriptions},
	{"set", "subscriptions"}: {true, (*request).grant},
}

// defaults shows the configuration of a node that is made without one (XEP-0060 section 8.3).
func (q *request) defaults() *stanza.Error {
	var config state.Config
	if q.service() {
		config = state.ServiceDefaults(q.c.State())
	}
	q.result(func(b *stanza.Builder) {
		b.Open("default", "")
		writeForm(b, q.c.State(), "form", nodeConfig, config)
		b.Close()
	})
	return nil
}

// existing returns the node of an owner's request.
func (q *request) existing() (state.Node, *stanza.Error) {
	if refusal := q.named(); refusal != nil {
		return state.Node{}, refusal
	}
	n, ok := state.GetNode(q.c.State(), q.c.User(), q.node)
	if !ok {
		return n, unknown()
	}
	return n, nil
}

// configuration handles the first half of XEP-0060 section 8.2.
func (q *request) configuration() *stanza.Error {
	n, refusal := q.existing()
	if refusal != nil {
		return refusal
	}
	q.result(func(b *stanza.Builder) {
		b.Open("configure", "", "node", n.Name)
		writeForm(b, q.c.State(), "form", nodeConfig, n.Config)
		b.Close()
	})
	return nil
}

// configure handles the second half of XEP-0060 section 8.2.
func (q *request) configure() *stanza.Error {
	if refusal := q.named(); refusal != nil {
		return refusal
	}
	options, refusal := readForm(q.action, nodeConfig)
	if refusal != nil {
		return refusal
	}
	if !q.service() {
		options = state.Enforce(q.node, options)
	}
	return q.propose(nil, state.ConfigureEntry(q.c.User(), q.node, options))
}

// create handles XEP-0060 section 8.1.
func (q *request) create() *stanza.Error {
	if q.node == "" && !q.service() {
		return special(stanza.NotAcceptable, "a node name is required", "nodeid-required")
	}
	options, refusal := readForm(q.whole.Find(stanza.NSPubSub, "configure"), nodeConfig)
	if refusal != nil {
		return refusal
	}
	if q.service() {
		return q.createInService(options)
	}
	return q.propose(func([]byte) func(*stanza.Builder) {
		return func(b *stanza.Builder) { b.Leaf("create", "", "node", q.node) }
	}, state.CreateEntry(q.c.User(), q.node, state.Enforce(q.node, options)))
}

// removal handles XEP-0060 sections 8.4 and 8.5.
func removal(entry func(u jid.JID, node string) *log.Entry) func(q *request) *stanza.Error {
	return func(q *request) *stanza.Error {
		if refusal := q.named(); refusal != nil {
			return refusal
		}
		return q.propose(nil, entry(q.c.User(), q.node))
	}
}

// listAffiliations handles the first half of XEP-0060 section 8.9.
func (q *request) listAffiliations() *stanza.Error {
	n, refusal := q.existing()
	if refusal != nil {
		return refusal
	}
	listed, writeSet, refusal := q.listedPage(func(p state.Person) bool { return p.Affiliation != "none" })
	if refusal != nil {
		return refusal
	}
	q.result(func(b *stanza.Builder) {
		b.Open("affiliations", "", "node", n.Name)
		if !n.Service {
			b.Leaf("affiliation", "", "jid", q.c.User().String(), "affiliation", "owner")
		}
		for _, p := range listed {
			b.Leaf("affiliation", "", "jid", p.JID.String(), "affiliation", p.Affiliation)
		}
		writeSet(b.Close())
	})
	return nil
}

// listedPage returns one page of the JIDs that the node lists and that match, and a function that writes its result
// set (XEP-0059) if the client asked for pages or the list exceeds one stanza.
func (q *request) listedPage(match func(state.Person) bool) (all []state.Person, writeSet func(*stanza.Builder), refusal *stanza.Error) {
	want, refusal := readPage(q.whole, q.action)
	if refusal != nil {
		return nil, nil, refusal
	}
	if want.Backward {
		return nil, nil, stanza.NewError(stanza.FeatureNotImplemented, "only forward paging is supported")
	}
	const markup = 64 // bytes of one element besides its JID
	size, more := 0, false
	state.ScanListed(q.c.State(), q.c.User(), q.node, want.Trimmed().After, func(p state.Person) bool {
		if !match(p) {
			return true
		}
		if more = size > maxAnswer || len(all) == want.Max; more {
			return false
		}
		all, size = append(all, p), size+markup+len(p.JID.String())
		for _, s := range p.Subscriptions {
			size += markup + len(s.JID.String())
		}
		return true
	})
	return all, func(b *stanza.Builder) {
		if want.Requested || more {
			set := stanza.ResultSet{Index: stanza.Absent, Count: stanza.Absent}
			if len(all) > 0 {
				set.First, set.Last = all[0].JID.String(), all[len(all)-1].JID.String()
			}
			b.ResultSet(set)
		}
	}, nil
}

// listSubscriptions handles the first half of XEP-0060 section 8.8.
func (q *request) listSubscriptions() *stanza.Error {
	n, refusal := q.existing()
	if refusal != nil {
		return refusal
	}
	listed, writeSet, refusal := q.listedPage(func(p state.Person) bool { return len(p.Subscriptions) > 0 })
	if refusal != nil {
		return refusal
	}
	q.result(func(b *stanza.Builder) {
		b.Open("subscriptions", "", "node", n.Name)
		for _, p := range listed {
			for _, s := range p.Subscriptions {
				b.Leaf("subscription", "", "jid", s.JID.String(), "subscription", s.String())
			}
		}
		writeSet(b.Close())
	})
	return nil
}

// affiliate handles the second half of XEP-0060 section 8.9.
func (q *request) affiliate() *stanza.Error {
	return q.people("affiliation", state.AffiliateEntry, nil)
}

// grant handles the second half of XEP-0060 section 8.8.
func (q *request) grant() *stanza.Error {
	return q.people("subscription", state.SubscribeEntry, tellSubscriber)
}

// maxChanges bounds the people that one request is about.
const maxChanges = 100

// people changes what the node lists of the people in the request, and tells each of them, if tell is not nil.
func (q *request) people(what string, entry func(u jid.JID, node string, who jid.JID, value string) *log.Entry,
	tell func(c *router.Ctx, node string, who jid.JID, value string)) *stanza.Error {
	if refusal := q.named(); refusal != nil {
		return refusal
	}
	var entries []*log.Entry
	for _, el := range q.action.All(stanza.NSPubSubOwner, what) {
		who, err := jid.Parse(el.Attr("jid"))
		if err != nil || el.Attr(what) == "" {
			return stanza.NewError(stanza.BadRequest, "each "+what+" requires a JID and a value")
		}
		at := len(entries)
		if el.Attr(what) == "owner" {
			at = 0 // before the present owner steps down
		}
		entries = slices.Insert(entries, at, entry(q.c.User(), q.node, who, el.Attr(what)))
	}
	if len(entries) == 0 || len(entries) > maxChanges {
		return stanza.NewError(stanza.BadRequest, "specify 1 to 100 JIDs")
	}
	q.commit(func(c *router.Ctx, res fsm.Result) {
		q.answer(nil)(c, res)
		if res.Err != nil || tell == nil {
			return
		}
		for _, el := range q.action.All(stanza.NSPubSubOwner, what) {
			tell(c, q.node, jid.MustParse(el.Attr("jid")), el.Attr(what))
		}
	}, entries...)
	return nil
}
