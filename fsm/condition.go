package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"muster/fsm/fsmpb"
	"muster/internal/fault"
	"muster/log"
)

// Condition requires that a row is unchanged since the proposer read it (compare-and-swap). It prevents lost updates.
type Condition struct {
	Table AnyTable
	Key   []byte
	Tag   string // expected hash of the row, empty if the row must not exist
}

// Absent returns the condition that a row does not exist.
func (t *Table[K, V]) Absent(key K) Condition {
	return Condition{Table: t.s.declared, Key: t.EncodeKey(key)}
}

// Unchanged returns the condition that a row stays as it is in r, or absent.
func (t *Table[K, V]) Unchanged(r Reader, key K) Condition { return t.Absent(key).Current(r) }

// Current returns the condition that the same row stays as it is in r, or absent.
func (c Condition) Current(r Reader) Condition {
	c.Tag = tagOf(r, c.Table, c.Key)
	return c
}

// tagOf returns a hash of a row's content, or "" if the row does not exist.
func tagOf(r Reader, t AnyTable, key []byte) string {
	row, ok := r.Get(t.storage(), key)
	if !ok {
		return ""
	}
	sum := sha256.Sum256(row)
	return hex.EncodeToString(sum[:12])
}

// conditional lists the log entry types that may be passed to the If function, which wraps them in a compare-and-swap
// entry. Every release that supports such entries can apply all of these types.
var conditional = []log.Kind{log.UserUpdate, log.UserPassword, log.UserDelete, log.SettingSet, log.SettingReset, log.GroupPut, log.GroupRemove}

// NestedSince is the first cluster version in which a compare-and-swap entry (see If) may wrap more entry types. These
// include entries that store a secret, and other compare-and-swap entries.
const NestedSince = 5

// nested lists further log entry types that a compare-and-swap entry (see If) may wrap. They are allowed only once the
// cluster version has reached NestedSince.
var nested = []log.Kind{log.SecretPut, log.ChangeIf, log.UserAdmit, log.UserDepart, log.MoveRoster, log.VariableSet}

// ConfigurationSince is the first cluster version in which If may wrap the entry types in configuration.
const ConfigurationSince = 6

// configuration lists the further entry types that muster config apply commits together.
var configuration = []log.Kind{log.DomainAdd, log.DomainRemove, log.RoleSet, log.WallPut, log.WallGroup, log.DirectoryGroup, log.UserGroupUpdate}

// CanWrap reports whether If may wrap an entry type at a cluster version.
func CanWrap(kind log.Kind, version log.ClusterVersion) bool {
	return slices.Contains(conditional, kind) ||
		version >= NestedSince && slices.Contains(nested, kind) ||
		version >= ConfigurationSince && slices.Contains(configuration, kind)
}

// If wraps the given entries in one compare-and-swap log entry. They are applied atomically, provided that the row
// named by c is unchanged since the caller read it. Otherwise the entry fails with fault.Stale.
func If(c Condition, changes ...*log.Entry) (*log.Entry, error) {
	record, err := log.Encode(changes)
	if err != nil {
		return nil, err
	}
	return log.New(log.ChangeIf, &fsmpb.If{Table: c.Table.Name(), Key: c.Key, Tag: c.Tag, Changes: record}), nil
}

// Conditions returns the state machine module that applies conditional (compare-and-swap) entries.
func Conditions() Module {
	return Module{Name: "fsm", Handlers: map[log.Kind]Handler{log.ChangeIf: changeIf}}
}

func changeIf(tx *Tx, e *log.Entry) error {
	var body fsmpb.If
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	i := slices.IndexFunc(tx.m.tables, func(t *Storage) bool { return t.name == body.Table })
	if i < 0 {
		return fault.New(fault.BadRequest, "change.if", body.Table, "there is no such table")
	}
	if tagOf(tx, tx.m.tables[i].declared, body.Key) != body.Tag {
		return fault.New(fault.Stale, "change.if", string(body.Key), "somebody else changed this meanwhile: read it again")
	}
	changes, err := log.Decode(body.Changes)
	if err != nil {
		return fault.New(fault.BadRequest, "change.if", string(body.Key), "the changes cannot be read")
	}
	for _, c := range changes {
		if !CanWrap(c.Kind, tx.Version()) {
			return fault.New(fault.BadRequest, "change.if", c.Kind.String(), "this kind of change takes no condition")
		}
		c.Node, c.Actor, c.Surface, c.Time, c.Trace = e.Node, e.Actor, e.Surface, e.Time, e.Trace
		if err := tx.m.run(tx, c); err != nil {
			return err
		}
	}
	return nil
}
