package blocking

import (
	"cmp"
	"slices"

	"muster/feature/contacts/blocking/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (*Feature) UserData() []userdata.Kind {
	return []userdata.Kind{
		// The lists go first, because the blocklist is part of the default one.
		{Name: "privacy lists", First: true, Value: userdata.JSON(getPrivacy, putPrivacy), Import: map[string]func(*userdata.Import, *stanza.Element){nsPrivacy + " query": importPrivacy}},
		{Name: "blocklist", Profile: true, Export: exportBlocklist, Import: map[string]func(*userdata.Import, *stanza.Element){
			stanza.NSBlocking + " blocklist": userdata.Each(func(im *userdata.Import, el *stanza.Element) { importBlock(im, el.Attr("jid")) }),
		}},
	}
}

type privacyData struct {
	Privacy        []privacyList
	DefaultPrivacy string
}

type privacyList struct {
	Name  string
	Items []privacyItem
}

type privacyItem struct {
	Order       uint32
	Type, Value string
	Deny        bool
	Traffic     state.Traffic
}

func getPrivacy(r fsm.Reader, who jid.JID, m userdata.MapJID) (out privacyData, have bool) {
	p := cmp.Or(state.StoredPrivacy(r, who), &state.Privacy{})
	for _, l := range p.Lists {
		list := privacyList{Name: l.Name}
		for _, i := range l.Items {
			list.Items = append(list.Items, privacyItem{i.Order, i.Type, privacyValue(i.Type, i.Value, m), i.Deny, i.Traffic})
		}
		if out.Privacy = append(out.Privacy, list); l.ID == p.Default {
			out.DefaultPrivacy = l.Name
		}
	}
	return out, len(p.Lists) > 0 || len(state.List(r, who)) > 0 // an imported default list would lift existing blocks
}

func putPrivacy(who jid.JID, in privacyData, m userdata.MapJID) (entries []*log.Entry) {
	for _, l := range in.Privacy {
		var items []state.Item
		for _, i := range l.Items {
			items = append(items, state.Item{Order: i.Order, Type: i.Type, Value: privacyValue(i.Type, i.Value, m), Deny: i.Deny, Traffic: i.Traffic})
		}
		entries = append(entries, state.PutListEntry(who, l.Name, items))
	}
	if in.DefaultPrivacy != "" {
		entries = append(entries, state.DefaultEntry(who, in.DefaultPrivacy))
	}
	return entries
}

func privacyValue(typ, value string, m userdata.MapJID) string {
	if typ == state.ByJID {
		return cmp.Or(m(value), value) // a list names addresses, whoever has them
	}
	return value
}

func exportBlocklist(r fsm.Reader, who jid.JID, b *stanza.Builder) {
	if blocked := state.List(r, who); len(blocked) > 0 {
		b.Open("blocklist", stanza.NSBlocking)
		for _, j := range blocked {
			b.Leaf("item", "", "jid", j.String())
		}
		b.Close()
	}
}

func importBlock(im *userdata.Import, address string) {
	it, ok := im.Fresh(migrate.Blocked, "blocked "+address, nil)
	if !ok {
		return
	}
	if j, err := jid.Parse(address); err != nil {
		im.Skip(it, "invalid JID")
	} else if slices.Contains(state.List(im.State, im.User), j) {
		im.Add(it)
	} else {
		im.Add(it, state.AddEntry(im.User, []jid.JID{j}))
	}
}

// importPrivacy imports the complete blocks of the default privacy list, which is the blocklist (XEP-0191 section 5).
func importPrivacy(im *userdata.Import, el *stanza.Element) {
	inForce := ""
	if d := el.Find(nsPrivacy, "default"); d != nil {
		inForce = d.Attr("name")
	}
	for _, list := range el.All(nsPrivacy, "list") {
		for _, rule := range list.All(nsPrivacy, "item") {
			it := userdata.Item{Kind: migrate.Blocked, What: "privacy list " + list.Attr("name") + ", " + cmp.Or(rule.Attr("value"), "all")}
			switch {
			case inForce == "" || list.Attr("name") != inForce:
				im.Skip(it, "the privacy list is not the default list, so it was not in force")
			case rule.Attr("type") != "jid" || rule.Attr("action") != "deny" || len(rule.Elements()) > 0:
				im.Skip(it, "only privacy rules that block a JID completely are supported")
			default:
				importBlock(im, rule.Attr("value"))
			}
		}
	}
}
