package state

import (
	"cmp"
	"slices"
	"strings"

	"muster/feature/identity/groups/state/groupspb"
	"muster/fsm"
)

// maxFormerNames bounds a group's row. It is far above the renames that a configuration file outlives.
const maxFormerNames = 16

// recordName updates the former names of a group that had the name before.
func recordName(row *groupspb.GroupRow, before string) {
	if before != "" && !strings.EqualFold(before, row.Name) {
		row.FormerNames = append(row.FormerNames, before)
		row.FormerNames = row.FormerNames[max(0, len(row.FormerNames)-maxFormerNames):]
		row.GrantedAs = cmp.Or(row.GrantedAs, before)
	}
	if row.Role == "" && !row.CreatesRooms {
		row.GrantedAs = ""
	}
}

// NamesSince returns a name that a group has or had, and its later names before the present one.
func NamesSince(r fsm.Reader, id, name string) []string {
	row := Groups.Value(r, id)
	if name == id || strings.EqualFold(name, row.Name) {
		return []string{name}
	}

	at := slices.IndexFunc(row.FormerNames, func(former string) bool { return strings.EqualFold(former, name) })
	return append([]string{name}, row.FormerNames[at+1:]...)
}

// GrantedAs returns the former names under which a group has had its present role or right to create rooms.
func GrantedAs(r fsm.Reader, id string) []string {
	if row := Groups.Value(r, id); row.GrantedAs != "" {
		return NamesSince(r, id, row.GrantedAs)
	}
	return nil
}
