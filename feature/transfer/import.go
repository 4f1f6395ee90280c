package transfer

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	blocking "muster/feature/blocking/state"
	message "muster/feature/message/state"
	private "muster/feature/private/state"
	pubsub "muster/feature/pubsub/state"
	roster "muster/feature/roster/state"
	vcard "muster/feature/vcard/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/auth"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/scram"
	"muster/log"
	"muster/router/stanza"
)

// imported is a piece that is being taken.
type imported struct {
	f       *Feature
	r       fsm.Reader
	who     jid.JID
	el      *stanza.Element // <user/>
	entries []*log.Entry
	about   []string // what each entry is about
	letters []*log.Entry
	history history
	waiting map[[32]byte]bool // contents of the messages that wait here; nil: not looked yet
	out     Taken
}

func (f *Feature) newImport(who jid.JID, xml string) (*imported, error) {
	el, err := parse(xml)
	if err != nil {
		return nil, fault.New(fault.BadRequest, "user.import", who.String(), "the data of "+who.String()+" is not valid XML: "+err.Error())
	}
	return &imported{f: f, r: f.r.State(), who: who, el: el, out: Taken{Left: []string{}}}, nil
}

// create makes the account with its password, or with what the other server kept of that.
func (im *imported) create(ctx context.Context, password string) error {
	u := user.User{Name: im.who.String(), IM: true, Presence: true}
	for _, el := range im.el.All(nsScram, "scram-credentials") {
		v, err := credentials(el)
		switch {
		case err != nil:
			im.left("credentials", err.Error())
		case el.Attr("mechanism") == "SCRAM-SHA-256":
			u.SHA256 = v
		case el.Attr("mechanism") == "SCRAM-SHA-1":
			u.SHA1 = v
		}
	}
	if password != "" {
		v256, v1, err := auth.NewVerifiers(im.r, password, scram.MinIterations)
		if err != nil {
			return fault.New(fault.BadRequest, "user.import", u.Name, u.Name+": "+fault.Public(err))
		}
		u.SHA256, u.SHA1 = v256, v1
	}
	if el := im.el.Find(stanza.NSVCard, "vCard"); el != nil {
		u.DisplayName = strings.TrimSpace(el.Find(stanza.NSVCard, "FN").Text())
	}
	if len(u.DisplayName) > user.MaxDisplayName {
		u.DisplayName = ""
	}
	err := im.f.r.Propose(ctx, user.CreateEntry(u))
	im.out.Created = err == nil
	if fault.Is(err, fault.Conflict) {
		return nil
	}
	return err
}

// keySizes are the lengths of a mechanism's keys, in bytes.
var keySizes = map[string]int{"SCRAM-SHA-1": 20, "SCRAM-SHA-256": 32}

func credentials(el *stanza.Element) (v user.Verifier, err error) {
	size := keySizes[el.Attr("mechanism")]
	if v.Iterations, err = strconv.Atoi(strings.TrimSpace(el.Find(nsScram, "iter-count").Text())); err != nil || v.Iterations < 1 {
		return v, fault.New(fault.BadRequest, "user.import", "", "the number of iterations is missing")
	}
	key := func(name string) []byte {
		b, _ := base64.StdEncoding.DecodeString(strings.TrimSpace(el.Find(nsScram, name).Text()))
		return b
	}
	v.Salt, v.ServerKey, v.StoredKey = key("salt"), key("server-key"), key("stored-key")
	if len(v.StoredKey) != size { // ejabberd encodes them twice
		for _, k := range []*[]byte{&v.Salt, &v.ServerKey, &v.StoredKey} {
			*k, _ = base64.StdEncoding.DecodeString(string(*k))
		}
	}
	if len(v.StoredKey) != size || len(v.ServerKey) != size || len(v.Salt) == 0 {
		return v, fault.New(fault.BadRequest, "user.import", "", "the keys for "+el.Attr("mechanism")+" are incomplete")
	}
	return v, nil
}

func (im *imported) left(what, why string) { im.out.Left = append(im.out.Left, what+": "+why) }

func (im *imported) add(what string, entries ...*log.Entry) {
	for _, e := range entries {
		im.entries, im.about = append(im.entries, e), append(im.about, what)
	}
}

// inOneRecord is how many entries are proposed at once.
const inOneRecord = 64

// run takes what is not there yet.
func (im *imported) run(ctx context.Context) (*Taken, error) {
	for _, el := range im.el.Elements() {
		im.collect(el)
	}
	for len(im.entries) > 0 {
		n := min(len(im.entries), inOneRecord)
		if err := im.propose(ctx, im.f.r.Proposer(), im.entries[:n], im.about); err != nil {
			return nil, err
		}
		im.entries, im.about = im.entries[n:], im.about[n:]
	}
	if len(im.letters) > 0 {
		if err := im.propose(ctx, im.f.r.MessageLog(), im.letters, slices.Repeat([]string{"an offline message"}, len(im.letters))); err != nil {
			return nil, err
		}
	}
	if err := im.remember(ctx); err != nil {
		return nil, err
	}
	return &im.out, nil
}

type proposer interface {
	Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
}

func (im *imported) propose(ctx context.Context, to proposer, entries []*log.Entry, about []string) error {
	results, err := to.Propose(ctx, entries...)
	if err != nil {
		return err
	}
	for i, res := range results {
		_, repeat := message.PutResult(res.Value)
		switch {
		case res.Err != nil:
			im.left(about[i], fault.Public(res.Err))
		case entries[i].Kind != log.MessagePut || repeat == message.New:
			im.out.Changed++
		}
	}
	return nil
}

func (im *imported) collect(el *stanza.Element) {
	switch el.Space + " " + el.Local {
	case stanza.NSRoster + " query":
		for _, item := range el.All(stanza.NSRoster, "item") {
			im.contact(item)
		}
	case stanza.NSClient + " presence":
		if from, err := jid.Parse(el.Attr("from")); err == nil && el.Attr("type") == "subscribe" {
			if have, _ := roster.Own(im.r, im.who, from); !have.PendingIn && !have.Sub.HasFrom() {
				im.add("a subscription request from "+from.String(), roster.SubscriptionEntry(roster.Request{From: from, To: im.who, Type: roster.Subscribe, Payload: el.Append(nil)}))
			}
		}
	case stanza.NSVCard + " vCard":
		im.card(el)
	case stanza.NSPrivate + " query":
		for _, child := range el.Elements() {
			im.private(child)
		}
	case stanza.NSBlocking + " blocklist":
		im.block(el.All(stanza.NSBlocking, "item"), "jid")
	case "jabber:iq:privacy query":
		for _, list := range el.All("jabber:iq:privacy", "list") {
			denied := slices.DeleteFunc(list.All("jabber:iq:privacy", "item"), func(i *stanza.Element) bool {
				return i.Attr("type") != "jid" || i.Attr("action") != "deny" || len(i.Elements()) > 0 // what is denied in part only has no equal here
			})
			im.block(denied, "value")
		}
	case stanza.NSPubSubOwner + " pubsub":
		im.nodes(el)
	case stanza.NSPubSub + " pubsub":
		for _, items := range el.All(stanza.NSPubSub, "items") {
			im.items(items)
		}
	case nsArchive + " archive":
		for _, result := range el.All(stanza.NSMAM, "result") {
			im.archived(result)
		}
	case nsData + " offline-messages":
		for _, m := range el.All(stanza.NSClient, "message") {
			im.letter(m)
		}
	case nsScram + " scram-credentials": // create has them
	default:
		im.left(el.Local, "this server does not support it")
	}
}

func (im *imported) contact(item *stanza.Element) {
	who, err := jid.Parse(item.Attr("jid"))
	if err != nil || who.Bare() == im.who {
		im.left("contact "+item.Attr("jid"), "invalid contact JID")
		return
	}
	who = who.Bare()
	var groups []string
	for _, g := range item.All(stanza.NSRoster, "group") {
		if text := strings.TrimSpace(g.Text()); text != "" && !slices.Contains(groups, text) {
			groups = append(groups, text)
		}
	}
	what := "contact " + who.String()
	have, known := roster.Own(im.r, im.who, who)
	if !known || have.Hidden {
		im.add(what, roster.SetEntry(im.who, who, item.Attr("name"), groups))
	}
	sub := item.Attr("subscription")
	ask := func(from, to jid.JID) {
		im.add(what, roster.SubscriptionEntry(roster.Request{From: from, To: to, Type: roster.Subscribe}), roster.SubscriptionEntry(roster.Request{From: to, To: from, Type: roster.Subscribed}))
	}
	if (sub == "to" || sub == "both") && !have.Sub.HasTo() {
		ask(im.who, who)
	}
	if (sub == "from" || sub == "both") && !have.Sub.HasFrom() {
		ask(who, im.who)
	}
	if item.Attr("ask") == "subscribe" && !have.Ask && !have.Sub.HasTo() && sub != "to" && sub != "both" {
		im.add(what, roster.SubscriptionEntry(roster.Request{From: im.who, To: who, Type: roster.Subscribe}))
	}
}

func (im *imported) card(el *stanza.Element) {
	if _, ok := vcard.Get(im.r, im.who); ok {
		return
	}
	rest, entries := im.f.pictures.Keep(im.r, im.who, el)
	if len(entries) > 0 {
		el = rest
	}
	if card, ok := stored(el); ok {
		im.add("vCard", append(entries, vcard.SetEntry(im.who, card))...)
	} else {
		im.left("vCard", "it is not a valid client stanza")
	}
}

func (im *imported) private(el *stanza.Element) {
	if local, ns := im.f.marks.Element(); el.Local == local && el.Space == ns {
		if have, ok := im.f.marks.Read(im.r, im.who); ok && len(have) > 0 {
			return
		}
		if entries := im.f.marks.Write(im.r, im.who, el); len(entries) > 0 {
			im.add("bookmarks", entries...)
			return
		}
	}
	if _, have := private.Get(im.r, im.who, el.Local, el.Space); have {
		return
	}
	if xml, ok := stored(el); ok {
		im.add("private "+el.Space, private.SetEntry(im.who, el.Local, el.Space, xml))
	} else {
		im.left("private "+el.Space, "it is not a valid client stanza")
	}
}

func (im *imported) block(items []*stanza.Element, attr string) {
	have := blocking.List(im.r, im.who)
	var fresh []jid.JID
	for _, item := range items {
		if j, err := jid.Parse(item.Attr(attr)); err == nil && !slices.Contains(have, j) {
			fresh = append(fresh, j)
		}
	}
	if len(fresh) > 0 {
		im.add("blocked addresses", blocking.AddEntry(im.who, fresh))
	}
}

// nodes makes nodes with the options that there are here (XEP-0227 section 4.9.1).
func (im *imported) nodes(el *stanza.Element) {
	for _, configure := range el.All(stanza.NSPubSubOwner, "configure") {
		node := configure.Attr("node")
		if _, ok := pubsub.GetNode(im.r, im.who, node); ok {
			continue
		}
		var given []pubsub.Given
		if x := configure.Find(stanza.NSData, "x"); x != nil {
			for _, field := range x.All(stanza.NSData, "field") {
				var values []string
				for _, v := range field.All(stanza.NSData, "value") {
					values = append(values, v.Text())
				}
				i := slices.IndexFunc(pubsub.Options(), func(o pubsub.Option) bool { return o.Name == field.Attr("var") })
				if i >= 0 && takes(pubsub.Choices(im.r, pubsub.Options()[i]), values) {
					given = append(given, pubsub.Given{Name: field.Attr("var"), Values: values})
				}
			}
		}
		im.add("node "+node, pubsub.CreateEntry(im.who, node, pubsub.Enforce(node, given)))
	}
	for _, list := range el.All(stanza.NSPubSubOwner, "affiliations") {
		for _, a := range list.All(stanza.NSPubSubOwner, "affiliation") {
			who, err := jid.Parse(a.Attr("jid"))
			if err == nil && who.Bare() != im.who && pubsub.GetPerson(im.r, im.who, list.Attr("node"), who).Affiliation != a.Attr("affiliation") {
				im.add("node "+list.Attr("node"), pubsub.AffiliateEntry(im.who, list.Attr("node"), who, a.Attr("affiliation")))
			}
		}
	}
}

// takes reports whether an option has a value here that another server gave it.
func takes(choices, values []string) bool {
	return len(values) > 0 && (choices == nil || len(values) == 1 && slices.Contains(choices, values[0]))
}

func (im *imported) items(el *stanza.Element) {
	node := el.Attr("node")
	for _, item := range el.All(stanza.NSPubSub, "item") {
		it := pubsub.Item{ID: item.Attr("id")}
		if children := item.Elements(); len(children) > 0 {
			var ok bool
			if it.XML, ok = stored(children[0]); !ok {
				im.left("item of "+node, "it is not a valid client stanza")
				continue
			}
		}
		if have, ok := pubsub.GetItem(im.r, im.who, node, it.ID); ok && bytes.Equal(have.XML, it.XML) {
			continue
		}
		author, err := jid.Parse(item.Attr("publisher"))
		switch {
		case err != nil || author.Bare() == im.who:
			im.add("item of "+node, pubsub.PublishEntries(im.r, im.who, node, nil, it)...)
		case pubsub.OthersPublish(im.r):
			im.add("item of "+author.Bare().String()+" in "+node, pubsub.ContributeEntry(im.who, node, author, nil, []pubsub.Item{it}, false))
		default:
			im.left("item of "+node, "it was published by another user, which requires a newer cluster version")
		}
	}
}

// content names a message, whenever it was sent.
func content(p *stanza.Packet) [32]byte {
	return sha256.Sum256(p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSDelay }).AppendTo(nil))
}

// letterOrigin is by what a message that waited there is known here.
func letterOrigin(content [32]byte) message.Origin {
	return message.Origin{ID: "import-" + hex.EncodeToString(content[:])}
}

// letter has a message that waited there wait here. The same one is known when it comes again.
func (im *imported) letter(el *stanza.Element) {
	p, err := stanza.ParsePacket(el.Append(nil))
	if err != nil || p.From.IsZero() || im.f.r.MessageLog() == nil {
		im.left("an offline message", "it has no sender")
		return
	}
	if p.To.Bare() != im.who {
		p.To = im.who
	}
	p = ownedBy(p, im.who)
	sum := content(p)
	if im.waiting == nil {
		im.waiting = map[[32]byte]bool{}
		for _, n := range message.Inbox(im.f.r.Messages(), im.who.String()) {
			if m, ok := message.ByNumber(im.f.r.Messages(), n); ok {
				if q, err := stanza.ParsePacket(m.XML); err == nil {
					im.waiting[content(q)] = true
				}
			}
		}
	}
	if im.waiting[sum] {
		return
	}
	var ids [16]byte
	_, _ = rand.Read(ids[:]) // never fails
	im.letters = append(im.letters, message.PutEntry(message.Put{From: p.From.Bare().String(), To: im.who.String(), XML: p.AppendTo(nil), KeepReceived: true,
		Origin: letterOrigin(sum), Limit: partMessages * 100,
		SenderID: binary.BigEndian.Uint64(ids[:8]), RecipientID: binary.BigEndian.Uint64(ids[8:])}))
}
