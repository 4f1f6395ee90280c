package node

import (
	"crypto/hkdf"
	"crypto/sha256"

	"muster/feature/integrations"
	"muster/internal/outside"
)

// openOutside creates the hub of outside systems and hands it to the features, before their Setup.
func (n *Node) openOutside() error {
	key, err := hkdf.Key(sha256.New, n.identity.ClusterKey, nil, "muster credential fingerprints", 32)
	if err != nil {
		return err
	}
	o := outside.Options{Node: n.identity.Name, Key: key}
	for _, f := range partsAs[*integrations.Feature](n) {
		f.Configure(&o, n.machine, n.live, vault{n})
	}
	n.outside = outside.NewHub(o)
	for _, f := range partsAs[outside.User](n) {
		f.UseOutside(n.outside)
	}
	return nil
}
