package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"muster/fsm/fsmpb"
	"muster/internal/fault"
	"muster/log"
)

// Condition demands that a row is as somebody read it, so that nobody overwrites what another changed meanwhile.
type Condition struct {
	Table *Table
	Key   []byte
	Tag   string // of the row, by TagOf; "": there is none
}

// TagOf names the content of a row; "" if there is none.
func TagOf(r Reader, t *Table, key []byte) string {
	row, ok := r.Get(t, key)
	if !ok {
		return ""
	}
	sum := sha256.Sum256(row)
	return hex.EncodeToString(sum[:12])
}

// conditional are the kinds that may depend on a condition. All releases that know conditions know these.
var conditional = []log.Kind{log.UserUpdate, log.UserPassword, log.UserDelete, log.SettingSet, log.SettingReset, log.GroupPut, log.GroupRemove}

// NestedSince is the cluster version from which a conditional change may also contain secrets and other conditional changes.
const NestedSince = 5

// nested are the kinds that may depend on a condition from NestedSince on.
var nested = []log.Kind{log.SecretPut, log.ChangeIf, log.UserAdmit, log.UserDepart, log.MoveRoster}

// If returns an entry that makes changes while the condition holds: all of them or none. It is refused as Stale if the row is another one.
func If(c Condition, changes ...*log.Entry) (*log.Entry, error) {
	record, err := log.Encode(changes)
	if err != nil {
		return nil, err
	}
	return log.New(log.ChangeIf, &fsmpb.If{Table: c.Table.name, Key: c.Key, Tag: c.Tag, Changes: record}), nil
}

// Conditions returns the module of conditional changes.
func Conditions() Module {
	return Module{Name: "fsm", Handlers: map[log.Kind]Handler{log.ChangeIf: changeIf}}
}

func changeIf(tx *Tx, e *log.Entry) error {
	var body fsmpb.If
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	i := slices.IndexFunc(tx.m.tables, func(t *Table) bool { return t.name == body.Table })
	if i < 0 {
		return fault.New(fault.BadRequest, "change.if", body.Table, "there is no such table")
	}
	if TagOf(tx, tx.m.tables[i], body.Key) != body.Tag {
		return fault.New(fault.Stale, "change.if", string(body.Key), "somebody else changed this meanwhile: read it again")
	}
	changes, err := log.Decode(body.Changes)
	if err != nil {
		return fault.New(fault.BadRequest, "change.if", string(body.Key), "the changes cannot be read")
	}
	for _, c := range changes {
		if !slices.Contains(conditional, c.Kind) && (tx.Version() < NestedSince || !slices.Contains(nested, c.Kind)) {
			return fault.New(fault.BadRequest, "change.if", c.Kind.String(), "this kind of change takes no condition")
		}
		c.Node, c.Actor, c.Surface, c.Time, c.Trace = e.Node, e.Actor, e.Surface, e.Time, e.Trace
		if err := tx.m.run(tx, c); err != nil {
			return err
		}
	}
	return nil
}
