package config

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/fsm"
	"muster/fsm/config/configpb"
	"muster/log"
)

const (
	historySince = 5
	// MaxHistory is the number of setting changes that are stored. Each holds two values of up to 64 KiB.
	MaxHistory = 100
)

var historyTable = fsm.NewTable[uint64, *configpb.Change]("config.history", fsm.Naming(fsm.WithAccount, fsm.Confidential)).Since(historySince) // by sequence number

// Change is one item in the history of setting changes. It holds the complete old and new value, which the audit log
// does not.
type Change struct {
	Name           string
	Node           uint32  // ID of the node whose value changed; 0 for the cluster-wide value
	Before, After  *string // old and new value; nil means that the setting was not set
	Actor, Surface string  // Actor is who made the change (empty if that user was deleted); Surface is the interface used, such as the CLI
	Time           time.Time
}

// History returns the latest setting changes, newest first. Changes are recorded only from cluster version 5 on.
func History(r fsm.Reader) (all []Change) {
	for row := range historyTable.Range(r).Backward().Values() {
		row.Name = CurrentName(row.Name)
		for _, value := range []*string{row.Before, row.After} {
			if value != nil {
				*value = visible(row.Name, *value)
			}
		}
		all = append(all, Change{row.Name, row.Node, row.Before, row.After, row.Actor, row.Surface, time.Unix(0, row.Time)})
	}
	return all
}

// record adds a change to the history of setting changes. Call it before storing the new value, because it reads the
// old value from SettingTable.
func record(tx *fsm.Tx, e *log.Entry, s *configpb.Setting, after *string) {
	if tx.Version() < historySince {
		return
	}
	row := &configpb.Change{Name: s.Name, Node: s.Node, After: after, Actor: fsm.Text(e.Actor), Surface: fsm.Text(e.Surface), Time: e.Time.UnixNano()}
	old, had := SettingTable.Get(tx, SettingKey(s.Name, s.Node))
	if had == (after != nil) && (!had || old == *after) {
		return
	}
	if had {
		row.Before = new(old)
	}
	last, _, _ := historyTable.Range(tx).Backward().First()
	historyTable.Put(tx, last+1, row)
	if last >= MaxHistory {
		historyTable.Delete(tx, last+1-MaxHistory)
	}
}

// removeFromHistory removes a deleted or renamed user's JID from the history of setting changes. Otherwise, reverting a
// setting could bring the JID back. A new account with that JID would then get the former user's rights.
func removeFromHistory(tx *fsm.Tx, name string) {
	historyTable.Range(tx).Update(tx, func(row *configpb.Change) bool {
		before := proto.Clone(row)
		if row.Actor == name {
			row.Actor = ""
		}
		for _, value := range []*string{row.Before, row.After} {
			if value != nil && slices.Contains(userLists, row.Name) {
				*value = withoutUser(*value, name)
			}
		}
		return !proto.Equal(before, row)
	})
}
