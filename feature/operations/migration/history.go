package migration

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// historyRecord is how many archived messages are written at once.
const historyRecord = 256

// history is what a piece has of another server's archive.
type history struct {
	items  []userdata.Item
	taken  map[string]message.Past // by their ids
	oldest time.Time               // what is older is not kept here
}

// hasArchives reports whether the cluster can store an archived message, and else counts it as skipped.
func (im *imported) hasArchives(it userdata.Item) bool {
	if im.f.r.MessageLog() == nil {
		im.Skip(it, "the message archive is not available on this cluster")
		return false
	}
	return true
}

// archived imports a message of an account's archive, with its ID and its time.
func (im *imported) archived(result *stanza.Element) {
	it := userdata.Item{Kind: migrate.Archived, What: "an archived message"}
	if !im.hasArchives(it) {
		return
	}
	past, p, why := readPast(result.Find(stanza.NSForward, "forwarded"), im.User)
	if why != "" {
		im.Skip(it, why)
		return
	}
	past.ID = result.Attr("id")
	now := im.readdressed(p)
	if !past.Sent {
		twin, ok := im.Fresh(it.Kind, it.What, []byte(another(past))) // the record still applies after the sender was renamed
		if !ok {
			return
		}
		if key, at := keyOf(p), past.Time.Unix(); im.offline.seen[key] > 0 || im.offline.seen[letterKey{key.content, at}] > 0 || im.wasOffline(now, key.content, 0, key.second, at, at+1, at-1) {
			im.Done(twin) // the offline message is in the archive
			return
		}
	}
	if now.From != p.From {
		past.Other, past.XML = now.From.Bare().String(), now.AppendTo(nil)
	} else if now.To != p.To {
		past.Other, past.XML = now.To.Bare().String(), now.AppendTo(nil)
	}
	im.keep(it, past)
}

// keep queues a message for an archive that lacks it.
func (im *imported) keep(it userdata.Item, past message.Past) {
	h := &im.history
	if h.taken == nil {
		h.taken = map[string]message.Past{}
		if cutoff, expires := compliance.NewGuard(im.State, nil, time.Now()).Cutoff(); expires {
			h.oldest = cutoff
		}
	}
	if past.Time.Before(h.oldest) {
		im.out.Old++
		im.Report.Skip(it.Kind, 1, im.User.String(), "they are older than archive.max_age")
		return
	}
	if past.ID == "" || len(past.ID) > message.MaxPastID/2 {
		past.ID = "import"
		past.ID = another(past)
	}
	for range 2 { // an id that two messages have is that of the first
		have, ok := h.taken[past.ID]
		if !ok {
			var m message.Message
			if m, ok = message.ByID(im.f.r.Messages(), past.Owner, past.ID); ok {
				have.Time, have.XML = m.Time, m.XML
			}
		}
		switch {
		case !ok:
			h.taken[past.ID] = past
			it.Entries = []*log.Entry{message.PastEntry(past)}
			h.items = append(h.items, it)
			return
		case have.Time.Sub(past.Time).Abs() < time.Second || bytes.Equal(have.XML, past.XML): // stamps may be rounded
			im.Add(it)
			return
		}
		past.ID = another(past)
	}
	im.Skip(it, "another archived message has the same ID")
}

// another is an id that follows from a message and the id that it had.
func another(p message.Past) string {
	sum := sha256.Sum256(append([]byte(p.Time.UTC().Format(time.RFC3339Nano)), p.XML...))
	return p.ID + "-" + hex.EncodeToString(sum[:12])
}

// readForwarded returns an archived message and its time; why says what is wrong with it.
func readForwarded(forwarded *stanza.Element) (p *stanza.Packet, stamp time.Time, why string) {
	if forwarded == nil {
		return nil, stamp, "it is not a message"
	}
	delay := forwarded.Find(stanza.NSDelay, "delay")
	if delay != nil {
		stamp, _ = time.Parse(time.RFC3339Nano, delay.Attr("stamp")) // else zero
	}
	if stamp.Year() < 1970 || stamp.Year() > 2200 || stamp.Unix() < 0 {
		return nil, stamp, "it has no timestamp"
	}
	el := forwarded.Find(stanza.NSClient, "message")
	if el == nil {
		return nil, stamp, "it is not a message"
	}
	p, err := stanza.ParsePacket(el.Append(nil))
	if err != nil {
		return nil, stamp, userdata.InvalidStanza
	}
	return p, stamp, ""
}

// readPast reads an archived message of an owner; why says what is wrong with it.
func readPast(forwarded *stanza.Element, owner jid.JID) (past message.Past, p *stanza.Packet, why string) {
	p, stamp, why := readForwarded(forwarded)
	if why != "" {
		return past, nil, why
	}
	if p.To.IsZero() {
		p.To = owner
	}
	if p.From.IsZero() && p.To.Bare() != owner {
		p.From = owner
	}
	past = message.Past{Owner: owner.String(), Other: p.From.Bare().String(), Time: stamp}
	switch {
	case p.From.IsZero():
		return past, nil, "it has no sender"
	case p.To.Bare() == owner:
	case p.From.Bare() == owner:
		past.Sent, past.Other = true, p.To.Bare().String()
	default:
		return past, nil, "it is neither from the account nor to it"
	}
	p = ownedBy(p, owner)
	past.XML = p.AppendTo(nil)
	return past, p, ""
}

// ownedBy is a message without the id that another server's archive gave it: the one here adds its own.
func ownedBy(p *stanza.Packet, owner jid.JID) *stanza.Packet {
	return p.Without(func(ch *stanza.Child) bool {
		if (ch.Space != stanza.NSStanzaID || ch.Local != "stanza-id") && ch.Space != "urn:xmpp:mam:tmp" { // the latter is ejabberd's
			return false
		}
		by, err := jid.Parse(p.Element(*ch).Attr("by"))
		return err == nil && by == owner
	})
}
