package ldap

import (
	"regexp"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"muster/fsm/config"
)

const anyGroup = "(|(objectClass=group)(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=posixGroup))"

var escapedStars = regexp.MustCompile(`(\\2a)+`)

// GroupFilter returns the filter for the groups with the given comma-separated names, in which * matches any text.
func (d *Directory) GroupFilter(names string) string {
	return filterOfNames(names, d.o.Live.String(setKind))
}

// filterOfNames leaves out the built-in groups of Active Directory, such as Domain Admins. It returns "" without names.
func filterOfNames(names, kind string) string {
	var terms strings.Builder
	for _, name := range config.SplitItems(names) {
		terms.WriteString("(cn=" + escapedStars.ReplaceAllString(ldap.EscapeFilter(name), "*") + ")")
	}
	if terms.String() == "" {
		return ""
	}

	class := anyGroup
	if kind == activeDirectory {
		class = "(objectClass=group)(!(isCriticalSystemObject=TRUE))"
	}
	return "(&" + class + "(|" + terms.String() + "))"
}

// policyFilter returns the filter for the groups that are read without appearing in rosters; "" for none.
func policyFilter(live *config.Live) string {
	policy, rooms := live.String(setPolicyGroups), filterOfNames(live.String(config.RoomGroups), live.String(setKind))
	switch {
	case rooms == "" || live.String(setServers) == "":
		return policy
	case policy == "":
		return rooms
	}
	return "(|" + policy + rooms + ")"
}
