// Package inbox serves a user's conversation list (XEP-0430): the last message, the unread and mention counts and the
// pending room invitations of each chat and MUC room.
//
// The list has no state of its own. Each request derives it from the archives, read markers (XEP-0490) and bookmarks
// (XEP-0402), so it costs nothing per message, is the same on every node, and follows retention, renames and moves.
//
// Invariants: only the owner's clients can read it; it shows a room only to a user who may read the room's archive;
// a page reads a bounded number of messages; paging returns each conversation once, even while messages arrive.
//
// Scenario tests are in cmd/internal/scenarios/inbox_test.go.
package inbox

import (
	"cmp"
	"context"

	"muster/feature/messaging/rooms"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

const (
	nsInbox   = "urn:xmpp:inbox:1"
	nsDetails = stanza.NSMusterInbox
)

// Feature serves conversation lists.
type Feature struct{ rooms *rooms.Feature }

// New returns the feature.
func New(muc *rooms.Feature) *Feature { return &Feature{muc} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	if reg.Router().Messages() == nil {
		return nil // no message log: nothing is archived
	}
	reg.HandleIQ(router.Account, nsInbox, "inbox", f.query)
	reg.HandleIQ(router.Account, nsDetails, "former-jids", queryFormerJIDs)
	reg.Advertise(router.Account, nsInbox)
	return nil
}

func (f *Feature) query(c *router.Ctx, iq *stanza.Packet) {
	req, refusal := parseRequest(iq)
	if !c.Own() {
		refusal = stanza.NewError(stanza.Forbidden, "only the owner may access this conversation list")
	}
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	var result page
	a, messages := newAccount(c, f.rooms), c.Messages()
	c.Async(func(ctx context.Context) (err error) {
		result, err = a.readConsistently(ctx, messages, req)
		return err
	}, func(c *router.Ctx, err error) {
		if err != nil {
			c.Reply(iq.ErrorReply(stanza.FromFault(err)))
			return
		}
		f.recordAndSend(c, iq, req, &result)
	})
}

// recordAndSend sends a page. Previews of rooms are history, and are left out if their compliance record fails.
func (f *Feature) recordAndSend(c *router.Ctx, iq *stanza.Packet, req request, result *page) {
	var records []*log.Entry
	for _, e := range result.entries {
		if e.room != nil && e.preview != nil && req.messages {
			if record := f.rooms.HistoryEntry(e.room.JID, iq.From, e.preview.Time, e.previewUntil); record != nil {
				records = append(records, record)
			}
		}
	}
	send := func(c *router.Ctx, unrecorded error) {
		for _, e := range result.entries {
			inner := e.render(iq.ID, c.User(), req.messages && (e.room == nil || unrecorded == nil))
			c.Deliver(c.Session, stanza.WithInner(stanza.KindMessage, "", "", c.User(), iq.From, inner))
		}
		c.Reply(iq.Result(result.fin(req)))
	}
	if len(records) == 0 {
		send(c, nil)
		return
	}
	messages := c.Router().MessageLog()
	c.Async(func(ctx context.Context) error {
		results, err := messages.Propose(ctx, records...)
		for _, res := range results {
			err = cmp.Or(err, res.Err)
		}
		return err
	}, send)
}
