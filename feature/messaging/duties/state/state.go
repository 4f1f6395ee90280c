// Package state stores duties: addresses that stand for whoever is on call (docs/operator/duties.md).
//
// Callers: the duties feature proposes. Its subpackages, MUC rooms, push notifications and ethical walls read.
//
// Invariants: a duty, its account and the user group of its holders exist together; only an active member of the duty's
// group begins a shift; a duty's ID is never used again, so a new duty has none of an earlier one's conversations.
package state

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/duties/state/dutiespb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Since is the cluster version that introduces duties.
const Since log.ClusterVersion = 10

// MaxDuties is the number of duties in a cluster. Each web chat loads all of them.
const MaxDuties = 500

// Tables of this module.
var (
	Duties = fsm.NewTable[string, *dutiespb.Row]("duties.duties", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(Since) // by bare JID
	byID   = compliance.DutyIDs
)

var (
	errNoDuty    = fault.Declare("duty.unknown", fault.NotFound, "there is no duty %s; list the duties with muster duty list")
	errTooMany   = fault.Declare("duty.too-many", fault.TooLarge, "a cluster is limited to %s duties; delete one first")
	errBadGroup  = fault.Declare("duty.bad-group", fault.NotAcceptable, "a duty needs an existing user group that is not an ethical wall group; create one with muster usergroup create")
	errMalformed = fault.Declare("duty.malformed", fault.BadRequest, "a duty needs a name and a positive answer time")
)

// Module returns the module of duties.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "feature/messaging/duties/state",
		Tables:   []fsm.AnyTable{Duties, byID},
		Handlers: map[log.Kind]fsm.Handler{log.DutyPut: fsm.Handle(put), log.DutyDelete: fsm.Handle(remove), log.DutyShift: fsm.Handle(shift)},
	}
}

// Duty is a duty without its holders.
type Duty struct {
	JID        jid.JID
	ID         uint64
	Name       string
	Group      string        // ID of the user group whose members may hold it
	AnswerTime time.Duration // after which the group is alerted of an unanswered question

	ends []*dutiespb.End
}

// HolderGroup returns the ID of the user group of the holders.
func (d Duty) HolderGroup() string { return groups.HoldersID(strconv.FormatUint(d.ID, 16)) }

func decode(r fsm.Reader, name string, row *dutiespb.Row) Duty {
	account, _ := user.Summarize(r, name)
	return Duty{jid.MustParse(name), row.Id, account.DisplayName, row.Group, time.Duration(row.AnswerTime), row.Ends}
}

// Get returns the duty with a bare JID.
func Get(r fsm.Reader, name string) (Duty, bool) {
	row, ok := Duties.Get(r, name)
	if !ok {
		return Duty{}, false
	}
	return decode(r, name, row), true
}

// Find is Get with a NotFound fault.
func Find(r fsm.Reader, name string) (Duty, error) {
	d, ok := Get(r, name)
	if !ok {
		return d, errNoDuty.New(name, name)
	}
	return d, nil
}

// All returns the duties in order of JID.
func All(r fsm.Reader) (all []Duty) {
	for _, name := range slices.Collect(Duties.Keys(r)) {
		if d, ok := Get(r, name); ok { // outside a handler, it may just have been deleted
			all = append(all, d)
		}
	}
	return all
}

// EachGroup calls fn with the ID of each duty's user group and the duty's JID.
func EachGroup(r fsm.Reader, fn func(id, duty string)) {
	for duty, row := range Duties.All(r) {
		fn(row.Group, duty)
	}
}

// Any reports whether the cluster has a duty.
func Any(r fsm.Reader) bool { return !Duties.Range(r).Empty() }

// GroupsInChange returns the ID of a duty's group before and after a change of the table Duties; "" without a row.
func GroupsInChange(c fsm.Change) (before, after string) {
	old, _ := Duties.Before(c)
	next, _ := Duties.After(c)
	return old.Group, next.Group
}

// CreateEntry creates a duty with its account. d.ID is ignored.
func CreateEntry(d Duty) *log.Entry { return putEntry(d, true) }

// EditEntry changes a duty's name, group and answer time, except those that are empty in d.
func EditEntry(d Duty) *log.Entry { return putEntry(d, false) }

func putEntry(d Duty, create bool) *log.Entry {
	return log.New(log.DutyPut, &dutiespb.Put{Jid: d.JID.String(), Create: create, Name: fsm.Text(d.Name), Group: fsm.Text(d.Group),
		AnswerTime: int64(d.AnswerTime)})
}

// DeleteEntry deletes a duty with its account. The module of rooms refuses that while a conversation is open.
func DeleteEntry(duty jid.JID) *log.Entry {
	return log.New(log.DutyDelete, &dutiespb.Delete{Jid: duty.String()})
}

func put(tx *fsm.Tx, body *dutiespb.Put) error {
	row, exists := Duties.Get(tx, body.Jid)
	row.Group = cmp.Or(body.Group, row.Group)
	row.AnswerTime = cmp.Or(body.AnswerTime, row.AnswerTime)
	row.Revision = tx.Index()

	g, groupExists := groups.Get(tx, row.Group)
	switch {
	case !exists && !body.Create:
		return errNoDuty.New(body.Jid, body.Jid)
	case row.AnswerTime <= 0, body.Create && body.Name == "":
		return errMalformed.New(body.Jid)
	case !groupExists || g.IsWallGroup() || groups.IsHolders(g.ID):
		return errBadGroup.New("group")
	case body.Create:
		return create(tx, body, row)
	}

	Duties.Put(tx, body.Jid, row)
	if body.Name == "" {
		return nil
	}
	return user.NameDuty(tx, body.Jid, body.Name)
}

func create(tx *fsm.Tx, body *dutiespb.Put, row *dutiespb.Row) error {
	if Duties.Range(tx).Count() >= MaxDuties {
		return errTooMany.New(body.Jid, strconv.Itoa(MaxDuties))
	}
	if err := user.CreateDuty(tx, body.Jid, body.Name); err != nil {
		return err
	}

	row.Id = tx.Number()
	Duties.Put(tx, body.Jid, row)
	byID.Put(tx, row.Id, body.Jid)
	return groups.Update{ID: Duty{ID: row.Id}.HolderGroup(), Name: "holders of " + body.Name}.Apply(tx)
}

func remove(tx *fsm.Tx, body *dutiespb.Delete) error {
	d, err := Find(tx, body.Jid)
	if err != nil {
		return err
	}
	if err := user.DeleteDuty(tx, body.Jid); err != nil { // first, so that the hooks find the duty
		return err
	}

	Duties.Delete(tx, body.Jid)
	if tx.Version() < log.DutyParties {
		byID.Delete(tx, d.ID)
	}
	return groups.Update{ID: d.HolderGroup(), Delete: true}.Apply(tx)
}
