package move

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	"muster/feature/peering"
	"muster/feature/peering/move/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router/stanza"
)

// An offline message is copied as such and archived again by the receiving cluster. So the copy of the archive
// stops at the first offline message that is not copied yet, and the receiver skips those that it has.

const (
	batchMessages = 256       // in one call
	batchBytes    = 512 << 10 // of their stanzas, unless the first alone is larger
	maxOffline    = 50_000    // for one user: above any offline.max_messages, so that no copy is refused
)

// copyLimit returns the highest message number for a copy pass that starts now. While the account is here, messages can
// arrive faster than the peer confirms them, so the pass leaves new ones to the next. Once the account has left, new
// messages go to the outbound queue, and the last pass has no limit.
func (f *Feature) copyLimit(m *state.Move) uint64 {
	if user.Departing(f.r.State(), m.User) {
		return math.MaxUint64
	}
	return message.Last(f.r.Messages())
}

// copyMessages sends the offline and archived messages up to copyLimit that the target lacks.
func (f *Feature) copyMessages(ctx context.Context, m *state.Move) (err error) {
	// An empty entry brings this node's message log up to date.
	if err := f.write(ctx, message.TakenEntry(nil, nil)); err != nil {
		return err
	}

	limit := f.copyLimit(m)
	for done := false; !done && err == nil; {
		if err = f.copyOffline(ctx, m, limit); err == nil {
			done, err = f.copyArchive(ctx, m, limit)
		}
	}
	return err
}

// eachOffline calls fn for the messages that were accepted for the account here, in order, until it returns false.
// What was queued for a peer is left to the outbound queue.
func (f *Feature) eachOffline(m *state.Move, fn func(*message.Message) bool) {
	r := f.r.Messages()
	for _, n := range message.Queue(r, m.User) {
		if stored, ok := message.ByNumber(r, n); ok && !stored.ForPeer && !fn(&stored) {
			return
		}
	}
}

// uncopied reports whether only this cluster has an offline message. Copies carry the ID of the move that made them.
func uncopied(m *state.Move, stored *message.Message) bool {
	return stored.Number > m.Forwarded && stored.SenderID() != m.Id
}

// copyOffline sends the offline messages with numbers up to limit that the peer lacks.
func (f *Feature) copyOffline(ctx context.Context, m *state.Move, limit uint64) error {
	for {
		batch, size, last := messageBatch{ref: refOf(m)}, 0, m.Forwarded
		f.eachOffline(m, func(stored *message.Message) bool {
			if stored.Number <= limit && uncopied(m, stored) {
				out := f.outgoing(m, stored)
				_, out.Archived = message.ByID(f.r.Messages(), m.User, out.ID)
				batch.Offline, size, last = append(batch.Offline, out), size+len(out.XML), stored.Number
			}
			return len(batch.Offline) < batchMessages && size < batchBytes
		})
		if len(batch.Offline) == 0 {
			return nil
		}
		if err := f.submit(ctx, m.Peer, methodMessages, batch); err != nil {
			return err
		}
		if err := f.update(ctx, m, func(m *state.Move) { m.Forwarded, m.Messages = last, m.Messages+uint64(len(batch.Offline)) }); err != nil {
			return err
		}
	}
}

// copyArchive sends the archive from where it stopped, up to the message number limit.
// done is false if it has reached an offline message that is not copied yet.
func (f *Feature) copyArchive(ctx context.Context, m *state.Move, limit uint64) (done bool, err error) {
	for after := m.Archived; ; after = m.Archived {
		q := message.Query{Owner: m.User, After: after, Max: batchMessages, MaxBytes: batchBytes}
		page, err := f.accounts.ReadArchive(ctx, q)
		if fault.Is(err, fault.NotFound) && after != "" { // retention has deleted that message, and so all before it
			q.After = ""
			page, err = f.accounts.ReadArchive(ctx, q)
		}
		if err != nil {
			return false, &fault.Error{Code: fault.Unavailable, Op: "move.copy", Text: "the archive cannot be read: " + fault.Public(err), Err: err}
		}
		if i := slices.IndexFunc(page.Messages, func(stored message.Message) bool { return stored.Number > limit }); i >= 0 {
			page.Messages, page.Complete = page.Messages[:i], true
		}
		batch, offline, fresh := messageBatch{ref: refOf(m)}, message.Queue(f.r.Messages(), m.User), uint64(0)
		for i := range page.Messages {
			stored := &page.Messages[i]
			_, waits := slices.BinarySearch(offline, stored.Number)
			if waits && !stored.ForPeer && uncopied(m, stored) {
				break
			}
			if batch.Archived = append(batch.Archived, f.outgoing(m, stored)); !waits {
				fresh++
			}
		}
		if n := len(batch.Archived); n > 0 {
			if err := f.submit(ctx, m.Peer, methodMessages, batch); err != nil {
				return false, err
			}
			if err := f.update(ctx, m, func(m *state.Move) { m.Archived, m.Messages, m.Problem = batch.Archived[n-1].ID, m.Messages+fresh, "" }); err != nil {
				return false, err
			}
		}
		if whole := len(batch.Archived) == len(page.Messages); !whole || page.Complete {
			return whole, nil
		}
	}
}

func (f *Feature) outgoing(m *state.Move, stored *message.Message) storedMessage {
	out := storedMessage{ID: stored.ID(m.User), Time: stored.Time, XML: stored.XML, Sent: stored.To != m.User}
	if p, err := stanza.ParsePacket(stored.XML); err == nil {
		out.XML = f.aliases.MapStanza(p, true).AppendTo(nil)
	}
	return out
}

// dropOffline empties the offline queue of an account that has left. A message that no other cluster has bounces.
func (f *Feature) dropOffline(ctx context.Context, m *state.Move) error {
	var numbers []uint64
	f.eachOffline(m, func(stored *message.Message) bool {
		numbers = append(numbers, stored.Number)
		if p, err := stanza.ParsePacket(stored.XML); err == nil && uncopied(m, stored) {
			if bounce := p.ErrorReply(stanza.NewError(stanza.RemoteServerNotFound, "the recipient is on the cluster "+m.PeerName+", which cannot be reached")); bounce != nil {
				f.r.RoutePacket(bounce)
			}
		}
		return true
	})
	for part := range slices.Chunk(numbers, batchMessages) {
		if err := f.write(ctx, message.TakenEntry([]message.Taken{{Owner: m.User, Numbers: part}}, nil)); err != nil {
			return err
		}
	}
	return nil
}

func (f *Feature) takeMessages(ctx context.Context, from peering.Peer, in *messageBatch) (nothing, error) {
	r := f.r.State()
	m, err := f.incoming(from, in.ref)
	if own := state.Finished(r, in.User); own.GetPhase() == state.Cancelled && own.Id == in.ID && own.Peer == from.ID && !own.Incoming && len(in.Archived) == 0 {
		m, err = own, nil // the target returns what it has accepted
	}
	switch {
	case err != nil:
		return nothing{}, err
	case len(in.Offline)+len(in.Archived) > batchMessages, len(in.Transfers) > batchTransfers:
		return nothing{}, fault.New(fault.TooLarge, string(methodMessages), m.User, "the peer cluster sent more messages in one request than the protocol allows, so it was rejected; check that both clusters run compatible releases")
	case len(in.Offline) > 0 && !user.Exists(r, m.User):
		return nothing{}, errNoAccount(m)
	}
	if len(in.Transfers) > 0 {
		return nothing{}, f.takeTransfers(ctx, m, in.Transfers)
	}
	var entries []*log.Entry
	held := compliance.Held(r)
	for i, stored := range slices.Concat(in.Offline, in.Archived) {
		p, err := stanza.ParsePacket(stored.XML)
		if err != nil || p.Kind != stanza.KindMessage {
			if i < len(in.Offline) && err == nil {
				continue // a subscription stanza, whose effect is in the roster
			}
			return nothing{}, fault.New(fault.BadRequest, string(methodMessages), m.User, "the user's move failed, because the source cluster sent a malformed message stanza; check that both clusters run compatible releases")
		}
		if p = f.aliases.MapStanza(p, false); i < len(in.Offline) {
			entries = append(entries, preserve.OfflineEntry(held, offlinePut(m, p, stored)))
		} else if e := f.archiveEntry(m, p, stored); e != nil {
			entries = append(entries, e)
		}
	}
	if err := writeTo(ctx, preserve.ImportLog{Router: f.r}.Propose, entries); err != nil || !m.Incoming {
		return nothing{}, err
	}
	return nothing{}, f.update(ctx, m, func(m *state.Move) { m.Messages += uint64(len(entries)) })
}

func origin(m *state.Move, stored storedMessage) message.Origin {
	return message.Origin{ID: fmt.Sprintf("move-%x-%s", m.Id, stored.ID)}
}

// other returns the bare JID of the user's correspondent. A message without an address is the user's own.
func other(m *state.Move, p *stanza.Packet, sent bool) string {
	if sent {
		return cmp.Or(p.To.Bare().String(), m.User)
	}
	return cmp.Or(p.From.Bare().String(), m.User)
}

func offlinePut(m *state.Move, p *stanza.Packet, stored storedMessage) message.Put {
	p = p.Delayed(jid.MustParse(m.User).Domain, stored.Time)
	return message.Put{From: other(m, p, false), To: m.User, XML: p.AppendTo(nil), KeepReceived: stored.Archived,
		Origin: origin(m, stored), Limit: maxOffline, SenderID: m.Id, RecipientID: rand.Uint64()}
}

// archiveEntry returns nil for a message that was copied as an offline message.
func (f *Feature) archiveEntry(m *state.Move, p *stanza.Packet, stored storedMessage) *log.Entry {
	with := other(m, p, stored.Sent)
	if _, have := message.ByOrigin(f.r.Messages(), with, origin(m, stored)); have {
		return nil
	}
	return message.PastEntry(message.Past{Owner: m.User, Other: with, Sent: stored.Sent, ID: stored.ID, Time: stored.Time, XML: p.AppendTo(nil)})
}

// write proposes entries to the message log and returns the first failure.
func (f *Feature) write(ctx context.Context, entries ...*log.Entry) error {
	return writeTo(ctx, f.r.MessageLog().Propose, entries)
}

func writeTo(ctx context.Context, propose func(context.Context, ...*log.Entry) ([]fsm.Result, error), entries []*log.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	results, err := propose(ctx, entries...)
	for _, res := range results {
		err = cmp.Or(err, res.Err)
	}
	return err
}
