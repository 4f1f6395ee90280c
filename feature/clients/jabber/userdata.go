package jabber

import (
	"slices"

	"muster/feature/clients/jabber/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (*Feature) UserData() []userdata.Kind {
	type data struct{ Contacts []*state.Contact }
	importers := map[string]func(*userdata.Import, *stanza.Element){migrate.NSAccount + " non-presence-contacts": importContacts}
	return []userdata.Kind{userConfigData(), {Name: "non-presence contacts", Import: importers, Value: userdata.JSON(
		func(r fsm.Reader, who jid.JID, _ userdata.MapJID) (data, bool) {
			all := state.Contacts(r, who.String())
			return data{all}, len(all) > 0
		},
		func(who jid.JID, in data, _ userdata.MapJID) []*log.Entry {
			if len(in.Contacts) == 0 {
				return nil
			}
			return []*log.Entry{state.ContactsEntry(&state.ContactChanges{User: who.String(), Add: in.Contacts})} // it refuses a nil contact, which has no ID
		})}}
}

func userConfigData() userdata.Kind {
	type data struct{ JabberConfig []*state.Field }
	return userdata.Kind{Name: "Jabber configuration", Value: userdata.JSON(
		func(r fsm.Reader, who jid.JID, _ userdata.MapJID) (data, bool) {
			all := state.UserConfig(r, who.String())
			return data{all}, len(all) > 0
		},
		func(who jid.JID, in data, _ userdata.MapJID) []*log.Entry {
			if len(in.JabberConfig) == 0 {
				return nil
			}
			return []*log.Entry{state.UserConfigEntry(who.String(), in.JabberConfig)}
		})}
}

// importContacts adds the non-presence contacts whose IDs are new. They have the form of add-non-presence-aware-contact.
func importContacts(im *userdata.Import, list *stanza.Element) {
	have := state.Contacts(im.State, im.User.String())
	for _, el := range im.Children(list, migrate.NSAccount, "contact", migrate.NonPresence, "the non-presence contacts") {
		it, ok := im.Fresh(migrate.NonPresence, el.Attr("id"), nil)
		if !ok {
			continue
		}
		given := xmltree.New("contact").Set("id", el.Attr("id"))
		for _, field := range el.Elements() {
			given.Add(xmltree.Text(field.Local, field.Text()))
		}
		switch c, err := readContact(given); {
		case err != nil:
			im.Skip(it, fault.Public(err))
		case slices.ContainsFunc(have, func(h *state.Contact) bool { return h.Id == c.Id }):
			im.Add(it)
		default:
			im.Add(it, state.ContactsEntry(&state.ContactChanges{User: im.User.String(), Add: []*state.Contact{c}}))
		}
	}
}
