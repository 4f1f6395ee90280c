// Package state stores private XML elements (XEP-0049) in replicated state.
//
// Callers: the private storage feature proposes and reads; the elements must not be exposed elsewhere.
//
// Invariants: an element is keyed by name and namespace; a user has at most MaxElements of at most MaxElement bytes
// each; the counter equals the number of rows.
package state

import (
	"strings"

	"muster/feature/clients/private/state/privatepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits of private storage.
const (
	MaxElement  = 64 << 10 // bytes of one element
	MaxElements = 100      // elements of a user
	maxName     = 1024     // bytes of a name or a namespace
)

type elementKey struct{ User, Namespace, Local string }

// Tables of this module.
var (
	Elements   = fsm.NewTable[elementKey, []byte]("private.elements", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))
	countTable = fsm.NewTable[string, *privatepb.CountRow]("private.counts", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)) // by user
)

// Module returns the module of private storage.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/clients/private/state",
		Tables:      []fsm.AnyTable{Elements, countTable},
		Handlers:    map[log.Kind]fsm.Handler{log.PrivateSet: fsm.Handle(set)},
		UserDeleted: fsm.DeleteRows(Elements, countTable),
		UserRenamed: fsm.MoveRows(Elements, countTable),
	}
}

// SetEntry stores an element under its name and namespace; an empty one forgets it.
func SetEntry(u jid.JID, local, ns string, xml []byte) *log.Entry {
	return log.New(log.PrivateSet, &privatepb.Set{User: u.Bare().String(), Local: fsm.Text(local), Ns: fsm.Text(ns), Xml: xml})
}

// Get returns an element as it was stored.
func Get(r fsm.Reader, u jid.JID, local, ns string) ([]byte, bool) {
	return Elements.Get(r, elementKey{u.Bare().String(), ns, local})
}

// DecodeChange tells which element of whom changed; xml is nil if it was
// forgotten. ok is false for a change of another table.
func DecodeChange(c fsm.Change) (u jid.JID, local, ns string, xml []byte, ok bool) {
	if c.Table != Elements {
		return jid.JID{}, "", "", nil, false
	}
	key := Elements.KeyOf(c)
	xml, _ = Elements.After(c)
	return jid.MustParse(key.User), key.Local, key.Namespace, xml, true
}

func set(tx *fsm.Tx, body *privatepb.Set) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "private.set", body.User, text) }
	switch {
	case !user.Exists(tx, body.User):
		return refuse(fault.NotFound, "no such user")
	case body.Local == "" || body.Ns == "" || strings.Contains(body.Local+body.Ns, "\x00"):
		return refuse(fault.BadRequest, "an element needs a name and a namespace")
	case len(body.Local) > maxName || len(body.Ns) > maxName || len(body.Xml) > MaxElement:
		return refuse(fault.TooLarge, "the element is too large")
	}
	key := elementKey{body.User, body.Ns, body.Local}
	have := Elements.Has(tx, key)
	row := countTable.Value(tx, body.User)
	switch forget := len(body.Xml) == 0; {
	case forget && have:
		Elements.Delete(tx, key)
		row.Count--
	case forget:
		return nil
	case !have && row.Count >= MaxElements:
		return refuse(fault.TooLarge, "too many elements are stored; remove one first")
	default:
		Elements.Put(tx, key, body.Xml)
		if !have {
			row.Count++
		}
	}
	countTable.PutOrDelete(tx, body.User, row, row.Count != 0)
	return nil
}
