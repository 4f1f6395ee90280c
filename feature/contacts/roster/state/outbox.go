package state

import (
	"muster/feature/contacts/roster/state/rosterpb"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
)

// Outbox holds the subscription stanzas that follow from applied entries, until package outbox has sent them.
// A row's owner is the JID whose request caused it, also if the row is an automatic answer to that JID.
var Outbox = fsm.NewTable[outboxKey, *rosterpb.OutboxRow]("roster.outbox", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(log.SubscriptionOutbox)

type outboxKey struct {
	Owner    string
	Index    uint64
	Position uint32 // the entries of one log record share its index
}

// Outgoing is a row of the Outbox.
type Outgoing struct {
	Stanza
	Owner jid.JID // whose actor sends the stanza
	Key   string  // as stored
	XML   []byte  // the sender's own stanza; empty for one of the server
	Index uint64  // of the entry
	Time  int64   // of the entry, Unix nanoseconds
}

// moveToOutbox stores the outcome's stanzas. own is the XML of the one that the owner sent.
func (f *flow) moveToOutbox(owner jid.JID, own []byte) {
	key := outboxKey{Owner: rosterKey(owner), Index: f.tx.Index()}
	key.Position = uint32(Outbox.Range(f.tx, key.Owner).Under(key.Index).Count())

	for _, s := range f.out.Stanzas {
		row := &rosterpb.OutboxRow{Stanza: encodeStanza(s), Index: f.tx.Index(), Time: f.tx.Time().UnixNano()}
		if !s.Auto {
			row.Xml = own
		}
		Outbox.Put(f.tx, key, row)
		key.Position++
	}
	f.out.Stanzas = nil
}

// Unsent returns an owner's rows of the Outbox in log order.
func Unsent(r fsm.Reader, owner jid.JID) []Outgoing {
	return Outbox.Range(r, rosterKey(owner)).Map(outgoing)
}

// AllUnsent returns the whole Outbox, sorted by owner.
func AllUnsent(r fsm.Reader) []Outgoing { return Outbox.Range(r).Map(outgoing) }

func outgoing(key outboxKey, row *rosterpb.OutboxRow) Outgoing {
	s := row.Stanza
	return Outgoing{
		Type: Type(s.Type), From: mustParse(s.From), To: mustParse(s.To), Local: s.Local, Auto: s.Auto,
		Owner: mustParse(key.Owner), Key: string(Outbox.EncodeKey(key)), XML: row.Xml, Index: row.Index, Time: row.Time,
	}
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
	stored := Outbox.Bytes()
	for _, key := range body.Keys {
		stored.Delete(tx, key)
	}
	return nil
}
