// Package message makes acknowledged messages durable. It decides which messages are persisted, writes them to the
// message log before acknowledging them to the sender, and offers them to the recipient until a client acknowledges
// them (XEP-0160, XEP-0313 section 5.1.1, XEP-0334, XEP-0359).
//
// Invariants: the server is responsible for a persisted message once it is committed, and the sender gets exactly one
// error if it is not committed; the message is delivered to every eligible client in log order, and only from the log;
// it stays pending until one client acknowledges it.
//
// Scenario tests are in feature/messaging/message/testdata, cmd/internal/scenarios/persisted_messages_test.go,
// cmd/internal/scenarios/large_message_test.go, cmd/internal/scenarios/planned_stop_test.go and
// cmd/internal/scenarios/takeover_test.go.
package message

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"time"

	"muster/feature/messaging/message/origin"
	"muster/feature/messaging/message/state"
	"muster/feature/records/capture"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Archiving says whether an account's archive keeps a message that is from or to another address.
type Archiving func(live *config.Live, control fsm.Reader, owner, other jid.JID) bool

// Feature keeps messages.
type Feature struct {
	r         *router.Router
	archive   Archiving
	taken     *collector
	passing   passing
	journal   Journal
	records   *capture.Recorder
	retention *Retention // nil without a Host
}

var _ router.MessageStore = (*Feature)(nil)

// New returns the feature; archive nil: every account keeps everything.
func New(archive Archiving) *Feature {
	if archive == nil {
		archive = func(*config.Live, fsm.Reader, jid.JID, jid.JID) bool { return true }
	}
	return &Feature{archive: archive}
}

// UseRecorder has messages recorded for compliance. Call it before Setup.
func (f *Feature) UseRecorder(r *capture.Recorder) { f.records = r }

// MessageState implements router.MessageStateful.
func (*Feature) MessageState() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	if f.r.MessageLog() == nil {
		return nil // no message log: all messages are live
	}
	f.taken = newCollector(f.r.MessageLog().Propose)
	reg.Parts.MessageStore = f
	reg.Parts.Recorder = recorder{f.taken, f.r.Messages()}
	reg.Parts.CopyNumber = copyNumber
	reg.OnCall(askUndeliverable, f.onUndeliverable)
	reg.Pipeline.Rejected.Add(f.rejected)
	reg.OnUnbind(f.ended)
	reg.Watch(state.Sessions, f.recordChanged)
	reg.OnStop(f.taken.stop)
	f.setupRetention(reg)
	reg.AdvertiseWhile(func() bool { return f.r.Live().Bool(offlineEnabled) }, router.Domain, stanza.NSOffline)
	reg.Advertise(router.Account, stanza.NSStanzaID)
	return nil
}

// Entry implements router.MessageStore.
func (f *Feature) Entry(c *router.Ctx, p *stanza.Packet) *log.Entry {
	return f.entryIfKept(c, p, c.Own())
}

// entryIfKept is Entry. enters: the message enters the cluster here, so it has no compliance record yet.
func (f *Feature) entryIfKept(c *router.Ctx, p *stanza.Packet, enters bool) *log.Entry {
	how := lasting(p)
	if how == live || p.Number != 0 || c.Own() && !f.keepsFor(p) {
		return nil
	}
	if f.suppressed(c, p.To) {
		if c.User() == p.To.Bare() { // the recipient's home decides
			f.unkept(p, tracing.Refused, reasonNoOffline.Text())
		}
		return nil
	}
	return f.entry(c, p, how == archived && !furtherCopy(c, p), enters)
}

// BatchLimit implements router.MessageStore. Each message allows one less to wait than the one before it, so that all behind one
// that is refused are refused. They are few enough for that to refuse nothing, unless others fill the offline queue in the same moment.
func (f *Feature) BatchLimit(c *router.Ctx, to jid.JID) int {
	if f.r.Resolve(to).Class == router.ServiceJID {
		return 1 // the service writes them, and must receive them in order
	}
	if user.ArrivalOf(c.State(), to.String()) != user.NotArriving {
		return 1 // whether a message is held depends on the one before it
	}
	room := f.queueLimit(to) - len(state.Queue(c.Messages(), to.String()))
	return (room + 1) / 2
}

// keepsFor reports whether the sender's home keeps a message that lasts. What it does not keep goes to the recipient's home,
// which may know better than this one whether the message is wanted, and keeps it then.
func (f *Feature) keepsFor(p *stanza.Packet) bool {
	to := p.To.Bare()
	switch class := f.r.Resolve(to).Class; {
	case class == router.RemoteJID:
		return true // it waits until the other server has it
	case class != router.LocalJID || to.Local == "":
	case !f.r.IsUser(to):
		f.unkept(p, tracing.Refused, reasonNoUser.Text())
	case p.MessageType() == stanza.TypeNormal && p.To.Resource != "" && !f.online(p.To): // as RFC 6121 section 8.5 has it
		f.unkept(p, tracing.Left, reasonNoResource.Text())
	default:
		v := f.r.Accepts(to, p)
		if v.Passes() {
			return true
		}

		what, reason := f.refusal(p, v)
		f.unkept(p, what, reason)
	}
	return false
}

// entry is the log entry for a message.
func (f *Feature) entry(c *router.Ctx, p *stanza.Packet, archive, enters bool) *log.Entry {
	return state.PutEntry(f.put(c, p, archive, enters))
}

func (f *Feature) put(c *router.Ctx, p *stanza.Packet, archive, enters bool) state.Put {
	from, to := p.From.Bare(), p.To.Bare()
	var ids [16]byte
	_, _ = rand.Read(ids[:]) // never fails
	put := state.Put{
		From: from.String(), To: to.String(), XML: p.AppendTo(make([]byte, 0, p.Size())), ForPeer: f.r.IsPeer(to),
		SenderID: binary.BigEndian.Uint64(ids[:8]), RecipientID: binary.BigEndian.Uint64(ids[8:]),
		Limit: f.entryLimit(c, p.To), Check: f.checkAccounts(c, from, to),
	}
	if id := c.Transfer(); id.Time != 0 { // the peer has applied the origin-id
		put.TransferTime, put.TransferID = id.Time, id.ID
	} else {
		put.Origin = origin.Of(c, p, p.From.Resource)
	}
	if archive {
		put.KeepSent, put.KeepReceived = f.archives(c, from, p.To), f.archives(c, to, p.From)
	}
	if holds(c, put.From, put.To) {
		put.Hold = holdID(c.State(), put.To)
	}
	if enters {
		put.Record = f.records.Attachment(c, p)
	}
	if c.Session != nil && !c.IsCopy() {
		put.Session, put.Input, put.Claims = c.Session.ID, c.Session.Input(), c.Session.Claims()
		put.Follows = c.OrderToken(to) != router.Token{}
		put.Refusals = refusals(c)
	}
	f.passing.put(put.SenderID, p)
	return put
}

// archives reports whether somebody is a user whose archive keeps what is from or to another address.
func (f *Feature) archives(c *router.Ctx, owner, other jid.JID) bool {
	return f.r.IsLocal(owner) && f.archive(f.r.Live(), c.State(), owner, other)
}

// refusals returns what the session's client may not have of errors for its
// messages: the message that is kept now counts them as handled.
func refusals(c *router.Ctx) [][]byte {
	ps := c.Session.Bounces()
	if len(ps) == 0 {
		return nil
	}
	if !state.Recorded(c.Messages(), c.Session.ID) {
		c.Session.ClearBounces()
		return nil
	}
	return written(ps)
}

// online reports whether a resource is available anywhere.
func (f *Feature) online(full jid.JID) bool {
	for _, row := range f.r.PresenceStore().Heads(full.Bare()) {
		if row.Resource == full.Resource && row.Session != 0 {
			return true
		}
	}
	return false
}

// Written implements router.MessageStore.
func (f *Feature) Written(c *router.Ctx, p *stanza.Packet, res fsm.Result) (router.Written, error) {
	number, repeat := state.PutResult(res.Value)
	if fault.Is(res.Err, fault.Stale) {
		return router.Written{}, res.Err
	}
	if res.Err != nil {
		var known bool
		if number, known = writtenBefore(c, p); !known {
			f.outcome(p, 0, res.Err)
			return router.Written{}, res.Err
		}
	}
	if number == 0 {
		number, _ = writtenBefore(c, p)
	}
	f.outcome(p, number, nil)
	w := router.Written{Number: number, Sent: p}
	switch {
	case repeat == state.SameOrigin:
		w.Sent = nil // the client sent it again; who should have it has it
	case c.Own() && len(c.Sessions()) > 1:
		if m, ok := state.ByNumber(c.Messages(), number); ok {
			w.Sent = withID(p, c.User(), m.ID(c.User().String()))
			if f.copiesSent(&m, p) {
				w.Sent.Number = number
			}
		}
	}
	return w, nil
}

// writtenBefore finds a message whose proposal failed and that stands in the log all
// the same: its outcome was not known, or the client sent it before.
func writtenBefore(c *router.Ctx, p *stanza.Packet) (number uint64, ok bool) {
	if !c.Own() {
		return 0, false
	}
	for later := range uint64(router.MaxSessionBatch) { // it stands in the log next to those that were written with it
		last, known := state.ByInput(c.Messages(), c.Session.ID, c.Session.Input()+later)
		if !known {
			continue
		}
		if m, ok := state.ByNumber(c.Messages(), last-later); later == 0 || ok && bytes.Equal(m.XML, p.AppendTo(nil)) {
			return last - later, true
		}
	}
	if o := origin.Of(c, p, p.From.Resource); o.ID != "" {
		return state.ByOrigin(c.Messages(), p.From.Bare().String(), o)
	}
	return 0, false
}

// ended forgets a session, which may be on record.
func (f *Feature) ended(c *router.Ctx, _ bool) {
	if !c.Session.NodeDown() { // else its client may go on at another node
		f.taken.forget(c.Session.ID, c.Session.Claims())
	}
}

// Arrived implements router.MessageStore.
func (f *Feature) Arrived(ch fsm.Change) *router.Arrival {
	m, ok := state.DecodeNew(ch)
	if !ok {
		return nil
	}
	to, err := jid.Parse(m.To)
	if err != nil {
		return nil
	}
	from, _ := jid.Parse(m.From) // an alias is no JID, and has no actor

	passing := f.passing.pop(m.SenderID())
	if passing != nil {
		from = passing.From
	}
	parse := func() *stanza.Packet {
		if passing != nil {
			return passing
		}
		p, _ := stanza.ParsePacket(m.XML) // it was valid when it was taken
		return p
	}

	received := func(c *router.Ctx) *stanza.Packet {
		p := parse()
		if p == nil || m.ForOtherAccount(c.State()) || outOfTurn(c, m, p.To) {
			return nil
		}
		return ofArchive(p, m, c.User())
	}
	sent := func(c *router.Ctx) *stanza.Packet {
		if !slices.ContainsFunc(c.Sessions(), c.WantsCopies) {
			return nil
		}
		p := parse()
		if p == nil || p.From.Bare() != c.User() || !f.copiesSent(m, p) || c.RoutedAsTransient(p) {
			return nil
		}
		return ofArchive(p, m, c.User())
	}
	return &router.Arrival{To: to, Follows: router.Token{Session: m.Session, Input: m.Input}, Packet: received, From: from, Sent: sent}
}

// outOfTurn reports whether a message is addressed to a client that is not available yet, while earlier ones of the same
// sender wait for a client: it waits with them, since messages of one sender to one user come in order (RFC 6120 section 10.1).
func outOfTurn(c *router.Ctx, m *state.Message, to jid.JID) bool {
	if to.Resource == "" {
		return false
	}
	at := c.Addressee(to)
	if at == nil || at.Available() || slices.ContainsFunc(c.Sessions(), (*router.Attached).Eligible) {
		return false
	}
	return slices.ContainsFunc(state.OwnQueue(c.State(), c.Messages(), c.User().String()), func(n uint64) bool {
		if n >= m.Number || at.DeliveredEarly(n) || c.RecentlyDelivered(n) {
			return false
		}
		earlier, ok := state.ByNumber(c.Messages(), n)
		return ok && earlier.From == m.From && waitsFor(c, at, &earlier)
	})
}

// waitsFor reports whether a queued message would be among the offline messages of a session without presence.
func waitsFor(c *router.Ctx, at *router.Attached, m *state.Message) bool {
	p := packet(m, c.User())
	if p == nil {
		return false
	}
	addressee := c.Addressee(p.To)
	if addressee != at {
		return addressee == nil
	}
	return m.Number <= numberMark(at, router.BaselineAttr) || !at.PassedEarly(m.Number)
}

// packet is a kept message as an owner's client gets it.
func packet(m *state.Message, owner jid.JID) *stanza.Packet {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return nil
	}
	return ofArchive(p, m, owner)
}

// ofArchive is a stanza as the message of an owner's archive.
func ofArchive(p *stanza.Packet, m *state.Message, owner jid.JID) *stanza.Packet {
	p = withID(p, owner, m.ID(owner.String()))
	p.Number = m.Number
	return p
}

// withID adds the archive's id (XEP-0359 section 3).
func withID(p *stanza.Packet, by jid.JID, id string) *stanza.Packet {
	return p.With(idElement(by, id))
}

func idElement(by jid.JID, id string) []byte {
	return stanza.NewBuilder("").Leaf("stanza-id", stanza.NSStanzaID, "by", by.String(), "id", id).Bytes()
}

// flushTime is for the log to take a last batch when the node stops.
const flushTime = 2 * time.Second

// proposeFunc writes to the message log.
type proposeFunc func(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
