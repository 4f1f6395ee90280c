package config

import (
	"muster/fsm"
	"muster/log"
)

const sinceOrigin log.ClusterVersion = 7

// originTable has one row, the cluster version at creation. A cluster from before version 7 gets it from storeImplied.
var originTable = fsm.NewTable[fsm.None, uint8]("config.origin", fsm.Impersonal).Since(sinceOrigin)

// RecordOrigin stores the version with which a cluster is created. A restored cluster keeps that of its backup.
func RecordOrigin(tx *fsm.Tx, version log.ClusterVersion) {
	if version >= sinceOrigin {
		originTable.Put(tx, fsm.None{}, uint8(version))
	}
}

// implications lists what an administrator also chose, on a cluster from before version 7, by changing another setting.
var implications = []struct{ name, value, cause string }{
	{"backup.retention", "0s", "backup.full_days"}, // a number of backups, which reaches further back than the default period
	{"rooms.group_chats_for_all", "false", "rooms.create"},
}

// implied returns the cluster-wide value that such a choice has given to a setting that has no row.
func implied(r fsm.Reader, name string) (string, bool) {
	for _, i := range implications {
		if i.name != name {
			continue
		}

		migrated := originTable.Has(r, fsm.None{})
		cause, set := SettingTable.Get(r, SettingKey(i.cause, 0))
		return i.value, !migrated && set && registry[i.cause] != nil && cause != registry[i.cause].Default
	}
	return "", false
}

// storeImplied turns the implied values into ordinary ones, which an administrator can reset.
func storeImplied(tx *fsm.Tx, to log.ClusterVersion) {
	if originTable.Has(tx, fsm.None{}) || to < log.OneDefault {
		return
	}

	for _, i := range implications {
		set := SettingTable.Has(tx, SettingKey(i.name, 0))
		if value, ok := implied(tx, i.name); ok && !set {
			SettingTable.Put(tx, SettingKey(i.name, 0), value)
		}
	}
	RecordOrigin(tx, to)
}
