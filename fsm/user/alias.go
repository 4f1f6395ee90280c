package user

import (
	"encoding/hex"
	"fmt"
	"strings"

	"muster/fsm"
)

const (
	aliasMark   = "#deleted-"
	aliasIDSize = 4 // bytes; enough to distinguish the holders of one JID
)

// Alias returns the JID that stands for a deleted account, such as aberg#deleted-7f3a09c1@corp.example. No account can have it.
func Alias(name string, id ID) string {
	local, domain, _ := strings.Cut(OriginalJID(name), "@")
	suffix := fmt.Sprintf("%s%x@%s", aliasMark, id[:aliasIDSize], domain)
	if IsAccountJID(local + suffix) {
		return local + suffix
	}
	return hex.EncodeToString(ReleaseKey(name)) + suffix // the localpart is too long, or written from right to left
}

// IsAlias reports whether a bare JID stands for a deleted account.
func IsAlias(name string) bool {
	local, _, _ := strings.Cut(name, "@")
	start := len(local) - 2*aliasIDSize
	return start > 0 && strings.HasSuffix(local[:start], aliasMark) && strings.Trim(local[start:], "0123456789abcdef") == ""
}

// OriginalJID returns the JID from which an alias or a placeholder was derived, where that is possible. Any other JID is
// returned unchanged.
func OriginalJID(name string) string {
	if local, domain, _ := strings.Cut(name, "@"); IsAlias(name) {
		return local[:strings.LastIndex(local, aliasMark)] + "@" + domain
	}
	return strings.TrimSuffix(name, ".duplicate.invalid")
}

const reservedText = "this form of JID is reserved for deleted users"

// IsReserved is IsAlias for log handlers, to which an alias is an ordinary JID below cluster version 7.
func IsReserved(tx *fsm.Tx, name string) bool {
	return tx.Version() >= SinceAccountIDs && IsAlias(name)
}

// IsStandIn reports whether a JID is an alias or a placeholder.
func IsStandIn(name string) bool { return IsAlias(name) || IsPlaceholder(name) }
