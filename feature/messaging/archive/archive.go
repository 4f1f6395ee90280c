// Package archive serves message archive queries (MAM: XEP-0313 with its extensions, XEP-0059) and archiving
// preferences (XEP-0441).
//
// Invariants: only the owner's clients can read an archive. A page's messages come from one consistent view and are
// sent in order, before the final IQ result. They match the archived bytes, plus the archive ID, except for retracted
// and corrected messages and the addressing of room messages. Queries run outside the actor and are bounded in work and
// size, apart from one scan for retractions and corrections per actor.
//
// Scenario tests are in feature/messaging/archive/testdata and cmd/internal/scenarios/archive_test.go.
package archive

import (
	"context"

	roster "muster/feature/contacts/roster/state"
	"muster/feature/messaging/archive/state"
	"muster/feature/messaging/authorship"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// The name spaces of service discovery besides the protocol's own (XEP-0313 section 8).
const (
	nsExtended  = stanza.NSMAM + "#extended"
	nsGroupchat = stanza.NSMAM + "#groupchat-field"
)

// PageSize is the setting for pages whose size the client leaves open.
var PageSize = config.Int("archive.page_size", 50, 1, MaxPage, config.Cluster,
	"Default page size for message archive (MAM) queries, in messages.")

// Bounds of a page.
const (
	MaxPage   = 250       // messages; a client that wants more gets so many
	pageBytes = 256 << 10 // of stanzas, unless the first alone is larger: it fits into every session's queue
)

// Feature serves archives.
type Feature struct {
	external External // nil: none
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	reg.Pipeline.SenderPolicy.Add(func(c *router.Ctx, p *stanza.Packet) *stanza.Error { return RefuseForward(c, p, p.To) })
	if reg.Router().Messages() == nil {
		return nil // no message log: nothing is archived
	}
	for name, h := range map[string]router.IQHandler{"query": f.query, "metadata": f.metadata, "prefs": prefs} {
		reg.HandleIQ(router.Account, stanza.NSMAM, name, ownOnly(h))
	}
	for _, scope := range []router.Scope{router.Domain, router.Account} { // some clients look at one only
		reg.Advertise(scope, stanza.NSMAM, nsExtended, nsGroupchat, nsText)
	}
	reg.Advertise(router.Account, stanza.NSRSM)
	reg.Pipeline.Rewrite.Add(authorship.FromUser)
	reg.Parts.Bound = func(user jid.JID) []byte {
		if f.external != nil && f.external.Continues(reg.Router().Messages(), user.String()) {
			return nil // a login must not wait for the external archive
		}
		first, last, ok := message.Ends(reg.Router().Messages(), user.String())
		return ends(user.String(), first, last, ok)
	}
	return nil
}

// Keeps reports whether owner's archive keeps a message that is from or to
// another address, a full one if the message names it.
func Keeps(live *config.Live, control fsm.Reader, owner, other jid.JID) bool {
	return state.Keeps(live, control, owner.Bare().String(), other, func() bool {
		item, ok := roster.Get(control, owner, other)
		return ok && !item.Hidden
	})
}

// ownOnly keeps others out (XEP-0313 section 9.1).
func ownOnly(h router.IQHandler) router.IQHandler {
	return func(c *router.Ctx, iq *stanza.Packet) {
		if !c.Own() {
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "only the owner may access this archive")))
			return
		}
		h(c, iq)
	}
}

// Authors reports whether the reader of a room's archive may see the real JID of a message's author.
type Authors func(m *message.Message) bool

// Serve answers a request for the archive of a place, in its actor: a room's. The
// caller has seen to it that the sender may read it. False: it is no such request. sent is called with each page.
func (f *Feature) Serve(c *router.Ctx, iq *stanza.Packet, authors Authors, sent func(*router.Ctx, []message.Message)) bool {
	payload, _ := iq.Payload()
	switch {
	case payload.Space != stanza.NSMAM || !iq.IsRequest():
		return false
	case payload.Local == "query":
		f.serveQuery(c, iq, authors, sent)
	case payload.Local == "metadata":
		f.metadata(c, iq)
	default:
		return false
	}
	return true
}

func (f *Feature) query(c *router.Ctx, iq *stanza.Packet) { f.serveQuery(c, iq, nil, nil) }

// serveQuery answers a query. authors and sent are nil for a user's archive.
func (f *Feature) serveQuery(c *router.Ctx, iq *stanza.Packet, authors Authors, sent func(*router.Ctx, []message.Message)) {
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	if iq.Type == stanza.TypeGet {
		c.Reply(iq.Result(queryForm()))
		return
	}
	req, refusal := parseQuery(el, c.User(), int(PageSize.Get(c.State(), 0)))
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	if !c.Own() && req.With != "" { // whose message it is may be a secret of the room
		c.Reply(iq.ErrorReply(badRequest("specify an occupant JID, such as " + c.User().String() + "/nickname")))
		return
	}
	if !c.Own() {
		req.Match = WithinWalls(c.Router(), iq.From, req.Match)
		req.readable = WithinWalls(c.Router(), iq.From, nil)
	}
	var page message.Page
	index, room := revisionsOf(c), !c.Own()
	f.read(c, iq, func(ctx context.Context, r fsm.Reader) (err error) {
		page, err = index.read(ctx, r, req, room)
		for i := 0; room && i < len(page.Messages); i++ {
			m := &page.Messages[i]
			m.XML = AsRoomMessage(m, authors(m))
		}
		return err
	}, func(c *router.Ctx) {
		for _, p := range results(&page, req, c.User(), iq.From) {
			if c.Own() {
				c.Deliver(c.Session, p)
			} else {
				c.Route(p)
			}
		}
		if sent != nil {
			sent(c, page.Messages)
		}
		c.Reply(iq.Result(fin(&page, req.Last, c.ReadOnly())))
	})
}

func (f *Feature) metadata(c *router.Ctx, iq *stanza.Packet) {
	if iq.Type != stanza.TypeGet {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "a metadata request must be an IQ of type get")))
		return
	}
	var (
		first, last message.Message
		ok          bool
	)
	owner := c.User().String()
	f.read(c, iq, func(_ context.Context, r fsm.Reader) error {
		first, last, ok = message.Ends(r, owner)
		return nil
	}, func(c *router.Ctx) {
		c.Reply(iq.Result(ends(owner, first, last, ok)))
	})
}

// ends says where an archive begins and ends; of an empty one (ok is false) it says no more than that there is one.
func ends(owner string, first, last message.Message, ok bool) []byte {
	b := stanza.NewBuilder("").Open("metadata", stanza.NSMAM)
	if ok {
		b.Leaf("start", "", "id", first.ID(owner), "timestamp", stamp(first.Time))
		b.Leaf("end", "", "id", last.ID(owner), "timestamp", stamp(last.Time))
	}
	return b.Bytes()
}

// read is view for a request. done runs if work succeeded; if not, the request is refused.
func (f *Feature) read(c *router.Ctx, iq *stanza.Packet, work func(ctx context.Context, r fsm.Reader) error, done func(c *router.Ctx)) {
	f.view(c, work, func(c *router.Ctx, err error) {
		if err != nil {
			c.Reply(iq.ErrorReply(stanza.FromFault(err)))
			return
		}
		done(c)
	})
}

// view runs work on one view of the message log, outside the actor: the disk may be slow.
func (f *Feature) view(c *router.Ctx, work func(ctx context.Context, r fsm.Reader) error, done func(c *router.Ctx, err error)) {
	messages, owner := c.Messages(), c.User().String()
	c.Async(func(ctx context.Context) error { return f.ReadView(ctx, messages, owner, work) }, done)
}

// ReadView runs work on one view of the message log, which continues in the external archive.
func (f *Feature) ReadView(ctx context.Context, messages fsm.Reader, owner string, work func(ctx context.Context, r fsm.Reader) error) (err error) {
	r, release, err := fsm.Consistent(messages)
	if err != nil {
		return err
	}
	defer func() { // also if work does not return: the store waits for its views
		if late := release(); err == nil {
			err = late
		}
	}()
	if f.external != nil {
		return f.external.ReadArchive(ctx, r, owner, work)
	}
	return work(ctx, r)
}

func prefs(c *router.Ctx, iq *stanza.Packet) {
	owner := c.User().String()
	answer := func(c *router.Ctx) { c.Reply(iq.Result(renderPrefs(state.Get(c.State(), owner)))) }
	if iq.Type == stanza.TypeGet {
		answer(c)
		return
	}
	payload, _ := iq.Payload()
	p, refusal := parsePrefs(iq.Element(payload))
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	c.Propose(router.ReplyOnResult(iq, func(c *router.Ctx, _ fsm.Result) { answer(c) }), state.SetEntry(c.User(), p))
}
