package pubsub

import (
	"strconv"

	"muster/feature/messaging/pubsub/state"
	"muster/feature/presence/choices"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// actions are the requests in the namespace of publish-subscribe itself.
var actions = map[action]handler{
	{"set", "publish"}:       {false, (*request).publish},
	{"set", "retract"}:       {false, (*request).retract},
	{"set", "create"}:        {true, (*request).create},
	{"set", "subscribe"}:     {false, (*request).subscribe},
	{"set", "unsubscribe"}:   {false, (*request).unsubscribe},
	{"get", "items"}:         {false, (*request).items},
	{"get", "subscriptions"}: {false, (*request).subscriptions},
	{"get", "affiliations"}:  {false, (*request).affiliations},
	{"get", "options"}:       {false, (*request).options},
	{"set", "options"}:       {false, (*request).setOptions},
	{"get", "default"}:       {false, (*request).defaultOptions},
}

// propose writes entries and answers with a result that done makes of the last one's value; nil: an empty one.
func (q *request) propose(done func(value []byte) func(b *stanza.Builder), entries ...*log.Entry) *stanza.Error {
	q.commit(q.answer(done), entries...)
	return nil
}

// answer tells the client what came of its proposal.
func (q *request) answer(done func(value []byte) func(b *stanza.Builder)) func(*router.Ctx, fsm.Result) {
	return func(c *router.Ctx, res fsm.Result) {
		q.c = c
		switch {
		case res.Err != nil:
			q.refuse(fromFault(res.Err))
		case done == nil:
			q.result(nil)
		default:
			q.result(done(res.Value))
		}
	}
}

// fromFault adds the condition by which clients tell apart what went wrong.
func fromFault(err error) *stanza.Error {
	e := stanza.FromFault(err)
	switch fault.ReasonOf(err) {
	case fault.PreconditionNotMet:
		return special(stanza.Conflict, e.Text, "precondition-not-met")
	case fault.PayloadTooBig:
		return special(stanza.NotAcceptable, e.Text, "payload-too-big")
	case fault.NodeFull:
		return special(stanza.Conflict, e.Text, "node-full")
	}
	return e
}

// maxAtOnce bounds the items of one publication: the watchers are told of each.
const maxAtOnce = 200

// publish handles XEP-0060 section 7.1.
func (q *request) publish() *stanza.Error {
	mayPublish := q.publishes
	if q.service() {
		mayPublish = q.named // the node may not exist yet
	}
	if refusal := mayPublish(); refusal != nil {
		return refusal
	}
	options, refusal := readForm(q.whole.Find(stanza.NSPubSub, "publish-options"), publishOptions)
	if refusal != nil {
		return refusal
	}
	var items []state.Item
	all := q.action.All(stanza.NSPubSub, "item")
	if len(all) > maxAtOnce {
		return special(stanza.NotAllowed, "at most "+strconv.Itoa(maxAtOnce)+" items can be published at once", "max-items-exceeded")
	}
	for _, el := range all {
		it := state.Item{ID: el.Attr("id")}
		switch payload := el.Elements(); len(payload) {
		case 0:
		case 1:
			if payload[0].Space == stanza.NSClient { // where it is sent again its namespace would be another one
				return special(stanza.BadRequest, "the payload must have its own namespace", "invalid-payload")
			}
			if refusal := q.checkItem(it.ID, payload[0]); refusal != nil {
				return refusal
			}
			it.XML = payload[0].Append(nil)
		default:
			return special(stanza.BadRequest, "an item must have exactly one payload", "invalid-payload")
		}
		items = append(items, it)
	}
	if q.service() {
		return q.publishInService(options, items)
	}
	if len(items) == 0 {
		return special(stanza.BadRequest, "there is no item to publish", "item-required")
	}
	if v := q.view(); v != nil {
		payload := all[0].Elements()
		if len(payload) == 0 {
			return special(stanza.BadRequest, "the item has no payload", "payload-required")
		}
		return q.write(v, payload[0], func([]byte) func(*stanza.Builder) { return q.published(viewItem) })
	}
	done := func(value []byte) func(*stanza.Builder) { return q.published(state.Published(value)...) }
	return q.recordThen(func() *stanza.Error {
		if !q.own() {
			return q.propose(done, state.ContributeEntry(q.c.User(), q.node, q.asker, options, items, false))
		}
		return q.propose(done, state.PublishEntries(q.c.State(), q.c.User(), q.node, options, items...)...)
	})
}

// checkItem applies the limits of the PEP node whose items the server interprets.
func (q *request) checkItem(id string, payload *stanza.Element) *stanza.Error {
	if q.service() || q.node != choices.Node {
		return nil
	}
	return choices.CheckLimits(id, payload)
}

// publishes refuses somebody who may not publish in the node: others may if they can read it and its user lets them.
func (q *request) publishes() *stanza.Error {
	if q.own() {
		return q.named()
	}
	n, refusal := q.readable()
	if refusal != nil {
		return refusal
	}
	if !state.MayPublish(n, state.GetPerson(q.c.State(), q.c.User(), n.Name, q.asker)) {
		return stanza.NewError(stanza.Forbidden, "you may not publish here: the pubsub node's publish model or your affiliation does not allow it")
	}
	return nil
}

// published says which items a client has published.
func (q *request) published(ids ...string) func(b *stanza.Builder) {
	return func(b *stanza.Builder) {
		b.Open("publish", "", "node", q.node)
		for _, id := range ids {
			b.Leaf("item", "", "id", id)
		}
		b.Close()
	}
}

// retract handles XEP-0060 section 7.2.
func (q *request) retract() *stanza.Error {
	if refusal := q.publishes(); refusal != nil {
		return refusal
	}
	var ids []string
	for _, el := range q.action.All(stanza.NSPubSub, "item") {
		if id := el.Attr("id"); id != "" {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return special(stanza.BadRequest, "specify the item to retract", "item-required")
	}
	if v := q.view(); v != nil {
		return q.write(v, nil, nil)
	}
	n, _ := state.GetNode(q.c.State(), q.c.User(), q.node)
	notify := stanza.IsTrue(q.action.Attr("notify")) || q.action.Attr("notify") == "" && n.Config.Is(state.NotifyRetract)
	if !q.own() {
		return q.propose(nil, state.ContributeEntry(q.c.User(), q.node, q.asker, nil, nil, notify, ids...))
	}
	return q.propose(nil, state.RetractEntry(q.c.User(), q.node, notify, ids...))
}
