package jabber

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/feature/clients/jabber/state"
	"muster/feature/contacts/roster"
	"muster/internal/format/xmltree"
	"muster/router"
)

// A contact-info element describes a contact. What a client has stored is returned unchanged; otherwise it is a vCard.
const (
	fieldInfo    = "info"
	fieldType    = "info-type"
	fieldVersion = "info-version"
)

// cardProperties maps the fields of a non-presence contact to vCard properties (RFC 2426).
var cardProperties = map[string]string{
	fieldNickname: "NICKNAME", "company": "ORG", "email": "EMAIL", "uri": "IMPP",
	"work-phone": "TEL;TYPE=WORK", "mobile-phone": "TEL;TYPE=CELL", "home-phone": "TEL;TYPE=HOME", "other-phone": "TEL",
}

var cardText = strings.NewReplacer(`\`, `\\`, ",", `\,`, ";", `\;`, "\r\n", `\n`, "\r", `\n`, "\n", `\n`).Replace

// card returns a contact's fields and groups as a vCard, with further lines.
func card(c *state.Contact, further ...string) *xmltree.Element {
	lines := []string{"BEGIN:VCARD", "VERSION:3.0", "FN:" + cardText(cmp.Or(fullName(c), field(c, fieldNickname), c.Id)),
		"N:" + cardText(field(c, "last-name")) + ";" + cardText(field(c, "first-name")) + ";;;"}
	for _, f := range c.Fields {
		if property := cardProperties[f.Name]; property != "" {
			lines = append(lines, property+":"+cardText(f.Value))
		}
	}
	for _, group := range c.Groups {
		lines = append(lines, "CATEGORIES:"+cardText(group))
	}

	text := strings.Join(append(lines, further...), "\r\n") + "\r\nEND:VCARD\r\n"
	return xmltree.Text("contact-info", text).Set("persona-id", c.Id).Set("contentType", "text/directory").Set("version", "3.0")
}

// directoryInfo describes the non-presence contacts.
func (q *request) directoryInfo(*xmltree.Element) (all content) {
	for _, c := range state.Contacts(q.router.State(), q.user.String()) {
		if stored := field(c, fieldInfo); stored != "" {
			all = append(all, xmltree.Text("contact-info", stored).Set("persona-id", c.Id).
				Set("contentType", field(c, fieldType)).Set("version", field(c, fieldVersion)))
		} else {
			all = append(all, card(c))
		}
	}
	return all
}

// getContactInfo describes the named contacts, or all. It includes the roster, which applications cannot read over XMPP.
func (q *request) getContactInfo(ctx context.Context) (content, error) {
	named := q.body.All("persona-id")
	if len(named) > maxItems {
		return nil, errTooManyItems
	}

	wanted := map[persona]bool{}
	for _, id := range named {
		if p, err := q.resolvePersona(ctx, id.Value(), id.Attr("domain")); err == nil {
			wanted[p] = true
		}
	}

	all := q.directoryInfo(nil)
	for _, item := range roster.Items(q.router, q.user) {
		c := &state.Contact{Id: item.Contact.Local, Groups: item.Groups}
		setField(c, fieldNickname, item.Name)
		all = append(all, card(c, "X-SUBSCRIPTION:"+item.Sub.String()).Set("domain", item.Contact.Domain))
	}

	return slices.DeleteFunc(all, func(e *xmltree.Element) bool {
		return len(named) > 0 && !wanted[persona{e.Attr("persona-id"), e.Attr("domain")}]
	}), nil
}

// infoOwner returns the non-presence contact with an ID; nil if there is none yet.
func (q *request) infoOwner(ctx context.Context, id, domain string) (*state.Contact, error) {
	if c := state.GetContact(q.router.State(), q.user.String(), id); c != nil && domain == "" {
		return c, nil
	}

	p, _ := q.resolvePersona(ctx, id, domain) // an ID need not be valid in a JID
	_, inRoster := q.contact(p)

	// A non-presence contact with the ID or JID of a user would hide that user from later requests.
	_, isUser := q.findUser(ctx, router.Name, id)
	isJID := p.domain != "" && strings.Contains(id, "@")
	if inRoster || isUser || isJID || domain != "" {
		return nil, q.lacks("of a roster contact", "Muster stores contact information only for non-presence contacts")
	}
	return nil, nil
}

func (q *request) modifyContactInfo(ctx context.Context) (content, error) {
	return eachStatus(q.body.All("contact-info"), func(info, status *xmltree.Element) error {
		id, domain := info.Attr("persona-id"), info.Attr("domain")
		status.Set("persona-id", id).Set("domain", domain)

		c, err := q.infoOwner(ctx, id, domain)
		if err != nil {
			return err
		}
		if info.Value() == "" || len(info.Children) > 0 {
			return badRequest("contact-info must contain only text")
		}

		c = cmp.Or(c, &state.Contact{Id: id})
		setField(c, fieldInfo, info.Text)
		setField(c, fieldType, info.Attr("contentType"))
		setField(c, fieldVersion, info.Attr("version"))
		return q.saveDirectory(ctx, &state.ContactChanges{Add: []*state.Contact{c}})
	})
}

// deleteContactInfo leaves only the name of a contact who is in a group, and deletes any other.
func (q *request) deleteContactInfo(ctx context.Context) (content, error) {
	return eachStatus(q.body.All("persona-id"), func(id, status *xmltree.Element) error {
		status.Set("persona-id", id.Value()).Set("domain", id.Attr("domain"))

		c, err := q.infoOwner(ctx, id.Value(), id.Attr("domain"))
		switch {
		case err != nil:
			return err
		case c == nil:
			return refusal("there is no non-presence contact with this ID")
		case len(c.Groups) == 0:
			return q.saveDirectory(ctx, &state.ContactChanges{Delete: []string{c.Id}})
		}

		rest := &state.Contact{Id: c.Id, Groups: c.Groups}
		setField(rest, fieldNickname, cmp.Or(field(c, fieldNickname), fullName(c)))
		return q.saveDirectory(ctx, &state.ContactChanges{Replace: []*state.Contact{rest}})
	})
}
