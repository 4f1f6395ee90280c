package migration

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/migrate"
	"muster/router/stanza"
	"muster/router/userdata"
)

// letterKey identifies an offline message by its content and the second of its delay stamp. The second is 0 without a stamp.
type letterKey struct {
	content [32]byte
	second  int64
}

// offline is what a piece knows about offline messages.
type offline struct {
	held   compliance.HeldJIDs // JIDs under a legal hold
	queued map[letterKey]bool  // in the account's offline queue; nil: not read yet
	seen   map[letterKey]int   // in this piece
}

func keyOf(p *stanza.Packet) letterKey {
	k := letterKey{content: sha256.Sum256(p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSDelay }).AppendTo(nil))}
	if ch, ok := p.Child(stanza.NSDelay, "delay"); ok {
		if at, err := time.Parse(time.RFC3339Nano, p.Element(ch).Attr("stamp")); err == nil {
			k.second = at.Unix()
		}
	}
	return k
}

// origin names the nth message with this key in the message log. Earlier releases used the form without a stamp for all.
func (k letterKey) origin(n int) message.Origin {
	if k.second == 0 && n == 0 {
		return message.Origin{ID: fmt.Sprintf("import-%x", k.content)}
	}
	return message.Origin{ID: fmt.Sprintf("import-%x-%d-%d", k.content, k.second, n)}
}

// importOrigin returns the origin under which the nth message with a key is, or will be, imported into this account.
// An earlier holder of the JID keeps the plain origin for as long as its copy is stored.
func (im *imported) importOrigin(from string, key letterKey, n int) (origin message.Origin, present bool) {
	messages := im.f.r.Messages()
	plain := key.origin(n)
	own := message.Origin{ID: fmt.Sprintf("%s-%x", plain.ID, im.accountID)}
	if _, ok := message.ByOrigin(messages, from, own); ok {
		return own, true
	}
	number, taken := message.ByOrigin(messages, from, plain)
	if !taken {
		return plain, false
	}
	if m, _ := message.ByNumber(messages, number); user.Destination(im.State, m.To) == im.User.String() {
		return plain, true
	}
	return own, false
}

// wasOffline reports whether a message was imported as an offline message with a stamp in one of those seconds.
func (im *imported) wasOffline(p *stanza.Packet, content [32]byte, seconds ...int64) bool {
	for _, second := range seconds {
		if _, ok := im.importOrigin(p.From.Bare().String(), letterKey{content, second}, 0); ok {
			return true
		}
	}
	return false
}

// letter queues an offline message for delivery at the next login.
func (im *imported) letter(el *stanza.Element) {
	p, err := stanza.ParsePacket(userdata.AsClient(el).Append(nil))
	if err != nil || p.Kind != stanza.KindMessage || p.From.IsZero() || im.f.r.MessageLog() == nil {
		im.Skip(userdata.Item{Kind: migrate.Offline, What: "an offline message"}, "it is not a valid message with a sender")
		return
	}
	if p.To.Bare() != im.User {
		p.To = im.User
	}
	p = stampedBy(ownedBy(p, im.User), im.User.Domain)
	im.readQueue()
	key := keyOf(p)
	n := im.offline.seen[key]
	im.offline.seen[key]++
	it, ok := im.Fresh(migrate.Offline, "an offline message", []byte(key.origin(n).ID))
	if !ok {
		return
	}
	p = im.readdressed(p)
	origin, present := im.importOrigin(p.From.Bare().String(), key, n)
	if present || im.offline.queued[keyOf(p)] || key.second != 0 && im.wasOffline(p, key.content, 0) {
		im.Add(it)
		return
	}
	var ids [16]byte
	_, _ = rand.Read(ids[:]) // never fails
	it.Entries = append(it.Entries, preserve.OfflineEntry(im.offline.held, message.Put{From: p.From.Bare().String(), To: im.User.String(), XML: p.AppendTo(nil), KeepReceived: true,
		Origin: origin, Limit: partMessages * 100, SenderID: binary.BigEndian.Uint64(ids[:8]), RecipientID: binary.BigEndian.Uint64(ids[8:])}))
	im.letters = append(im.letters, it)
}

// stampedBy attributes an anonymous delay stamp to the server, so that delivery does not add the time of the import.
func stampedBy(p *stanza.Packet, domain string) *stanza.Packet {
	ch, ok := p.Child(stanza.NSDelay, "delay")
	if !ok || p.Element(ch).Attr("from") != "" || keyOf(p).second == 0 {
		return p
	}
	stamp := stanza.NewBuilder("").Leaf("delay", stanza.NSDelay, "from", domain, "stamp", p.Element(ch).Attr("stamp"))
	return p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSDelay }).With(stamp.Bytes())
}

// readQueue lets an account's own export be imported without duplicates.
func (im *imported) readQueue() {
	if im.offline.queued != nil {
		return
	}
	im.offline = offline{compliance.Held(im.State), map[letterKey]bool{}, map[letterKey]int{}}
	for _, n := range message.OwnQueue(im.State, im.f.r.Messages(), im.User.String()) {
		m, _ := message.ByNumber(im.f.r.Messages(), n)
		if p, err := stanza.ParsePacket(m.XML); err == nil {
			key := keyOf(p)
			if key.second == 0 {
				key.second = m.Time.Unix() // as the export stamps it
			}
			im.offline.queued[key] = true
		}
	}
}
