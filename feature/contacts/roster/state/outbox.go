package state

import (
	"encoding/binary"
	"slices"
	"strings"

	"muster/feature/contacts/roster/state/rosterpb"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
)

// Outbox holds the subscription stanzas that follow from applied entries, until package outbox has sent them.
// A row's owner is the JID whose request caused it, also if the row is an automatic answer to that JID.
var Outbox = fsm.NewTable[[]byte, []byte]("roster.outbox", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(log.SubscriptionOutbox) // owner, log index, position → OutboxRow

// Outgoing is a row of the Outbox.
type Outgoing struct {
	Stanza
	Key   string
	XML   []byte // the sender's own stanza; empty for one of the server
	Index uint64 // of the entry
	Time  int64  // of the entry, Unix nanoseconds
}

// Owner returns the JID whose actor sends the stanza.
func (o Outgoing) Owner() jid.JID {
	name, _, _ := strings.Cut(o.Key, "\x00")
	return mustParse(name)
}

// moveToOutbox stores the outcome's stanzas. own is the XML of the one that the owner sent.
func (f *flow) moveToOutbox(owner jid.JID, own []byte) {
	prefix := binary.BigEndian.AppendUint64(rosterPrefix(owner), f.tx.Index())

	var position uint32 // the entries of one log record share its index
	f.tx.Scan(Outbox, prefix, nil, func(_, _ []byte) bool {
		position++
		return true
	})

	for _, s := range f.out.Stanzas {
		row := &rosterpb.OutboxRow{Stanza: encodeStanza(s), Index: f.tx.Index(), Time: f.tx.Time().UnixNano()}
		if !s.Auto {
			row.Xml = own
		}
		f.tx.Save(Outbox, binary.BigEndian.AppendUint32(slices.Clone(prefix), position), row)
		position++
	}
	f.out.Stanzas = nil
}

// Unsent returns an owner's rows of the Outbox in log order.
func Unsent(r fsm.Reader, owner jid.JID) []Outgoing { return outgoing(r, rosterPrefix(owner)) }

// AllUnsent returns the whole Outbox, sorted by owner.
func AllUnsent(r fsm.Reader) []Outgoing { return outgoing(r, nil) }

func outgoing(r fsm.Reader, prefix []byte) (all []Outgoing) {
	for key, row := range fsm.Rows[rosterpb.OutboxRow](r, Outbox, prefix) {
		s := row.Stanza
		all = append(all, Outgoing{
			Type: Type(s.Type), From: mustParse(s.From), To: mustParse(s.To), Local: s.Local, Auto: s.Auto,
			Key: string(key), XML: row.Xml, Index: row.Index, Time: row.Time,
		})
	}
	return all
}

// SentEntry deletes rows of the Outbox. It is idempotent.
func SentEntry(keys []string) *log.Entry {
	body := &rosterpb.Sent{}
	for _, key := range keys {
		body.Keys = append(body.Keys, []byte(key))
	}
	return log.New(log.RosterSent, body)
}

func deleteSent(tx *fsm.Tx, body *rosterpb.Sent) error {
	for _, key := range body.Keys {
		tx.Delete(Outbox, key)
	}
	return nil
}
