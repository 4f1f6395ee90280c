// Package state stores each user's last login and active days.
//
// Callers: the activity feature proposes and reads. Invariants: a row follows its account through a rename and ends with
// it, even if the entry is proposed before and applied after; applying an entry again changes nothing.
package state

import (
	"iter"

	"muster/feature/operations/activity/state/activitypb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/model/usage"
	"muster/log"
)

var table = fsm.NewTable[string, *activitypb.Activity]("activity.users", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)).Since(log.LastLogins)

// Module returns the module of user activity.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/operations/activity/state",
		Tables:      []fsm.AnyTable{table},
		Handlers:    map[log.Kind]fsm.Handler{log.ActivityRecord: fsm.Handle(record)},
		UserDeleted: fsm.DeleteRows(table),
		UserRenamed: fsm.MoveRows(table),
	}
}

// Sighting is what a node has seen of the account that had a JID at a tick (user.Tick).
type Sighting struct {
	User string
	Tick uint64
	usage.Activity
}

// Holder returns the account's present JID or alias; "" if it is erased.
func (s Sighting) Holder(r fsm.Reader) string {
	name := user.Follow(r, s.User, s.Tick)
	if u, ok := user.Get(r, name); ok && u.ID() == user.AccountAt(r, s.User, s.Tick) {
		return name
	}
	return ""
}

// RecordEntry adds sightings to the users' rows.
func RecordEntry(all ...Sighting) *log.Entry {
	var body activitypb.Record
	for _, s := range all {
		body.Sightings = append(body.Sightings, &activitypb.Sighting{User: s.User, Tick: s.Tick, Activity: encode(s.Activity)})
	}
	return log.New(log.ActivityRecord, &body)
}

// Of returns a user's activity.
func Of(r fsm.Reader, name string) usage.Activity { return decode(table.Value(r, name)) }

// Users yields the JIDs and aliases that have any activity.
func Users(r fsm.Reader) iter.Seq[string] { return table.Range(r).Keys() }

func encode(a usage.Activity) *activitypb.Activity {
	return &activitypb.Activity{LastLogin: a.Login, LastActiveDay: a.Day, ActiveDays: a.Days}
}

func decode(row *activitypb.Activity) usage.Activity {
	return usage.Activity{Login: row.GetLastLogin(), Day: row.GetLastActiveDay(), Days: row.GetActiveDays()}
}

func record(tx *fsm.Tx, body *activitypb.Record) error {
	// A day from a wrong clock would hide all later ones.
	tomorrow := usage.ActiveOn(tx.Time()).Day + 1
	plausible := func(a usage.Activity) bool { return a.Day > 0 && a.Day <= tomorrow }

	for _, one := range body.Sightings {
		s := Sighting{one.User, one.Tick, decode(one.Activity)}
		name := s.Holder(tx)
		if name == "" || !plausible(s.Activity) {
			continue
		}

		if stored := Of(tx, name); plausible(stored) {
			s.Activity = s.Merge(stored)
		}
		table.Put(tx, name, encode(s.Activity))
	}
	return nil
}
