package jid

import (
	"strings"

	mellium "mellium.im/xmpp/jid"
)

// enforce applies the rules of RFC 7622 section 3 to the parts of a JID. Stored JIDs and log handlers depend on its
// results, which TestStoredJIDsDoNotChange pins.
func enforce(local, domain, resource string) (JID, bool) {
	j, err := mellium.New(local, domain, resource)
	if err != nil || strings.HasSuffix(j.Domainpart(), ".") { // parsing it again would remove that dot
		return JID{}, false
	}
	return JID{j.Localpart(), j.Domainpart(), j.Resourcepart()}, true
}
