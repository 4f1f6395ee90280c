package message

import (
	"bytes"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"

	"muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// While an account moves here, the source still forwards earlier messages. New ones are held: they are stored as if queued
// for the peer, outside the recipient's archive, and stored again behind the forwarded ones (RFC 6120 section 10.1).
// If the move is cancelled, the outbound queue sends them to the source.

const releaseBytes = 512 << 10 // of the stanzas in one release, unless the first alone is larger

func isHeld(m *state.Message) bool { return m.ForPeer && bytes.HasPrefix(m.XML, []byte("<message")) }

// holds reports whether a new message is held. A sender's node has applied that sender's earlier messages.
func holds(c *router.Ctx, from, to string) bool {
	if stage := user.ArrivalOf(c.State(), to); stage != user.Releasing {
		return stage == user.Holding
	}
	for _, n := range slices.Backward(state.OwnQueue(c.State(), c.Messages(), to)) {
		if m, ok := state.ByNumber(c.Messages(), n); ok && m.From == from && isHeld(&m) {
			return true
		}
	}
	return false
}

// holdID identifies the arrival of an account.
func holdID(r fsm.Reader, name string) uint64 {
	u, _ := user.Get(r, name)
	return u.Incarnation() ^ uint64(crc32.ChecksumIEEE([]byte(name)))<<32
}

// EndHoldEntry returns the entry after which no message for an arriving account is held, even by a node whose control log lags.
func (f *Feature) EndHoldEntry(to jid.JID) *log.Entry {
	return state.EndHoldEntry(holdID(f.r.State(), to.String()))
}

// ReleaseEntries returns the entries that store a user's oldest held messages as offline messages, and the entry that
// removes the held ones once those have succeeded. All are idempotent. There are none if no message is held.
func (f *Feature) ReleaseEntries(to jid.JID) (store []*log.Entry, remove *log.Entry) {
	owner, size := to.String(), 0
	var numbers []uint64
	for _, n := range state.OwnQueue(f.r.State(), f.r.Messages(), owner) {
		m, ok := state.ByNumber(f.r.Messages(), n)
		if !ok || !isHeld(&m) {
			continue
		}
		put := state.Put{From: m.From, To: owner, XML: m.XML, SenderID: rand.Uint64(), RecipientID: rand.Uint64(), Limit: math.MaxInt32,
			Origin: state.Origin{ID: "held-" + strconv.FormatUint(n, 16)}}
		// The outbound queue may have sent it to the source under this ID, and missed the acknowledgement.
		put.TransferTime, put.TransferID = m.Time.UnixNano(), m.SenderID()
		if p, err := stanza.ParsePacket(m.XML); err == nil {
			put.XML = p.Delayed(to.Domain, m.Time).AppendTo(nil)
			put.KeepReceived = lasting(p) == archived && f.archive(f.r.Live(), f.r.State(), to, p.From)
		}
		store, numbers = append(store, state.PutEntry(put)), append(numbers, n)
		if size += len(m.XML); size >= releaseBytes || len(store) == state.MaxSweep {
			break
		}
	}
	if len(store) == 0 {
		return nil, nil
	}
	return store, state.TakenEntry([]state.Taken{{Owner: owner, Numbers: numbers}}, nil)
}
