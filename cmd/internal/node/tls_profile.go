package node

import (
	"encoding/json"

	"muster/internal/security/tlspolicy"
	"muster/internal/storage/smallfile"
)

// tlsProfileFile is a copy of tls.profile for the health page that a node serves while a full disk keeps it from opening
// its stores. It does not exist while the profile has always been the default.
const tlsProfileFile = "tls-profile.json"

// rememberedTLS returns a policy with the profile that was in force when the node last ran.
func (n *Node) rememberedTLS() *tlspolicy.Policy {
	profile := tlspolicy.Compatible
	_ = smallfile.ReadJSON(n.o.FS, n.o.FS.PathJoin(n.o.Config.Data, tlsProfileFile), &profile) // no file: the default
	return tlspolicy.New(func() tlspolicy.Profile { return profile }, nil)
}

// rememberTLS updates the copy of tls.profile.
func (n *Node) rememberTLS() {
	profile := n.live.TLS().Profile()
	if n.tlsProfile == "" {
		n.tlsProfile = n.rememberedTLS().Profile()
	}
	if profile == n.tlsProfile {
		return
	}
	text, _ := json.Marshal(profile) // a string
	if err := smallfile.WriteAtomic(n.o.FS, n.o.FS.PathJoin(n.o.Config.Data, tlsProfileFile), text); err != nil {
		n.logger.Warn("tls_profile_not_saved", "error", err)
		return
	}
	n.tlsProfile = profile
}
