package transfer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	feature "muster/feature/message"
	message "muster/feature/message/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router/stanza"
)

// historyRecord is how many archived messages are written at once.
const historyRecord = 256

// archivesSince is the cluster version that knows messages of other servers' archives.
const archivesSince = 3

// history is what a piece has of another server's archive.
type history struct {
	entries []*log.Entry
	taken   map[string]message.Past // by their ids
	oldest  time.Time               // what is older is not kept here
}

// archived takes a message that an archive had there, with its id and its time.
func (im *imported) archived(result *stanza.Element) {
	if im.f.r.MessageLog() == nil {
		im.left("an archived message", "this cluster has no archives")
		return
	}
	if info, _ := cluster.Get(im.r); info.Version < archivesSince {
		im.out.Later++
		return
	}
	past, p, why := readPast(result.Find(stanza.NSForward, "forwarded"), im.who)
	if why != "" {
		im.left("an archived message", why)
		return
	}
	if !past.Sent {
		if _, ok := message.ByOrigin(im.f.r.Messages(), past.Other, letterOrigin(content(p))); ok {
			return // it waited there as well, so it waits here, or did
		}
	}
	h := &im.history
	if h.taken == nil {
		h.taken = map[string]message.Past{}
		if age := feature.MaxAge.Get(im.r, 0); age > 0 {
			h.oldest = time.Now().Add(-age)
		}
	}
	if past.Time.Before(h.oldest) {
		im.out.Old++
		return
	}
	if past.ID = result.Attr("id"); past.ID == "" || len(past.ID) > message.MaxPastID/2 {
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
			h.entries = append(h.entries, message.PastEntry(past))
			return
		case have.Time.Sub(past.Time).Abs() < time.Second || bytes.Equal(have.XML, past.XML): // stamps may be rounded
			return
		}
		past.ID = another(past)
	}
}

// another is an id that follows from a message and the id that it had.
func another(p message.Past) string {
	sum := sha256.Sum256(append([]byte(p.Time.UTC().Format(time.RFC3339Nano)), p.XML...))
	return p.ID + "-" + hex.EncodeToString(sum[:12])
}

// readPast reads an archived message of an owner; why says what is wrong with it.
func readPast(forwarded *stanza.Element, owner jid.JID) (past message.Past, p *stanza.Packet, why string) {
	stamp, err := time.Parse(time.RFC3339Nano, forwarded.Find(stanza.NSDelay, "delay").Attr("stamp"))
	if err != nil || stamp.Year() < 1970 || stamp.Year() > 2200 {
		return past, nil, "it has no timestamp"
	}
	el := forwarded.Find(stanza.NSClient, "message")
	if el == nil {
		return past, nil, "it is not a message"
	}
	if p, err = stanza.ParsePacket(el.Append(nil)); err != nil {
		return past, nil, "it is not a valid client stanza"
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

// afresh removes what an account of this name left in the archive when it was deleted, up to a number. It is on its way out: if it
// counted as there already, the import would pass it over, and nothing would remain.
func (im *imported) afresh(ctx context.Context, last uint64) error {
	if last == 0 {
		return nil
	}
	owner := im.who.String()
	steps := []func() *log.Entry{func() *log.Entry { return message.PurgeEntry(owner, last+1) }}
	if message.HasPast(im.f.r.Messages(), owner) {
		steps = append(steps, func() *log.Entry { return message.PurgePastEntry(owner, last+1, time.Time{}) })
	}
	for _, entry := range steps {
		for more := true; more; {
			results, err := im.f.r.MessageLog().Propose(ctx, entry())
			switch {
			case err != nil:
				return err
			case results[0].Err != nil:
				return results[0].Err
			}
			more = message.More(results[0].Value)
		}
	}
	return nil
}

// remember writes the archived messages.
func (im *imported) remember(ctx context.Context) error {
	for all := im.history.entries; len(all) > 0; {
		n := min(len(all), historyRecord)
		results, err := im.f.r.MessageLog().Propose(ctx, all[:n]...)
		if err != nil {
			return err
		}
		for _, res := range results {
			switch {
			case res.Err != nil:
				im.left("an archived message", fault.Public(res.Err))
			case message.AddedPast(res.Value):
				im.out.Messages++
			}
		}
		all = all[n:]
	}
	return nil
}
