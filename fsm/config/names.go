package config

import "strings"

// aliases lists the prefixes that have two spellings. The log, the audit log and all output for scripts use the stored
// one. Administrators may type either, and are shown the preferred one, also in a sentence inside JSON.
var aliases = []struct{ stored, preferred string }{
	{"directory.", "ldap."},
	{"callmanager.", "cucm."},
}

// StoredName resolves a setting's name, or the start of one, as an administrator typed it: ldap.base becomes
// directory.base. The other functions of this package take stored names.
func StoredName(typed string) string {
	for _, a := range aliases {
		if rest, ok := strings.CutPrefix(typed, a.preferred); ok {
			return a.stored + rest
		}
	}
	return typed
}

// PreferredName is the inverse of StoredName. A text for administrators passes every name in a variable through it.
func PreferredName(stored string) string {
	for _, a := range aliases {
		if rest, ok := strings.CutPrefix(stored, a.stored); ok {
			return a.preferred + rest
		}
	}
	return stored
}

// Lookup returns the declaration of a setting that is not retired.
func Lookup(name string) (d Declaration, ok bool) {
	if found := registry[name]; found != nil && !found.retired {
		return *found, true
	}
	return Declaration{}, false
}
