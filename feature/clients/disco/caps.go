package disco

import (
	"muster/feature/presence/caps"
	"muster/router"
	"muster/router/stanza"
)

// capsNode names this software in capabilities (XEP-0115 section 4).
const capsNode = "urn:muster:server"

// capsElement is the stream feature of XEP-0115 section 6.3.
func capsElement(d router.Disco) []byte {
	return stanza.NewBuilder("").Leaf("c", stanza.NSCaps, "hash", "sha-1", "node", capsNode, "ver", capsHash(d)).Bytes()
}

// capsHash is the hash of what a scope shows. d is sorted, as Registry.Disco returns it.
func capsHash(d router.Disco) string {
	identities := make([]string, len(d.Identities))
	for i, id := range d.Identities {
		identities[i] = id.Category + "/" + id.Type + "//" + id.Name
	}
	return caps.Hash(identities, d.Features, d.Forms)
}
