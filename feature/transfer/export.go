package transfer

import (
	"cmp"
	"context"
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	blocking "muster/feature/blocking/state"
	message "muster/feature/message/state"
	private "muster/feature/private/state"
	pubsub "muster/feature/pubsub/state"
	roster "muster/feature/roster/state"
	vcard "muster/feature/vcard/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// The namespaces of XEP-0227.
const (
	nsData    = "urn:xmpp:pie:0"
	nsScram   = "urn:xmpp:pie:0#scram"
	nsArchive = "urn:xmpp:pie:0#mam"
)

// Bounds of one part.
const (
	partBytes    = 1 << 20
	partMessages = 500
)

// part renders what follows after: first the account and its lists, then what its clients published, then its messages.
func (f *Feature) part(ctx context.Context, who jid.JID, u *user.User, after string) (*Part, error) {
	kind, place, _ := strings.Cut(after, ":")
	b := stanza.NewBuilder(nsData)
	next := ""
	switch kind {
	case "":
		f.writeAccount(b, who, u)
		next = "items:0"
	case "items":
		from, err := strconv.Atoi(place)
		if err != nil || from < 0 {
			return nil, fault.New(fault.BadRequest, "user.export", after, "invalid paging position")
		}
		next = f.writeItems(b, who, from)
	case "archive":
		var err error
		if next, err = f.writeArchive(ctx, b, who, place); err != nil {
			return nil, err
		}
	default:
		return nil, fault.New(fault.BadRequest, "user.export", after, "invalid paging position")
	}
	return &Part{string(b.Bytes()), next}, nil
}

func (f *Feature) writeAccount(b *stanza.Builder, who jid.JID, u *user.User) {
	r := f.r.State()
	for _, v := range []struct {
		mechanism string
		keys      user.Verifier
	}{{"SCRAM-SHA-256", u.SHA256}, {"SCRAM-SHA-1", u.SHA1}} {
		if v.keys.IsZero() {
			continue
		}
		b.Open("scram-credentials", nsScram, "mechanism", v.mechanism).TextElement("iter-count", "", strconv.Itoa(v.keys.Iterations))
		for _, k := range []struct {
			name string
			key  []byte
		}{{"salt", v.keys.Salt}, {"server-key", v.keys.ServerKey}, {"stored-key", v.keys.StoredKey}} {
			b.TextElement(k.name, "", base64.StdEncoding.EncodeToString(k.key))
		}
		b.Close()
	}
	b.Open("query", stanza.NSRoster)
	for _, item := range roster.OwnItems(r, who) {
		ask := ""
		if item.Ask {
			ask = "subscribe"
		}
		b.Open("item", "", "jid", item.Contact.String(), "name", item.Name, "subscription", item.Sub.String(), "ask", ask)
		for _, g := range item.Groups {
			b.TextElement("group", "", g)
		}
		b.Close()
	}
	b.Close()
	for _, item := range roster.Pending(r, who) {
		if p, err := stanza.ParsePacket(item.Request); err == nil {
			b.Embed(p)
		} else {
			b.Leaf("presence", stanza.NSClient, "type", "subscribe", "from", item.Contact.String())
		}
	}
	f.writeProfile(b, who)
}

// writeProfile renders the vCard, private XML, the blocklist and the PEP nodes without their items.
func (f *Feature) writeProfile(b *stanza.Builder, who jid.JID) {
	r := f.r.State()
	if card, ok := vcard.Get(r, who); ok {
		b.Raw(card)
	}
	b.Open("query", stanza.NSPrivate)
	r.Scan(private.Elements, fsm.Prefix(who.String()), nil, func(_, xml []byte) bool { b.Raw(xml); return true })
	b.Close()
	if blocked := blocking.List(r, who); len(blocked) > 0 {
		b.Open("blocklist", stanza.NSBlocking)
		for _, j := range blocked {
			b.Leaf("item", "", "jid", j.String())
		}
		b.Close()
	}
	b.Open("pubsub", stanza.NSPubSubOwner)
	for _, n := range pubsub.List(r, who) {
		b.Open("configure", "", "node", n.Name).Open("x", stanza.NSData, "type", "form")
		b.Open("field", "", "var", "FORM_TYPE", "type", "hidden").TextElement("value", "", stanza.NSPubSub+"#node_config").Close()
		for _, o := range pubsub.Options() {
			b.Open("field", "", "var", o.Name)
			for _, v := range n.Config.Values(o) {
				b.TextElement("value", "", v)
			}
			b.Close()
		}
		b.Close().Close()
		b.Open("affiliations", "", "node", n.Name)
		for _, p := range pubsub.Listed(r, who, n.Name) {
			if p.Affiliation != "none" {
				b.Leaf("affiliation", "", "jid", p.JID.String(), "affiliation", p.Affiliation)
			}
		}
		b.Close()
	}
	b.Close()
}

// writeItems renders items of all nodes, the first published first, and returns where to go on.
func (f *Feature) writeItems(b *stanza.Builder, who jid.JID, from int) (next string) {
	r := f.r.State()
	size, place := 0, 0
	b.Open("pubsub", stanza.NSPubSub)
	defer b.Close()
	for _, n := range pubsub.List(r, who) {
		if place+n.Items <= from {
			place += n.Items
			continue
		}
		var all []pubsub.Item
		pubsub.Newest(r, who, n.Name, 0, func(it pubsub.Item) bool { all = append(all, it); return true })
		b.Open("items", "", "node", n.Name)
		for i := len(all) - 1; i >= 0; i-- {
			if place++; place <= from {
				continue
			}
			if size += len(all[i].XML); size > partBytes && size > len(all[i].XML) {
				b.Close()
				return "items:" + strconv.Itoa(place-1)
			}
			b.Open("item", "", "id", all[i].ID, "publisher", all[i].Author).Raw(all[i].XML).Close()
		}
		b.Close()
	}
	if f.r.Messages() == nil {
		return ""
	}
	return "archive:"
}

const stampFormat = "2006-01-02T15:04:05.000000Z"

// readArchive returns a page of an archive, including the messages that have moved to the external archive.
func (f *Feature) readArchive(ctx context.Context, q message.Query) (page message.Page, err error) {
	if f.external == nil {
		return message.Read(f.r.Messages(), q)
	}
	view, release, err := fsm.Consistent(f.r.Messages())
	if err != nil {
		return page, err
	}
	defer func() { err = cmp.Or(err, release()) }()
	err = f.external.ReadArchive(ctx, view, q.Owner, func(_ context.Context, r fsm.Reader) (err error) {
		page, err = message.Read(r, q)
		return err
	})
	return page, err
}

// writeArchive renders messages after one, and behind the last of them those that wait for the user.
func (f *Feature) writeArchive(ctx context.Context, b *stanza.Builder, who jid.JID, after string) (next string, err error) {
	r, owner := f.r.Messages(), who.String()
	page, err := f.readArchive(ctx, message.Query{Owner: owner, Start: user.MessagesSince(f.r.State(), owner), After: after, Max: partMessages, MaxBytes: partBytes})
	if err != nil {
		return "", err
	}
	if len(page.Messages) > 0 {
		b.Open("archive", nsArchive)
		for _, m := range page.Messages {
			if p, err := stanza.ParsePacket(m.XML); err == nil {
				b.Open("result", stanza.NSMAM, "id", m.ID(owner)).Open("forwarded", stanza.NSForward)
				b.Leaf("delay", stanza.NSDelay, "stamp", m.Time.UTC().Format(stampFormat)).Embed(p).Close().Close()
			}
		}
		b.Close()
	}
	if !page.Complete {
		return "archive:" + page.Last, nil
	}
	b.Open("offline-messages", "")
	for _, n := range message.OwnInbox(f.r.State(), r, owner) {
		m, ok := message.ByNumber(r, n)
		if !ok {
			continue
		}
		if p, err := stanza.ParsePacket(m.XML); err == nil && p.Has(stanza.NSDelay, "delay") {
			b.Embed(p)
		} else if err == nil {
			b.Embed(p.With(stanza.NewBuilder("").Leaf("delay", stanza.NSDelay, "from", who.Domain, "stamp", m.Time.UTC().Format(time.RFC3339)).Bytes()))
		}
	}
	b.Close()
	return "", nil
}
