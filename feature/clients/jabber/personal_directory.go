package jabber

import (
	"slices"
	"strings"

	"muster/feature/clients/jabber/state"
	"muster/internal/format/contactcard"
	"muster/router"
	"muster/router/stanza"
)

// The web chat reads and edits the personal directory with IQs to its own account; docs/xmpp.md describes them.

const (
	nsDirectory   = "urn:muster:directory:0"
	directoryPage = 50 // contacts in a result; with 4 KiB each, it stays below the stanza size limit
)

func handleDirectory(c *router.Ctx, iq *stanza.Packet) {
	if !c.Own() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "a personal directory is for its owner only")))
		return
	}

	payload, _ := iq.Payload()
	query := iq.Element(payload)
	if iq.Type == stanza.TypeGet {
		c.Reply(iq.Result(listDirectory(state.Contacts(c.State(), c.User().String()), query.Attr("after"))))
		return
	}

	changes, refusal := directoryChange(c, query.Elements())
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	c.ProposeReply(iq, state.ContactsEntry(changes))
}

// listDirectory returns the page of contacts that follows an ID.
func listDirectory(all []*state.Contact, after string) []byte {
	all = slices.DeleteFunc(all, func(c *state.Contact) bool { return c.Id <= after })
	next := ""
	if len(all) > directoryPage {
		all = all[:directoryPage]
		next = all[directoryPage-1].Id
	}

	b := stanza.NewBuilder("").Open("directory", nsDirectory, "next", next)
	for _, stored := range all {
		contact, _ := withCardFields(stored)
		b.Open("contact", "", "id", contact.Id)
		for _, name := range contactFields {
			if value := field(contact, name); value != "" {
				b.TextElement(name, "", value)
			}
		}
		for _, group := range contact.Groups {
			b.TextElement("group", "", group)
		}
		b.Close()
	}
	return b.Bytes()
}

// withCardFields replaces a vCard that Jabber has stored by fields. rest has the vCard's lines that fit no field.
func withCardFields(stored *state.Contact) (c *state.Contact, rest []string) {
	info := field(stored, fieldInfo)
	if !strings.HasPrefix(strings.ToUpper(strings.TrimSpace(info)), "BEGIN:VCARD") {
		return stored, nil
	}

	fields, rest := contactcard.Read(info)
	c = &state.Contact{Id: stored.Id, Groups: stored.Groups}
	for _, f := range fields.Children {
		setField(c, f.Name, f.Text)
	}
	if nickname := field(stored, fieldNickname); nickname != "" { // Jabber changes it without the vCard
		setField(c, fieldNickname, nickname)
	}
	return c, slices.DeleteFunc(rest, func(line string) bool { return contactcard.Property(line) == "CATEGORIES" })
}

// directoryChange reads one add, edit or remove element. Repeating it changes nothing more.
func directoryChange(c *router.Ctx, given []*stanza.Element) (*state.ContactChanges, *stanza.Error) {
	if len(given) != 1 || given[0].Attr("id") == "" {
		return nil, stanza.NewError(stanza.BadRequest, "send one add, edit or remove element with the contact's id")
	}

	el, changes := given[0], &state.ContactChanges{User: c.User().String()}
	id := el.Attr("id")
	stored := state.GetContact(c.State(), changes.User, id)
	switch {
	case el.Local != "add" && el.Local != "edit" && el.Local != "remove":
		return nil, stanza.NewError(stanza.BadRequest, "send one add, edit or remove element with the contact's id")
	case stored == nil && el.Local != "add":
		return nil, stanza.NewError(stanza.ItemNotFound, "this contact was deleted on another device")
	case el.Local == "remove":
		changes.Delete = []string{id}
		return changes, nil
	case stored == nil:
		added, refusal := edited(&state.Contact{Id: id}, el)
		changes.Add = []*state.Contact{added}
		return changes, refusal
	}

	replaced, refusal := edited(stored, el)
	changes.Replace = []*state.Contact{replaced}
	return changes, refusal
}

// edited returns a contact with the fields that an element names. An empty one is deleted, and all others stay.
func edited(stored *state.Contact, el *stanza.Element) (*state.Contact, *stanza.Error) {
	c, rest := withCardFields(stored)
	for _, f := range el.Elements() {
		if !slices.Contains(contactFields, f.Local) {
			return nil, stanza.NewError(stanza.BadRequest, "a contact's fields are "+strings.Join(contactFields, ", "))
		}
		setField(c, f.Local, strings.TrimSpace(f.Text()))
	}
	if len(c.Fields) == 0 {
		return nil, stanza.NewError(stanza.BadRequest, "a contact needs at least one field")
	}

	if len(rest) > 0 {
		info := card(c, rest...)
		setField(c, fieldInfo, info.Text)
		setField(c, fieldType, info.Attr("contentType"))
		setField(c, fieldVersion, info.Attr("version"))
	}
	return c, nil
}
