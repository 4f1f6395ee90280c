package state

import (
	"slices"
	"strings"

	"muster/feature/clients/jabber/state/jabberpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of a user's personal directory.
const (
	MaxContacts    = 1000
	MaxContactSize = 4 << 10 // bytes
)

// A non-presence contact and its fields; jabber.proto describes them.
type (
	Contact        = jabberpb.Contact
	Field          = jabberpb.Field
	ContactChanges = jabberpb.ChangeContacts
)

// ContactsEntry changes a user's non-presence contacts. Faults: NotFound for an unknown ID, TooLarge.
func ContactsEntry(c *ContactChanges) *log.Entry { return log.New(log.JabberContacts, c) }

// Contacts returns a user's non-presence contacts in order of ID.
func Contacts(r fsm.Reader, name string) []*Contact { return slices.Collect(contacts.Values(r, name)) }

// GetContact returns one of them; nil if there is none with that ID.
func GetContact(r fsm.Reader, name, id string) *Contact {
	if c, ok := contacts.Get(r, itemKey{name, id}); ok {
		return c
	}
	return nil
}

func changeContacts(tx *fsm.Tx, body *ContactChanges) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "jabber.contacts", body.User, text) }
	if !user.Exists(tx, body.User) {
		return refuse(fault.NotFound, "there is no user "+body.User)
	}
	existing := slices.Clone(body.Delete)
	for _, c := range body.Replace {
		existing = append(existing, c.Id)
	}
	for _, id := range existing {
		if !contacts.Has(tx, itemKey{body.User, id}) {
			return refuse(fault.NotFound, "there is no non-presence contact with this ID")
		}
	}
	for _, id := range body.Delete {
		contacts.Delete(tx, itemKey{body.User, id})
	}
	for _, c := range slices.Concat(body.Add, body.Replace) {
		switch {
		case c.Id == "" || strings.Contains(c.Id, "\x00"):
			return refuse(fault.BadRequest, "invalid contact ID")
		case len(fsm.Encode(c)) > MaxContactSize:
			return refuse(fault.TooLarge, "a non-presence contact is limited to 4 KiB")
		}
		contacts.Put(tx, itemKey{body.User, c.Id}, c)
	}
	if len(body.Add) > 0 && contacts.Range(tx, body.User).Count() > MaxContacts {
		return refuse(fault.TooLarge, "a user can have at most 1000 non-presence contacts")
	}
	return nil
}
