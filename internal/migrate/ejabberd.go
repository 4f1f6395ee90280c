package migrate

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
)

// dump reads the Mnesia tables that ejabberdctl dump writes: a schema, then one term per row, in no useful order.
type dump struct {
	source *Source
	out    *stream

	columns   map[string][]string // by table
	owners    map[string]bool     // users with any data
	users     map[string]bool     // users with credentials
	passwords map[string]bool     // domains that store credentials
	nodes     map[string]pepNode  // by node index
	items     []pepItem
	itemBytes int
}

type pepNode struct{ owner, name string }

type pepItem struct {
	node pepNode
	at   time.Time
	xml  string
}

// table says where a table's rows belong and how they are converted.
type table struct {
	in   section
	read func(*dump, term)
}

var tables = map[string]table{
	"passwd":          {inCredentials, (*dump).passwd},
	"vcard":           {inVCard, (*dump).vcard},
	"offline_msg":     {inOffline, (*dump).offline},
	"muc_room":        {section{kind: Rooms, stage: setupStage}, (*dump).room},
	"pubsub_node":     {inNodes, (*dump).node},
	"pubsub_state":    {inNodeAccess, (*dump).nodeState},
	"pubsub_item":     {inItems(""), (*dump).item},
	"roster":          {inRoster, (*dump).contact},
	"private_storage": {inPrivate, (*dump).private},
	"privacy":         {inPrivacy, (*dump).privacy},
	"archive_prefs":   {inPreferences, (*dump).preferences},
	"archive_msg":     {inArchive, (*dump).message},
}

// derivedTables hold indexes, caches and counters, so that nothing is lost with them.
var derivedTables = []string{"vcard_search", "roster_version", "pubsub_index", "pubsub_orphan", "pubsub_last_item", "caps_features", "motd_users"}

// ownerTables start with the owner's name and domain.
var ownerTables = []string{"roster", "vcard", "private_storage", "privacy", "offline_msg", "last_activity"}

func newDump(s *Source) *dump {
	return &dump{source: s, owners: map[string]bool{}, users: map[string]bool{}, passwords: map[string]bool{}}
}

func (d *dump) read(out *stream) error {
	if len(d.source.paths) > 1 {
		return invalid(d.source.name, d.source.name+" has several ejabberd dumps: import one file at a time")
	}
	if d.out = out; d.nodes == nil {
		d.nodes = map[string]pepNode{}
	}
	name := d.source.paths[0]
	err := d.source.with(name, func(r io.Reader) error { return eachRecord(r, ".", d.record) })
	if known := new(fault.Error); err != nil && !errors.As(err, &known) {
		return unreadable(name, err)
	}
	d.flushItems()
	for _, owner := range slices.Sorted(maps.Keys(d.owners)) {
		if _, domain, _ := strings.Cut(owner, "@"); !d.passwords[domain] { // ejabberd authenticated them with LDAP or a script
			out.account(owner, "")
		}
	}
	return err
}

func (d *dump) record(record []byte, place string, err error) error {
	head, _, _ := bytes.Cut(record[1:min(len(record), 100)], []byte(","))
	name := string(head)
	t, known := tables[name]
	findsOwner := d.out.stage == accountStage && slices.Contains(ownerTables, name)
	if err == nil && !bytes.HasSuffix(bytes.TrimSpace(record), []byte(".")) {
		return invalid(d.source.name, d.source.name+" is truncated: the record at "+place+" is incomplete; dump the database again")
	}
	if name != "tables" && !findsOwner && (!known || t.in.stage != d.out.stage) {
		if !known && !slices.Contains(derivedTables, name) {
			d.out.skip(inOther, "table "+strings.ToValidUTF8(name, ""), "this kind of data is not imported")
		}
		return d.out.ctx.Err()
	}
	var row term
	if err == nil {
		row, err = parseErlang(record)
	}
	switch {
	case name == "tables" && err != nil:
		return invalid(d.source.name, d.source.name+" is not a valid ejabberd dump: "+err.Error())
	case name == "tables":
		d.columns = map[string][]string{}
		for _, schema := range row.at(1).items {
			d.columns[schema.at(0).text] = schema.at(1).proplist().get("attributes").texts()
		}
	case findsOwner:
		if err == nil {
			d.owners[userOf(row.at(1))] = true
		}
	case err != nil:
		d.out.skip(t.in, place, err.Error())
	case len(row.items) != len(d.columns[name])+1:
		d.out.skip(t.in, place, errMalformed.Error())
	default:
		for i, column := range d.columns[name] {
			row.fields = append(row.fields, field{term{text: column}, row.at(i + 1)})
		}
		t.read(d, row)
	}
	return d.out.ctx.Err()
}

// userOf returns the bare JID of a tuple that starts with a name and a domain.
func userOf(t term) string { return t.at(0).text + "@" + t.at(1).text }

// jidOf reads {User, Server, Resource} and the jid record.
func jidOf(t term) string {
	if t.at(0).is("jid") {
		t.items = t.items[1:]
	}
	j := strings.TrimPrefix(userOf(t), "@")
	if resource := t.at(2).text; resource != "" {
		j += "/" + resource
	}
	return j
}

// timeOf reads {MegaSecs, Secs, MicroSecs}.
func timeOf(t term) time.Time {
	return unixTime(t.at(0).number()*1e6+t.at(1).number(), t.at(2).number())
}

var scramHashes = map[string]string{"sha": "SCRAM-SHA-1", "sha256": "SCRAM-SHA-256", "sha512": "SCRAM-SHA-512"}

func (d *dump) passwd(row term) {
	owner, p := userOf(row.get("us")), row.get("password")
	d.passwords[row.get("us").at(1).text] = true
	d.users[owner] = true
	d.out.account(owner, p.text)
	if p.at(0).is("scram") { // {scram, StoredKey, ServerKey, Salt, Hash, Iterations}; old releases have no Hash
		mechanism := cmp.Or(scramHashes[p.at(4).text], "SCRAM-SHA-1")
		d.out.add(owner, inCredentials, scramCredentials(mechanism, p.at(len(p.items)-1).text, p.at(3).text, p.at(1).text, p.at(2).text), nil)
	}
}

func (d *dump) vcard(row term) {
	card, err := dialect(xmlel).xml(row.get("vcard"), "", "xmlns", "vcard-temp")
	d.out.add(userOf(row.get("us")), inVCard, card, err)
}

func (d *dump) private(row term) {
	element, err := dialect(xmlel).xml(row.get("xml"), "")
	d.out.add(userOf(row.get("usns")), inPrivate, element, err)
}

func (d *dump) contact(row term) {
	owner, contact, ask := userOf(row.get("us")), jidOf(row.get("jid")), row.get("ask").text
	name, subscription, groups := row.get("name").text, row.get("subscription").text, row.get("groups").texts()
	if ask == "in" || ask == "both" {
		d.out.add(owner, inRequests, subscriptionRequest(contact, row.get("askmessage").text), nil)
	}
	if ask != "in" || subscription != "none" || name != "" || len(groups) > 0 { // else the row is only the request
		d.out.add(owner, inRoster, rosterItem(contact, name, subscription, ask == "out" || ask == "both", groups), nil)
	}
}

func (d *dump) privacy(row term) {
	var b strings.Builder
	b.WriteString(tag("default", "", "name", map[termKind]string{stringTerm: row.get("default").text}[row.get("default").kind]))
	for _, list := range row.get("lists").items {
		var items strings.Builder
		for _, item := range list.at(1).items { // {listitem, Type, Value, Action, Order, MatchAll, …}
			value, partial := item.at(2).text, ""
			if item.at(1).is("jid") {
				value = jidOf(item.at(2))
			}
			if !item.at(5).is("true") {
				partial = "<message/>"
			}
			items.WriteString(tag("item", partial, "type", item.at(1).text, "value", value, "action", item.at(3).text))
		}
		b.WriteString(tag("list", items.String(), "name", list.at(0).text))
	}
	d.out.add(userOf(row.get("us")), inPrivacy, tag("query", b.String(), "xmlns", "jabber:iq:privacy"), nil)
}

func (d *dump) preferences(row term) {
	jids := func(list term) (all []string) {
		for _, j := range list.items {
			all = append(all, jidOf(j))
		}
		return all
	}
	d.out.add(userOf(row.get("us")), inPreferences, preferences(row.get("default").text, jids(row.get("always")), jids(row.get("never"))), nil)
}

func (d *dump) offline(row term) {
	message, err := dialect(xmlel).xml(row.get("packet"), delay(timeOf(row.get("timestamp"))), "xmlns", nsClient, "from", jidOf(row.get("from")), "to", jidOf(row.get("to")))
	d.out.add(userOf(row.get("us")), inOffline, message, err)
}

func (d *dump) message(row term) {
	owner, in, author, set := userOf(row.get("us")), inArchive, "", []string{"xmlns", nsClient}
	if row.get("type").is("groupchat") && !d.users[owner] && !d.owners[owner] { // a room's archive has the message as its author sent it
		in, set = inHistory, append(set, "from", strings.TrimSuffix(owner+"/"+row.get("nick").text, "/"))
		author = tag("x", tag("item", "", "jid", jidOf(row.get("bare_peer"))), "xmlns", "http://jabber.org/protocol/muc#user")
	}
	message, err := dialect(xmlel).xml(row.get("packet"), author, set...)
	d.out.add(owner, in, archived(row.get("id").text, timeOf(row.get("timestamp")), message), err)
}

func (d *dump) node(row term) {
	host, name := row.get("nodeid").at(0), row.get("nodeid").at(1).text
	if host.kind != listTerm {
		d.out.skipped(Other, 1, host.text+" "+name, "nodes of a pubsub service are not imported")
		return
	}
	n := pepNode{userOf(host), name}
	d.nodes[row.get("id").text] = n
	d.out.add(n.owner, inNodes, nodeConfig(name, row.get("options").proplist().fields), nil)
}

func (d *dump) nodeState(row term) {
	n, ok := d.nodes[row.get("stateid").at(1).text]
	if who, is := userOf(row.get("stateid").at(0)), row.get("affiliation").text; ok && who != n.owner && is != "none" {
		d.out.add(n.owner, inNodeAccess, nodeAffiliation(n.name, who, strings.ReplaceAll(is, "_", "-")), nil)
	}
}

// item buffers a PEP item, because rows are not in the order of publication.
func (d *dump) item(row term) {
	id := row.get("itemid").at(0).text
	n, ok := d.nodes[row.get("itemid").at(1).text]
	if !ok {
		d.out.skipped(Other, 1, "item "+id, "items of a pubsub service are not imported")
		return
	}
	payload := ""
	if i := slices.IndexFunc(row.get("payload").items, func(t term) bool { return t.at(0).is("xmlel") }); i >= 0 {
		var err error
		if payload, err = dialect(xmlel).xml(row.get("payload").at(i), ""); err != nil {
			d.out.add(n.owner, inItems(n.name), "", err)
			return
		}
	}
	modified := row.get("modification")
	item := pepItem{n, timeOf(modified.at(0)), tag("item", payload, "id", id, "publisher", userOf(modified.at(1)))}
	d.items = append(d.items, item)
	if d.itemBytes += len(item.xml); d.itemBytes > bufferBytes {
		d.flushItems()
	}
}

func (d *dump) flushItems() {
	slices.SortStableFunc(d.items, func(a, b pepItem) int { return a.at.Compare(b.at) })
	for _, item := range d.items {
		d.out.add(item.node.owner, inItems(item.node.name), item.xml, nil)
	}
	d.items, d.itemBytes = nil, 0
}

func (d *dump) room(row term) {
	address, o := userOf(row.get("name_host")), row.get("opts").proplist()
	on := func(name string) bool { return o.get(name).is("true") }
	if !on("persistent") {
		d.out.skipped(Rooms, 1, address, temporaryRoom)
		return
	}
	moderated := on("moderated") && (on("members_only") || !on("members_by_default")) // members_by_default gives everyone voice
	r := Room{Name: o.get("title").text, Description: o.get("description").text, Lang: o.get("lang").text,
		Hidden: !on("public"), MembersOnly: on("members_only"), Moderated: moderated,
		Anonymous: on("anonymous"), OpenSubject: on("allow_change_subj"), OpenInvites: on("allow_user_invites"), NoArchive: !on("mam"),
		PrivateMessages: o.get("allowpm").text, MaxOccupants: uint32(o.get("max_users").number()),
		Subject:     cmp.Or(o.get("subject").text, o.get("subject").at(0).at(2).text),
		SubjectNick: cmp.Or(o.get("subject_author").text, o.get("subject_author").at(0).text)}
	if on("password_protected") {
		r.Password = o.get("password").text
	}
	if o.get("allow_private_messages").is("false") {
		r.PrivateMessages = "none"
	}
	if card := o.get("vcard"); card.kind == stringTerm {
		r.VCard = card.text
	}
	for _, a := range o.get("affiliations").items { // {JID, Affiliation} or {JID, {Affiliation, Reason}}
		r.Affiliations = append(r.Affiliations, Affiliation{JID: jidOf(a.at(0)), Affiliation: cmp.Or(a.at(1).text, a.at(1).at(0).text), Reason: a.at(1).at(1).text})
	}
	d.out.room(address, r)
}

const temporaryRoom = "the room is not persistent"
