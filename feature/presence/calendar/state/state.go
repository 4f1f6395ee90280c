// Package state stores per-user calendar settings in the control log: the opt-out and a custom mailbox address.
//
// Callers: the calendar feature proposes and reads. Invariant: a user's settings are deleted with the user.
package state

import (
	"strings"

	"muster/feature/presence/calendar/state/calendarpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// MaxMailbox is the longest address of a mailbox, in bytes: 64, an @ and 255.
const MaxMailbox = 320

// Table has what is kept of users; who has nothing unusual is not in it.
var Table = fsm.NewTable[string, *calendarpb.SetPerson]("calendar.people", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))

// Person is what is kept of a user.
type Person struct {
	Off     bool   // the calendar is not to be looked at
	Mailbox string // "": as the settings have it
}

// Module returns the module of calendars.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/presence/calendar/state",
		Tables:      []fsm.AnyTable{Table},
		Handlers:    map[log.Kind]fsm.Handler{log.CalendarUser: fsm.Handle(set)},
		UserDeleted: fsm.DeleteRows(Table),
		UserRenamed: fsm.MoveRows(Table),
	}
}

// PersonEntry replaces what is kept of a user.
func PersonEntry(u jid.JID, p Person) *log.Entry {
	return log.New(log.CalendarUser, &calendarpb.SetPerson{User: u.Bare().String(), Off: p.Off, Mailbox: fsm.Text(p.Mailbox)})
}

// Of returns what is kept of a user.
func Of(r fsm.Reader, u string) Person {
	row := Table.Value(r, u)
	return Person{Off: row.Off, Mailbox: row.Mailbox}
}

// ValidMailbox reports whether a text can be the address of a mailbox.
func ValidMailbox(text string) bool {
	local, domain, ok := strings.Cut(text, "@")
	return ok && local != "" && domain != "" && len(text) <= MaxMailbox && !strings.ContainsAny(text, " \t\r\n<>\"(),;:\\") && !strings.Contains(domain, "@")
}

func set(tx *fsm.Tx, body *calendarpb.SetPerson) error {
	switch {
	case !user.Exists(tx, body.User):
		return fault.New(fault.NotFound, "calendar.person", body.User, "there is no user "+body.User)
	case body.Mailbox != "" && !ValidMailbox(body.Mailbox):
		return fault.New(fault.BadRequest, "calendar.person", body.User, "a mailbox has an address such as alice@example.com")
	}
	Table.PutOrDelete(tx, body.User, &calendarpb.SetPerson{Off: body.Off, Mailbox: body.Mailbox}, body.Off || body.Mailbox != "")
	return nil
}
