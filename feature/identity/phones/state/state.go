// Package state stores each user's CUCM line number in the control log.
//
// Callers: the phones feature proposes and reads. Invariants: a number belongs to one user, and is deleted with that
// user.
package state

import (
	"strings"

	"muster/feature/identity/phones/state/phonespb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// MaxNumber is the longest number of a line, in characters: E.164 has 15, and a plus and a prefix may stand before them.
const MaxNumber = 32

// Lines is the table of lines: user → number.
var Lines = fsm.NewTable[string, string]("phones.lines", fsm.ByKey(1, fsm.WithAccount, fsm.Shown))

var owners = fsm.NewTable[string, string]("phones.owners", fsm.Naming(fsm.WithAccount, fsm.Internal)) // number → user

// Module returns the module of phones.
func Module() fsm.Module {
	return fsm.Module{
		Name:         "feature/identity/phones/state",
		Tables:       []fsm.AnyTable{Lines, owners},
		Handlers:     map[log.Kind]fsm.Handler{log.PhoneLine: fsm.Handle(set)},
		UserDeleted:  forget,
		UserRenamed:  renameUser,
		UserRetained: user.KeepRow(Lines),
		UserRestored: restoreUser,
	}
}

// LineEntry gives a user the line with that number; an empty one takes it away.
func LineEntry(u jid.JID, number string) *log.Entry {
	return log.New(log.PhoneLine, &phonespb.SetLine{User: u.Bare().String(), Number: fsm.Text(number)})
}

// Line returns the number of a user's line; "" if none is known.
func Line(r fsm.Reader, u jid.JID) string { return Lines.Value(r, u.Bare().String()) }

// Owner returns the user whose line has that number.
func Owner(r fsm.Reader, number string) (string, bool) { return owners.Get(r, number) }

// valid reports whether a number is one that phones dial.
func valid(number string) bool {
	digits := strings.TrimPrefix(number, "+")
	return len(number) <= MaxNumber && digits != "" && strings.Trim(digits, "0123456789*#") == ""
}

func set(tx *fsm.Tx, body *phonespb.SetLine) error {
	owner, taken := Owner(tx, body.Number)
	switch {
	case !user.Exists(tx, body.User):
		return fault.New(fault.NotFound, "phone.line", body.User, "there is no user "+body.User)
	case body.Number != "" && !valid(body.Number):
		return fault.New(fault.BadRequest, "phone.line", body.User, "the number of a line has digits, * and #, and may begin with +")
	case taken && owner != body.User:
		return fault.New(fault.Conflict, "phone.line", body.User, "the line "+body.Number+" is that of "+owner)
	}
	if err := forget(tx, body.User); err != nil || body.Number == "" {
		return err
	}
	Lines.Put(tx, body.User, body.Number)
	owners.Put(tx, body.Number, body.User)
	return nil
}

func forget(tx *fsm.Tx, name string) error {
	if number, ok := Lines.Get(tx, name); ok {
		owners.Delete(tx, number)
		Lines.Delete(tx, name)
	}
	return nil
}

func renameUser(tx *fsm.Tx, from, to string) error {
	if number, ok := Lines.Get(tx, from); ok {
		owners.Put(tx, number, to)
		tx.MovePrefix(Lines, from, to)
	}
	return nil
}

// restoreUser returns the line, unless another user has its number by now.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	for _, k := range user.TakeKept(tx, alias, Lines.Name()) {
		if number := string(k.Value); !owners.Has(tx, number) {
			Lines.Put(tx, name, number)
			owners.Put(tx, number, name)
		}
	}
	return nil
}
