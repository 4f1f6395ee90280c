package pki

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"slices"
)

// Fence separates the nodes that continue after a cluster recovery from those that were declared lost. Both sides have
// the same CA and may assign the same IDs to new nodes. Survivors are therefore identified by their public keys, and
// nodes that join later by the fence's ID in their certificates.
type Fence struct {
	ID        string            `json:"id"`
	Earlier   []string          `json:"earlier,omitempty"` // IDs of the recoveries before this one, newest first
	Survivors map[uint32]string `json:"survivors"`         // public key hash (KeyHash) of each surviving node, by node ID
	Lost      []uint32          `json:"lost"`              // IDs of the lost nodes, which are to be deleted from the node table
	By        string            `json:"by"`                // who ordered the recovery
}

// KeyHash returns the hex-encoded SHA-256 hash of a certificate's public key. A node's key never changes.
func KeyHash(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// Admits reports whether a node with a valid certificate survived the cluster recovery or joined the survivors later. A
// nil Fence admits all nodes.
func (f *Fence) Admits(node uint32, cert *x509.Certificate) bool {
	return f == nil || f.Survivors[node] == KeyHash(cert) || slices.Contains(cert.Subject.OrganizationalUnit, f.ID)
}

const maxLineage = 8

// Lineage returns the IDs of this recovery and the ones before it. A node that was rolled back to an earlier one then
// still admits the nodes that joined later. f may be nil.
func (f *Fence) Lineage() []string {
	if f == nil {
		return nil
	}
	return append([]string{f.ID}, f.Earlier[:min(len(f.Earlier), maxLineage-1)]...)
}

// Within returns a copy of the CA that puts f.Lineage into the certificates that it signs, which marks their nodes as
// members of the recovered cluster. f may be nil.
func (ca CA) Within(f *Fence) *CA {
	ca.units = f.Lineage()
	return &ca
}
