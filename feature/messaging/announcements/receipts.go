package announcements

import (
	"context"
	"strconv"
	"strings"
	"sync"

	"muster/feature/messaging/announcements/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/jobs"
	"muster/router/stanza"
)

const (
	idPrefix    = "announcement-"
	maxReceipts = 200 // in one log entry
)

// receipts holds confirmations until they are in the log, so that no session waits for the write.
type receipts struct {
	mu        sync.Mutex
	unwritten map[state.Recipient]uint64
	wake      jobs.Signal
}

// requestReceipt sends a ping behind the announcements. Every client must answer it, if only with an error (RFC 6120
// section 8.2.3), whereas stream management is optional.
func requestReceipt(c *router.Ctx, at *router.Attached) {
	id, ping := idPrefix+strconv.FormatUint(lastSent(at), 10), stanza.NewBuilder("").Leaf("ping", stanza.NSPing).Bytes()
	c.DeliverUnfiltered(at, stanza.WithInner(stanza.KindIQ, stanza.TypeGet, id, jid.JID{Domain: at.JID.Domain}, at.JID, ping))
}

// takeReceipt watches a client's stanzas for the answer to that ping.
func (f *Feature) takeReceipt(c *router.Ctx, p *stanza.Packet) {
	digits, ours := strings.CutPrefix(p.ID, idPrefix)
	if !ours || p.Kind != stanza.KindIQ || p.IsRequest() || !c.Own() || !p.To.IsZero() && p.To != (jid.JID{Domain: c.User().Domain}) {
		return
	}
	id, err := strconv.ParseUint(digits, 10, 64)
	who, exists := state.RecipientOf(c.State(), c.User().String())
	if err == nil && exists && id <= lastSent(c.Session) && id > f.received(c.User()) {
		f.receipts.mu.Lock()
		defer f.receipts.mu.Unlock()
		f.receipts.unwritten[who] = id
		f.receipts.wake.Send()
	}
}

// received returns the ID of the last announcement that a user has confirmed.
func (f *Feature) received(u jid.JID) uint64 {
	who, _ := state.RecipientOf(f.r.State(), u.String())
	f.receipts.mu.Lock()
	unwritten := f.receipts.unwritten[who] // first, because it is deleted after the write
	f.receipts.mu.Unlock()
	return max(unwritten, state.Received(f.r.State(), who.Name))
}

func (f *Feature) writeReceipts(ctx context.Context) (more bool, err error) {
	batch := f.receipts.batch()
	if len(batch) == 0 {
		return false, nil
	}
	if err := f.r.Propose(ctx, state.DeliveredEntry(batch...)); err != nil {
		return false, err
	}
	f.receipts.mu.Lock()
	defer f.receipts.mu.Unlock()
	for _, r := range batch {
		if f.receipts.unwritten[r.Recipient] == r.ID {
			delete(f.receipts.unwritten, r.Recipient)
		}
	}
	return true, nil
}

func (r *receipts) batch() (some []state.Receipt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for who, id := range r.unwritten {
		if some = append(some, state.Receipt{Recipient: who, ID: id}); len(some) == maxReceipts {
			break
		}
	}
	return some
}
