package scale

import (
	"context"
	"os"
	"path/filepath"

	"muster/cmd/internal/localcluster"
	"muster/cmd/musterbench/provision"
	"muster/cmd/musterbench/target"
	"muster/edges/http/adminapi"
)

// muster runs the CLI against a node.
func (r *run) muster(ctx context.Context, n *node, args ...string) error {
	return localcluster.Run(n.Muster(ctx, r.Bin, args...))
}

// importDataset fills a new cluster.
func (r *run) importDataset(ctx context.Context, local *localcluster.Cluster) error {
	c := newCluster(local)
	rosters, err := target.NewRosters(r.Rosters, r.Users, r.Contacts)
	if err != nil {
		return err
	}
	users := make([]target.User, r.Users)
	for i := range users {
		users[i] = account(i)
	}

	r.logf("importing %d users and %d contact pairs", r.Users, r.Users*r.Contacts/2)
	if err := createUsers(ctx, c.nodes[0], users); err != nil {
		return err
	}
	if r.Contacts > 0 {
		csv := filepath.Join(c.Dir, "csv")
		defer os.RemoveAll(csv)
		if err := provision.Write(provision.CSV, csv, users, rosters); err != nil {
			return err
		}
		if err := r.muster(ctx, c.nodes[0], "roster", "import", "-q", filepath.Join(csv, "rosters.csv")); err != nil {
			return err
		}
	}
	if err := r.importHistory(ctx, c.nodes[0], rosters); err != nil {
		return err
	}

	return r.await(ctx, r.Timeout, func() (string, error) { return c.unhealthy(ctx), nil })
}

// createUsers gives all users one SCRAM verifier, so that neither the import nor the clients run PBKDF2 per user.
// A login costs the server the same.
func createUsers(ctx context.Context, n *node, users []target.User) error {
	user, err := localcluster.WithPassword(password, []byte("musterbench-salt"))
	if err != nil {
		return err
	}

	var all []adminapi.NewUser
	for _, u := range users {
		user.JID, user.DisplayName = u.JID(), "User "+u.Local
		all = append(all, user)
	}
	return n.CreateUsers(ctx, all)
}
