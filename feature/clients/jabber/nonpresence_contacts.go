package jabber

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"

	"muster/feature/clients/jabber/state"
	"muster/internal/format/xmltree"
)

// The personal directory holds non-presence contacts: names and phone numbers without a JID.

// contactFields are the child elements of a <contact/> that are stored, besides <group/>.
var contactFields = []string{"display-name", "first-name", "last-name", "nickname", "company", "email", "uri", "work-phone", "mobile-phone", "home-phone", "other-phone"}

const fieldNickname = "nickname"

func field(c *state.Contact, name string) string {
	for _, f := range c.GetFields() {
		if f.Name == name {
			return f.Value
		}
	}
	return ""
}

// setField deletes a field whose value is empty.
func setField(c *state.Contact, name, value string) {
	c.Fields = slices.DeleteFunc(c.Fields, func(f *state.Field) bool { return f.Name == name })
	if value != "" {
		c.Fields = append(c.Fields, &state.Field{Name: name, Value: value})
	}
}

func fullName(c *state.Contact) string {
	return cmp.Or(field(c, "display-name"), strings.TrimSpace(field(c, "first-name")+" "+field(c, "last-name")))
}

// directory lists the non-presence contacts by group.
func (q *request) directory(*xmltree.Element) (all content) {
	groups := map[string]content{}
	for _, c := range state.Contacts(q.router.State(), q.user.String()) {
		entry := xmltree.Text("persona-id", c.Id).Set("nickname", cmp.Or(field(c, fieldNickname), fullName(c)))
		for _, name := range orUngrouped(c.Groups) {
			groups[name] = append(groups[name], entry)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(groups)) {
		all = append(all, xmltree.New("group", groups[name]...).Set("name", name))
	}
	return all
}

func (q *request) saveDirectory(ctx context.Context, changes *state.ContactChanges) error {
	changes.User = q.user.String()
	return q.router.Propose(ctx, state.ContactsEntry(changes))
}

// changeDirectory answers Muster's own operations, which Cisco's schema does not have.
func (q *request) changeDirectory(ctx context.Context) (content, error) {
	req := q.body
	given := req.All("contact")
	if len(given) == 0 || len(given) > state.MaxContacts {
		return nil, badRequest("a request needs from 1 to 1000 contact elements")
	}
	changes, success := &state.ContactChanges{}, xmltree.New("success")
	for _, e := range given {
		if req.Name == "delete-non-presence-aware-contact" {
			changes.Delete = append(changes.Delete, e.Attr("id"))
			continue
		}
		c, err := readContact(e)
		if err != nil {
			return nil, err
		}
		if req.Name == "add-non-presence-aware-contact" {
			c.Id = rand.Text()[:16]
			changes.Add = append(changes.Add, c)
		} else {
			changes.Replace = append(changes.Replace, c)
		}
		success.Add(xmltree.New("contact").Set("id", c.Id))
	}
	return content{success}, q.saveDirectory(ctx, changes)
}

func readContact(e *xmltree.Element) (*state.Contact, error) {
	c := &state.Contact{Id: e.Attr("id")}
	for _, child := range e.Children {
		switch value := child.Value(); {
		case child.Name != "group" && !slices.Contains(contactFields, child.Name):
			return nil, badRequest("unknown contact field; see the WSDL")
		case value == "":
		case child.Name == "group":
			c.Groups = append(c.Groups, value)
		default:
			c.Fields = append(c.Fields, &state.Field{Name: child.Name, Value: value})
		}
	}
	if len(c.Fields) == 0 {
		return nil, badRequest("a contact needs at least one field")
	}
	return c, nil
}
