package state

import "strings"

// The holders of a duty are a group, which only the duty changes. Administrators cannot list, name or use it, because
// its members choose themselves.

const holdersPrefix = "duty:"

// Duty is the source of a group of holders.
const Duty Source = "duty"

// HoldersID returns the ID of the group of a duty's holders.
func HoldersID(duty string) string { return holdersPrefix + duty }

// IsHolders reports whether an ID is from HoldersID.
func IsHolders(id string) bool { return strings.HasPrefix(id, holdersPrefix) }
