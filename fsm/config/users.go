package config

import (
	"slices"
	"strings"

	"muster/fsm"
	"muster/internal/jid"
)

// userLists are the names of the settings declared with Users, sorted.
var userLists []string

// Users declares that the value lists the JIDs of users, separated by white space. Deleting a user removes
// the JID from the value, so that a later account with that name does not inherit what the setting grants.
func (s *StringSetting) Users() *StringSetting {
	userLists = append(userLists, s.d.Name)
	slices.Sort(userLists)
	return s
}

// RemoveUser removes a bare JID, in any spelling, from all settings declared with Users.
func RemoveUser(tx *fsm.Tx, name string) {
	for _, setting := range userLists {
		tx.Scan(SettingTable, fsm.Prefix(setting), nil, func(key, value []byte) bool {
			all := strings.Fields(string(value))
			rest := slices.DeleteFunc(all, func(word string) bool {
				j, err := jid.Parse(word)
				return err == nil && j.String() == name
			})
			if len(rest) < len(all) {
				tx.Put(SettingTable, key, []byte(strings.Join(rest, " ")))
			}
			return true
		})
	}
}
