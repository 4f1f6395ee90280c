package config

import (
	"muster/fsm"
	"muster/log"
)

// From log.Departments on, the default of search.groups shows the LDAP contact groups and their members to all users.
// A site that connected them earlier has not chosen that, so the raise stores a value that selects no group.
const (
	VisibleGroups   = "search.groups" // the setting
	UndecidedGroups = "@undecided"    // its value after that raise
)

// HideGroupsEntry returns the entry that must follow a raise to log.Departments in the same record. That raise is
// applied with the handlers of release 2.0, which hide nothing. The entry changes no value that is already stored.
func HideGroupsEntry() (*log.Entry, error) {
	unset := SettingTable.Absent(SettingKey(VisibleGroups, 0))
	return fsm.If(unset, SetEntry(VisibleGroups, UndecidedGroups, 0))
}

// hideGroups does the same in a raise or a restore that passes log.Departments. A new cluster has no earlier version.
func hideGroups(tx *fsm.Tx, from, to log.ClusterVersion) {
	if from != 0 && from < log.Departments && to >= log.DiscreetRaise {
		SettingTable.Put(tx, SettingKey(VisibleGroups, 0), UndecidedGroups)
	}
}
