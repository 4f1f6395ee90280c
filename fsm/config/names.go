package config

import (
	"strings"

	"muster/internal/fault"
	"muster/internal/format/typo"
)

// storedPrefixes lists the settings that log entries and tables hold under another prefix. That spelling is part of the
// data format, and no interface shows or accepts it.
var storedPrefixes = []struct{ stored, current string }{
	{"directory.", "ldap."},
	{"callmanager.", "cucm."},
}

// storedName returns a setting's name in log entries and tables: ldap.base becomes directory.base.
func storedName(name string) string {
	for _, p := range storedPrefixes {
		if rest, ok := strings.CutPrefix(name, p.current); ok {
			return p.stored + rest
		}
	}
	return name
}

// CurrentName returns the name of a setting that was read from stored data: a key of SettingTable, or an audit entry
// or exported configuration file of release 1.9 or earlier. Text after the name is retained.
func CurrentName(stored string) string {
	for _, p := range storedPrefixes {
		if rest, ok := strings.CutPrefix(stored, p.stored); ok {
			return p.current + rest
		}
	}
	return stored
}

var errMistyped = fault.Declare("setting.mistyped", fault.NotFound, "no such setting; did you mean %s?")

// unknownWithHint names the setting that was probably meant. Log handlers use unknown, whose text is replicated state.
func unknownWithHint(name string) error {
	if len(name) > maxName {
		return unknown(name)
	}

	var names []string
	for _, d := range All() {
		names = append(names, d.Name)
	}
	nearest := typo.Nearest(CurrentName(name), names...)
	if nearest == "" {
		return unknown(name)
	}
	return errMistyped.New(name, nearest)
}

// CheckName returns fault.NotFound unless a setting has that name.
func CheckName(name string) error {
	if d := registry[name]; d == nil {
		return unknownWithHint(name)
	} else if d.retired {
		return d.errRetired()
	}
	return nil
}

// Lookup returns the declaration of a setting that is not retired.
func Lookup(name string) (d Declaration, ok bool) {
	if found := registry[name]; found != nil && !found.retired {
		return *found, true
	}
	return Declaration{}, false
}
