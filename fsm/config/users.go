package config

import (
	"slices"
	"strings"

	"muster/fsm"
	"muster/internal/jid"
)

// userLists holds the sorted names of the settings whose value is a list of user JIDs (see StringSetting.Users).
var userLists []string

// Users declares that the value lists the JIDs of users, separated by white space. Deleting a user removes
// the JID from the value, so that a later account with that name does not inherit what the setting grants.
func (s *StringSetting) Users() *StringSetting {
	userLists = append(userLists, s.d.Name)
	slices.Sort(userLists)
	return s
}

// UsersIn returns the bare JIDs in a value, if the setting lists users.
func UsersIn(setting, value string) (all []string) {
	for word := range strings.FieldsSeq(value) {
		if j, err := jid.Parse(word); err == nil && slices.Contains(userLists, setting) {
			all = append(all, j.Bare().String())
		}
	}
	return all
}

// RemoveUser removes a user from all settings that list user JIDs (see StringSetting.Users). It also removes other
// spellings of the bare JID, such as one with capital letters.
func RemoveUser(tx *fsm.Tx, name string) { RenameUser(tx, name, "") }

// RenameUser replaces a user's old JID with the new one in all settings that list users. If the new JID (the last
// argument) is empty, the old JID is only removed.
func RenameUser(tx *fsm.Tx, name, to string) {
	for _, setting := range userLists {
		for key, value := range SettingTable.All(tx, setting) {
			if rest := withoutUser(value, name); rest != value {
				SettingTable.Put(tx, key, strings.TrimSpace(withoutUser(rest, to)+" "+to))
			}
		}
	}
	removeFromHistory(tx, name)
}

// SettingsListing returns the keys in SettingTable of the values that list a user.
func SettingsListing(r fsm.Reader, name string) (keys []SettingID) {
	for _, setting := range userLists {
		for key, value := range SettingTable.All(r, setting) {
			if withoutUser(value, name) != value {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// AddUser adds a user to the value at a key that SettingsListing returned.
func AddUser(tx *fsm.Tx, key SettingID, name string) {
	value := SettingTable.Value(tx, key)
	SettingTable.Put(tx, key, strings.TrimSpace(withoutUser(value, name)+" "+name))
}

// withoutUser removes a bare JID from a space-separated list. A list that lacks the JID is returned unchanged.
func withoutUser(list, name string) string {
	all := strings.Fields(list)
	rest := slices.DeleteFunc(all, func(word string) bool {
		j, err := jid.Parse(word)
		return err == nil && j.String() == name
	})
	if len(rest) == len(all) {
		return list
	}
	return strings.Join(rest, " ")
}
