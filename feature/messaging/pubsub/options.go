package pubsub

import (
	"context"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Who subscribes says how it wants to be told (XEP-0060 section 6.3). The options are for what comes because of the
// subscription: what a client asks for by its capabilities it gets in any case.

// everyState is how many values ShowValues has in all.
const everyState = 5

// withOptions reads the options of a subscription in el.
func (q *request) withOptions(el *stanza.Element) ([]state.Given, *stanza.Error) {
	given, refusal := readForm(el, subscription)
	ofPresence := func(o state.Given) bool {
		return o.Name == state.ShowValues && len(o.Values) > 0 && len(o.Values) < everyState || o.Name == state.Expire && slices.Contains(o.Values, state.WhilePresent)
	}
	if slices.ContainsFunc(given, ofPresence) && !q.c.Router().IsLocal(q.asker) {
		return nil, special(stanza.BadRequest, "presence-based subscription options are available to local users only", "invalid-options")
	}
	return given, refusal
}

// badOptions is the answer where an entry with options was refused.
func badOptions(err error) *stanza.Error {
	if fault.Is(err, fault.NotAcceptable) {
		return special(stanza.BadRequest, stanza.FromFault(fault.Reword(err)).Text, "invalid-options")
	}
	return fromFault(err)
}

// subscribed returns the subscription that the request is about.
func (q *request) subscribed() (s state.Subscription, refusal *stanza.Error) {
	if refusal := q.named(); refusal != nil {
		return s, q.hide(refusal)
	}
	if q.action.Attr("jid") == "" {
		return s, q.hide(special(stanza.BadRequest, "specify the subscribed JID", "jid-required"))
	}
	who, refusal := q.subscriber()
	if refusal != nil {
		return s, q.hide(stanza.NewError(stanza.Forbidden, "only the subscriber may access these options"))
	}
	if _, ok := state.GetNode(q.c.State(), q.c.User(), q.node); !ok {
		return s, unknown()
	}
	all := state.GetPerson(q.c.State(), q.c.User(), q.node, q.asker).Subscriptions
	i := slices.IndexFunc(all, func(s state.Subscription) bool { return s.JID == who })
	if i < 0 {
		return s, q.hide(special(stanza.UnexpectedRequest, "you have no such subscription", "not-subscribed"))
	}
	return all[i], nil
}

// options shows how somebody is told.
func (q *request) options() *stanza.Error {
	s, refusal := q.subscribed()
	if refusal != nil {
		return refusal
	}
	q.result(func(b *stanza.Builder) {
		b.Open("options", "", "node", q.node, "jid", s.JID.String())
		writeForm(b, q.c.State(), "form", subscription, s.Options)
		b.Close()
	})
	return nil
}

// setOptions changes it.
func (q *request) setOptions() *stanza.Error {
	s, refusal := q.subscribed()
	if refusal != nil {
		return refusal
	}
	given, refusal := q.withOptions(q.action)
	if refusal != nil {
		return refusal
	}
	q.commit(func(c *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			q.refuse(badOptions(res.Err))
			return
		}
		c.Reply(q.iq.Result(nil))
	}, state.SubscribeWithEntry(q.c.User(), q.node, s.JID, "", given))
	return nil
}

// defaultOptions shows how somebody is told who says nothing of it (XEP-0060 section 6.4).
func (q *request) defaultOptions() *stanza.Error {
	if q.node != "" {
		if _, refusal := q.readable(); refusal != nil {
			return refusal
		}
	} else if !q.known() {
		return unknown()
	}
	q.result(func(b *stanza.Builder) {
		b.Open("default", "", "node", q.node)
		writeForm(b, q.c.State(), "result", subscription, nil)
		b.Close()
	})
	return nil
}

// maxBody bounds the text that is taken out of an item, in bytes.
const maxBody = 4 << 10

// textOf returns what people can read of an item: a title, a summary, a text.
func textOf(xml []byte) string {
	payload, err := stanza.ParseElement(xml)
	if err != nil {
		return ""
	}
	var all []string
	for _, el := range payload.Elements() {
		switch el.Local {
		case "artist", "title", "summary", "text", "body":
			if text := strings.TrimSpace(el.Text()); text != "" {
				all = append(all, text)
			}
		}
	}
	text := strings.Join(all, "\n")
	for len(text) > maxBody {
		_, size := utf8.DecodeLastRuneInString(text[:maxBody+1])
		text = text[:maxBody+1-size]
	}
	return text
}

// gone ends the subscriptions of somebody here that last as long as a client is there.
func (f *Feature) gone(ch presencestore.Change) {
	r := f.reg.Router()
	if ch.After != nil || len(state.Temporary(r.State(), ch.User)) == 0 {
		return
	}
	_ = r.RunInActor(ch.User, func(c *router.Ctx) { // if the home is elsewhere it is done there
		var over []state.Lease
		for _, l := range state.Temporary(c.State(), c.User()) {
			if !f.present(l.JID) {
				over = append(over, l)
			}
		}
		if len(over) > 0 {
			c.Propose(func(*router.Ctx, fsm.Result) {}, state.LapseEntry(over)) // if it fails, lapse sees to it
		}
	})
}

// present reports whether a client is there; for a bare address, any of the user's.
func (f *Feature) present(who jid.JID) bool {
	return slices.ContainsFunc(f.reg.Router().PresenceStore().Rows(who.Bare()), func(row presencestore.Row) bool {
		return row.Session != 0 && (who.Resource == "" || who.Resource == row.Resource)
	})
}

// How often it is looked for subscriptions that are over, how many end at once, and after how many looks somebody counts as
// gone whose going nobody saw: a node that has just started knows nobody's presence.
const (
	lapsePause  = time.Minute
	lapseAtOnce = 100
	lapseLooks  = 5
)

// lapser is the job that ends expired subscriptions and notifies their subscribers.
type lapser struct {
	f      *Feature
	absent map[state.Lease]int // consecutive steps at which a temporary subscriber was offline
}

func (j *lapser) begin() func() {
	j.absent = nil
	return nil
}

func (j *lapser) step(ctx context.Context) (bool, error) {
	r := j.f.reg.Router()
	over := state.Lapsed(r.State(), r.State().Clock().Capped(time.Now()), lapseAtOnce)
	ended := len(over)
	missed := map[state.Lease]int{}
	for _, l := range state.Temporary(r.State(), jid.JID{}) {
		if j.f.present(l.JID) {
			continue
		}
		if missed[l] = j.absent[l] + 1; missed[l] >= lapseLooks && len(over) < 2*lapseAtOnce {
			over = append(over, l)
		}
	}
	if len(over) > 0 {
		if err := r.Propose(ctx, state.LapseEntry(over)); err != nil {
			return false, err
		}
	}
	j.absent = missed
	for _, l := range over[:ended] {
		r.RoutePacket(ofSubscription(l.User, l.Node, l.JID, "none"))
	}
	return false, nil
}
