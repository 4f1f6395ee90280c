package router

import (
	"context"
	"net"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/outside"
	"muster/log"
)

// Env gives features access to the node's facilities, such as secrets and connections to other nodes. Some fields are
// zero when a router runs by itself, as in tests.
type Env struct {
	Secrets Secrets // access to stored passwords and keys; never nil by the time Feature.Setup runs
	// Key derives a 32-byte key from a label. The key is the same on all nodes and survives a restore from backup.
	// Callers must never change their label, because that would change the key.
	Key     func(label string) []byte
	Outside *outside.Hub // shared failure handling for calls to external systems; a nil Hub is safe to use

	// Dial and Listen open authenticated connections between nodes. The stream name selects the listener, much like a
	// port number. Each name can have only one listener, and must stay the same across releases.
	Dial   func(ctx context.Context, node uint32, stream string) (net.Conn, error)
	Listen func(stream string) Listener

	FS      vfs.FS
	DataDir string
	Reserve func() int64 // returns the disk space to keep free (setting disk.reserve), in bytes

	// Parts holds optional dependencies that few features need, such as clients of external systems. The Part function
	// looks one up by type.
	Parts []any
}

// Part returns the first optional dependency in env.Parts that has type T, or the zero T if there is none. T is usually
// an interface that the calling feature defines.
func Part[T any](env Env) (part T) {
	for _, p := range env.Parts {
		if part, ok := p.(T); ok {
			return part
		}
	}
	return part
}

// Listener accepts streams from other nodes, with the ID of the node that opened each.
type Listener interface {
	Accept() (net.Conn, uint32, error)
	Close() error
}

// Secrets are the passwords and keys that administrators store. They are encrypted in the control log.
type Secrets interface {
	// Seal encrypts a secret so that it can be written to the control log with cluster.SecretEntry.
	Seal(name, secret string) ([]byte, error)
	// Open returns the decrypted secret with the given name, or "" if there is none.
	Open(name string) (string, error)
}

type noSecrets struct{}

// Seal implements Secrets.
func (noSecrets) Seal(name, _ string) ([]byte, error) {
	return nil, fault.New(fault.Unavailable, "router.secret", name, "the password or key was not saved, because a bug in Muster left this node unable to encrypt it; try another node, and report the bug to support")
}

// Open implements Secrets.
func (noSecrets) Open(string) (string, error) { return "", nil }

// StoreSecret stores a secret in the control log, replacing the one of that name, in one record with any further entries.
func (r *Router) StoreSecret(ctx context.Context, name, secret string, with ...*log.Entry) error {
	sealed, err := r.env.Secrets.Seal(name, secret)
	if err != nil {
		return err
	}
	return r.Propose(ctx, append([]*log.Entry{cluster.SecretEntry(name, sealed)}, with...)...)
}
