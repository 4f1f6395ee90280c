// Package state stores each user's job title, department and phone numbers.
//
// Callers: LDAP synchronization and the details feature propose; user search and vCards read.
// Invariant: only users have details, and they follow the account.
package state

import (
	"muster/feature/identity/details/state/detailspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/person"
	"muster/log"
)

// MaxText is the size limit of one field, in bytes.
const MaxText = 256

// Table has the details of each user.
var Table = fsm.NewTable[string, *detailspb.Row]("details.details", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(log.Departments)

// Module returns the module of users' details.
func Module() fsm.Module {
	return fsm.Module{
		Name:         "feature/identity/details/state",
		Tables:       []fsm.AnyTable{Table},
		Handlers:     map[log.Kind]fsm.Handler{log.UserDetails: fsm.Handle(set)},
		UserDeleted:  fsm.DeleteRows(Table),
		UserRenamed:  fsm.MoveRows(Table),
		UserRetained: user.KeepRow(Table),
		UserRestored: restoreUser,
	}
}

func restoreUser(tx *fsm.Tx, alias, name string) error {
	for _, k := range user.TakeKept(tx, alias, Table.Name()) {
		if k.Key == name || tx.Version() >= log.RestoredDetails {
			Table.Bytes().Put(tx, []byte(name), k.Value)
		}
	}
	return nil
}

// Details describe a user's place in the organization. The zero value means none.
type Details struct {
	Title, Department, Phone, Mobile string
	FromLDAP                         bool
}

// IsEmpty reports whether no field has a text.
func (d Details) IsEmpty() bool { return d.Title+d.Department+d.Phone+d.Mobile == "" }

// Fill adds the fields that a card lacks.
func (d Details) Fill(card map[person.Field]string) {
	fields := [...]person.Field{person.Title, person.Department, person.Phone, person.Mobile}
	for i, text := range [...]string{d.Title, d.Department, d.Phone, d.Mobile} {
		if text != "" && card[fields[i]] == "" {
			card[fields[i]] = text
		}
	}
}

// Change replaces the details of a user, by bare JID.
type Change struct {
	User string
	Details
}

// SetEntry applies changes, and skips those for JIDs without an account. Fault: TooLarge.
func SetEntry(changes ...Change) *log.Entry {
	body := &detailspb.Set{}
	for _, c := range changes {
		row := &detailspb.Row{
			Title:      fsm.Text(c.Title),
			Department: fsm.Text(c.Department),
			Phone:      fsm.Text(c.Phone),
			Mobile:     fsm.Text(c.Mobile),
			FromLdap:   c.FromLDAP,
		}
		body.Changes = append(body.Changes, &detailspb.Change{User: c.User, Row: row})
	}
	return log.New(log.UserDetails, body)
}

// Get returns a user's details.
func Get(r fsm.Reader, name string) Details { return detailsOf(Table.Value(r, name)) }

// All returns the details of all users who have any, by JID.
func All(r fsm.Reader) map[string]Details {
	all := map[string]Details{}
	for name, row := range Table.All(r) {
		all[name] = detailsOf(row)
	}
	return all
}

func detailsOf(row *detailspb.Row) Details {
	return Details{row.GetTitle(), row.GetDepartment(), row.GetPhone(), row.GetMobile(), row.GetFromLdap()}
}

var errTooLong = fault.Declare("details.too-long", fault.TooLarge, "a title, department or phone number is limited to 256 bytes")

func set(tx *fsm.Tx, body *detailspb.Set) error {
	for _, c := range body.Changes {
		d := detailsOf(c.Row)
		switch {
		case max(len(d.Title), len(d.Department), len(d.Phone), len(d.Mobile)) > MaxText:
			return errTooLong.New(c.User)
		case !user.Exists(tx, c.User):
		case d.IsEmpty():
			Table.Delete(tx, c.User)
		default:
			Table.Put(tx, c.User, c.Row)
		}
	}
	return nil
}
