// Package state stores the call forwarding and do-not-disturb settings of users' lines.
//
// Callers: the call control feature proposes and reads. Invariant: only users have settings, which are deleted and
// renamed with them.
package state

import (
	"muster/feature/telephony/callcontrol/state/callcontrolpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// maxNumber is the longest line or destination, in bytes.
const maxNumber = 32

type lineKey struct{ User, Line string }

// The tables.
var (
	Forwarding   = fsm.NewTable[lineKey, string]("callcontrol.forwarding", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(5) // the destination number
	DoNotDisturb = fsm.NewTable[lineKey, string]("callcontrol.dnd", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(5)        // "on"
)

// Module returns the module of call control.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/telephony/callcontrol/state",
		Tables:      []fsm.AnyTable{Forwarding, DoNotDisturb},
		Handlers:    map[log.Kind]fsm.Handler{log.CallForwarding: fsm.Handle(setForwarding), log.CallDoNotDisturb: fsm.Handle(setDoNotDisturb)},
		UserDeleted: fsm.DeleteRows(Forwarding, DoNotDisturb),
		UserRenamed: fsm.MoveRows(Forwarding, DoNotDisturb),
	}
}

// ForwardingEntry forwards a line's calls to a number; an empty one turns forwarding off.
func ForwardingEntry(u jid.JID, line, number string) *log.Entry {
	return log.New(log.CallForwarding, &callcontrolpb.SetForwarding{User: u.Bare().String(), Line: fsm.Text(line), Number: fsm.Text(number)})
}

// DoNotDisturbEntry turns a line's do-not-disturb on or off.
func DoNotDisturbEntry(u jid.JID, line string, on bool) *log.Entry {
	return log.New(log.CallDoNotDisturb, &callcontrolpb.SetDoNotDisturb{User: u.Bare().String(), Line: fsm.Text(line), On: on})
}

// Settings are the settings of one line.
type Settings struct {
	Forward      string // "": off
	DoNotDisturb bool
}

// Of returns the settings of a user's line.
func Of(r fsm.Reader, u jid.JID, line string) Settings {
	key := lineKey{u.Bare().String(), line}
	return Settings{Forwarding.Value(r, key), DoNotDisturb.Has(r, key)}
}

func setForwarding(tx *fsm.Tx, body *callcontrolpb.SetForwarding) error {
	return set(tx, Forwarding, body.User, body.Line, body.Number)
}

func setDoNotDisturb(tx *fsm.Tx, body *callcontrolpb.SetDoNotDisturb) error {
	value := ""
	if body.On {
		value = "on"
	}
	return set(tx, DoNotDisturb, body.User, body.Line, value)
}

func set(tx *fsm.Tx, t *fsm.Table[lineKey, string], name, line, value string) error {
	switch {
	case !user.Exists(tx, name):
		return fault.New(fault.NotFound, "callcontrol.set", name, "user "+name+" does not exist")
	case line == "" || len(line) > maxNumber || len(value) > maxNumber:
		return fault.New(fault.BadRequest, "callcontrol.set", name, "the line is missing, or a number is too long")
	}
	t.PutOrDelete(tx, lineKey{name, line}, value, value != "")
	return nil
}
