// Package blocking enforces blocklists (XEP-0191), privacy lists (XEP-0016) and ethical walls. The router's actors run
// its filters on every stanza that a user sends or receives.
//
// Invariants: a blocked sender gets the same response as from an unavailable recipient, and blocked presence is dropped
// silently; a user cannot send to a JID that they block; a client that fetched the list gets a push for every change,
// whichever interface made it. Package presence sends the presence updates that follow blocking and unblocking.
//
// Scenario tests are in feature/contacts/blocking/testdata and cmd/internal/scenarios/privacy_test.go.
package blocking

import (
	"sync/atomic"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	reports "muster/feature/records/reports/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Feature serves blocking lists.
type Feature struct {
	r       *router.Router
	onRules []func(*router.Ctx)
	walled  atomic.Int64 // stanzas that walls stopped
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.r.UseBarriers(reach.Barriers)
	reg.HandleIQ(router.Account, stanza.NSBlocking, "blocklist", get)
	reg.HandleIQ(router.Account, stanza.NSBlocking, "block", f.change("block"))
	reg.HandleIQ(router.Account, stanza.NSBlocking, "unblock", f.change("unblock"))
	reg.Advertise(router.Domain, stanza.NSBlocking)
	reg.Advertise(router.Account, stanza.NSBlocking)
	reg.Pipeline.SenderBlocks.Add(f.filterOut)
	reg.Pipeline.RecipientBlocks.Add(f.filterIn)
	reg.Pipeline.SessionBlocks.Add(f.accepts)
	for _, scope := range []router.Scope{router.Account, router.Domain} {
		reg.HandleIQ(scope, nsPrivacy, "query", f.privacy)
		reg.Advertise(scope, nsPrivacy)
	}
	reg.OnBind(bound)
	reg.OnBind(catchUp)
	reg.Watch(state.PrivacyTable, f.privacyChanged)
	reg.Watch(state.Lists, f.changed)
	return nil
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Counter("muster_wall_stopped_total", "Stanzas from or to users that an ethical wall stopped.", float64(f.walled.Load())),
	}
}

func get(c *router.Ctx, iq *stanza.Packet) {
	if refusal := admit(c, iq, stanza.TypeGet); refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}

	list := state.List(c.State(), c.User())
	if err := c.SetAttr(c.Session, blocklistAttr, checksum(list)); err != nil {
		c.Reply(iq.ErrorReply(stanza.FromFault(err)))
		return
	}
	c.Reply(iq.Result(render("blocklist", list)))
}

func admit(c *router.Ctx, iq *stanza.Packet, typ string) *stanza.Error {
	switch {
	case !c.Own():
		return stanza.NewError(stanza.ServiceUnavailable, "") // as for a user who does not exist
	case iq.Type != typ:
		return stanza.NewError(stanza.BadRequest, "the request must be of type "+typ)
	}
	return nil
}

// change handles block, which needs an item, and unblock, where none means all.
func (f *Feature) change(local string) router.IQHandler {
	return func(c *router.Ctx, iq *stanza.Packet) {
		refusal := admit(c, iq, stanza.TypeSet)
		var jids []jid.JID
		var told []reports.Report
		if refusal == nil {
			jids, told, refusal = parse(iq, c.User())
		}
		if refusal == nil && local == "block" && len(jids) == 0 {
			refusal = stanza.NewError(stanza.BadRequest, "specify the JIDs to block")
		}
		if refusal != nil {
			c.Reply(iq.ErrorReply(refusal))
			return
		}
		entries := []*log.Entry{state.AddEntry(c.User(), jids)}
		if local == "unblock" {
			entries[0], told = state.RemoveEntry(c.User(), jids), nil
		}
		for _, r := range told {
			entries = append(entries, reports.PutEntry(r))
		}
		c.Propose(func(c *router.Ctx, res fsm.Result) {
			f.reload(c) // the answer must not be ahead of the screens
			router.ReplyOnResult(iq, nil)(c, res)
		}, entries...)
	}
}

// parse returns the addresses of a request, and what the user has to report about them (XEP-0377 section 6).
func parse(iq *stanza.Packet, by jid.JID) (jids []jid.JID, told []reports.Report, refusal *stanza.Error) {
	payload, _ := iq.Payload()
	for _, item := range iq.Element(payload).All(stanza.NSBlocking, "item") {
		j, err := jid.Parse(item.Attr("jid"))
		if err != nil {
			return nil, nil, stanza.NewError(stanza.JIDMalformed, "an item's jid is missing or malformed")
		}
		jids = append(jids, j)
		report := item.Find(stanza.NSReporting, "report")
		if report == nil {
			continue
		}
		r := reports.Report{Reporter: by, Reported: j, Reason: report.Attr("reason"), Text: report.Find(stanza.NSReporting, "text").Text()}
		if r.Reason == "" {
			return nil, nil, stanza.NewError(stanza.BadRequest, "a spam or abuse report (XEP-0377) requires a reason attribute")
		}
		for _, id := range report.All(stanza.NSStanzaID, "stanza-id") {
			r.Messages = append(r.Messages, id.Attr("id"))
		}
		told = append(told, r)
	}
	return jids, told, nil
}

// changed pushes one change to the clients that fetched the list (XEP-0191 sections 3.3 and 3.4).
func (f *Feature) changed(ch fsm.Change) {
	owner, blocked, added, _ := state.DecodeChange(ch)
	local := "unblock"
	if added {
		local = "block"
	}
	f.r.Active(owner, func(c *router.Ctx) {
		reach.Forget(c)
		if ch.Before != nil && ch.After != nil { // it was blocked already
			return
		}
		pushBlocklist(c)
		for _, at := range c.Sessions() {
			if at.Attr(blocklistAttr) != "" {
				push(c, at, local, []jid.JID{blocked})
			}
		}
	})
}

func render(local string, jids []jid.JID) []byte {
	b := stanza.NewBuilder("").Open(local, stanza.NSBlocking)
	for _, j := range jids {
		b.Leaf("item", "", "jid", j.String())
	}
	return b.Bytes()
}
