package session

import (
	"encoding/binary"
	"unique"

	"muster/internal/jid"
	"muster/router/wire"
)

// origin says why a client shows a sender as available. Nodes exchange and save the values, so they must not change.
type origin byte

const (
	fromSnapshot origin = 0 // a local contact's resource, or the user's own: the home node's snapshot covers it
	fromSender   origin = 1 // directed presence, or a remote contact's: only its sender can repeat it
	fromRoom     origin = 2 // a MUC room of another server or cluster, by its bare JID: nothing can repeat its stanzas
	withdrawing  origin = 3 // its unavailable presence is queued, but not acknowledged
	withdrawn    origin = 4 // in an update of a view copy: the client no longer shows it
)

// viewEntry is one sender in a client's view.
type viewEntry struct {
	key     resourceKey
	version uint32 // see seen.version
	origin  origin
}

type viewEntries []viewEntry

func (all viewEntries) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for _, e := range all {
		sender := e.key.Value()
		b = wire.AppendText(b, sender.Local)
		b = wire.AppendText(b, sender.Domain)
		b = wire.AppendText(b, sender.Resource)
		b = binary.AppendUvarint(b, uint64(e.version))
		b = append(b, byte(e.origin))
	}
	return b
}

func readViewEntries(r *wire.Reader) (all viewEntries) {
	for n := r.Uvarint(); n > 0 && !r.Bad; n-- {
		sender := jid.JID{Local: r.Text(), Domain: r.Text(), Resource: r.Text()}
		all = append(all, viewEntry{unique.Make(sender), uint32(r.Uvarint()), origin(r.Byte())})
	}
	return all
}

// MarshalText implements encoding.TextMarshaler.
func (all viewEntries) MarshalText() ([]byte, error) {
	return []byte(encodeAttr(all.appendTo(nil))), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (all *viewEntries) UnmarshalText(text []byte) error {
	r := decodeAttr(string(text))
	*all = readViewEntries(r)
	if r.Bad {
		return errMalformed
	}
	return nil
}

// entries lists every sender that the client may show as available.
func (v *view) entries() viewEntries {
	all := make(viewEntries, 0, len(v.seen)+len(v.others))
	for key, e := range v.seen {
		all = append(all, viewEntry{key, e.version, fromSnapshot})
	}
	for key, e := range v.others {
		all = append(all, viewEntry{key: key, origin: e.origin})
	}
	return all
}
