package localcluster

import (
	"context"
	"net/http"
	"slices"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/security/scram"
)

// AwaitServices waits until every service of the node runs.
func (n *Node) AwaitServices(ctx context.Context, limit time.Duration) error {
	return n.Await(ctx, limit, "is not ready", func(ctx context.Context) bool {
		var list adminapi.Services
		if n.Admin.Call(ctx, http.MethodGet, "/services", nil, &list) != nil {
			return false
		}
		for _, s := range list.Services {
			if s.State != "STARTED" {
				return false
			}
		}
		return len(list.Services) > 0
	})
}

// Set changes settings of the cluster in the given order. It takes pairs of a name and a value.
func (n *Node) Set(ctx context.Context, settings ...string) error {
	for pair := range slices.Chunk(settings, 2) {
		if err := n.Admin.Call(ctx, http.MethodPut, "/settings/"+pair[0], adminapi.SettingChange{Value: pair[1]}, nil); err != nil {
			return err
		}
	}
	return nil
}

// CreateUsers creates any number of users.
func (n *Node) CreateUsers(ctx context.Context, users []adminapi.NewUser) error {
	return n.create(ctx, "/users", users, "")
}

// AddContacts makes any number of pairs mutual contacts. Those that exist are no error.
func (n *Node) AddContacts(ctx context.Context, pairs []adminapi.Pair) error {
	return n.create(ctx, "/contacts", pairs, fault.Conflict.String())
}

// create posts items in batches, until one is refused with another code than tolerated.
func (n *Node) create[Item any](ctx context.Context, path string, items []Item, tolerated string) error {
	for batch := range slices.Chunk(items, adminapi.MaxBatch) {
		var outcomes []adminapi.Outcome
		if err := n.Admin.Call(ctx, http.MethodPost, path, batch, &outcomes); err != nil {
			return err
		}

		for _, o := range outcomes {
			if o.Code != "" && o.Code != tolerated {
				return fault.New(fault.Internal, "demo.create", o.Subject, o.Subject+": "+o.Text)
			}
		}
	}
	return nil
}

// WithPassword returns a new user who has only the SCRAM verifiers of a password. They have the fewest iterations that
// clients accept, and bypass the password policy, so they are for trial accounts only.
func WithPassword(password string, salt []byte) (adminapi.NewUser, error) {
	sha256, sha1, err := scram.Derive(password, salt, scram.MinIterations)
	convert := func(v scram.Verifier) *adminapi.Verifier {
		return &adminapi.Verifier{Iterations: v.Iterations, Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey}
	}
	return adminapi.NewUser{SHA256: convert(sha256), SHA1: convert(sha1)}, err
}
