package scale

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"muster/cmd/musterbench/provision"
	"muster/cmd/musterbench/target"
	"muster/edges/http/adminapi"
	"muster/internal/security/scram"
)

const (
	lockFile    = ".musterbench-scale" // also marks a directory whose contents may be replaced
	datasetFile = "dataset.json"       // written last: without it, an import was interrupted
)

// lockData claims the data directory until the returned file is closed.
func lockData(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, lockFile)
	if len(entries) > 0 && !exists(path) {
		return nil, fmt.Errorf("%s contains other files; give --data an empty directory", dir)
	}
	lock, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		lock.Close()
		return nil, fmt.Errorf("%s is in use by another run: %w", dir, err)
	}
	return lock, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// preparedIn reports whether dir holds this dataset. Another dataset is an error.
func (d Dataset) preparedIn(dir string) (bool, error) {
	text, err := os.ReadFile(filepath.Join(dir, datasetFile))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var found Dataset
	if json.Unmarshal(text, &found) != nil || found != d {
		return false, fmt.Errorf("%s was prepared with %s; use these parameters or another --data directory", dir, text)
	}
	return true, nil
}

// copyPrepared replaces dir with a copy of the prepared data, importing that first if necessary.
func (r *run) copyPrepared(ctx context.Context, dir string) error {
	prepared := filepath.Join(r.Data, "prepared")
	ok, err := r.preparedIn(prepared)
	if err == nil && !ok {
		err = r.prepare(ctx, prepared)
	}
	if err != nil {
		return err
	}
	if err := checkPorts(prepared); err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	r.logf("copying %s to %s", prepared, dir)
	return command(ctx, "cp", "-a", prepared, dir)
}

// muster runs the CLI against the running cluster.
func (r *run) muster(ctx context.Context, args ...string) error {
	return command(ctx, filepath.Join(r.Bin, "muster"), append([]string{"--data", filepath.Join(r.cluster.survivor().dir, "data")}, args...)...)
}

func command(ctx context.Context, name string, args ...string) error {
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out[max(0, len(out)-1000):])
	}
	return nil
}

// prepare creates a cluster in dir, imports the dataset and stops the cluster.
func (r *run) prepare(ctx context.Context, dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	r.logf("creating a cluster in %s", dir)
	log := filepath.Join(r.Data, "prepare.log")
	demo, err := startProcess(log, nil, filepath.Join(r.Bin, "muster"), "demo", "run", "--dir", dir, "--domain", domain,
		"--users", "1", "--nodes", strconv.Itoa(r.Nodes), "--ports", strconv.Itoa(r.Ports))
	if err != nil {
		return err
	}
	err = r.await(ctx, r.Timeout, func() (string, error) {
		if demo.exited() {
			return "", fmt.Errorf("muster demo run failed; see %s", log)
		}
		return unless(exists(filepath.Join(dir, clusterFile)), "the cluster is not created"), nil
	})
	if err == nil {
		err = r.importDataset(ctx, dir)
	}
	demo.stop(syscall.SIGTERM)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(r.Dataset)
	return os.WriteFile(filepath.Join(dir, datasetFile), text, 0o600)
}

func (r *run) importDataset(ctx context.Context, dir string) error {
	c, err := openCluster(dir)
	if err != nil {
		return err
	}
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
		csv := filepath.Join(dir, "csv")
		defer os.RemoveAll(csv)
		if err := provision.Write(provision.CSV, csv, users, rosters); err != nil {
			return err
		}
		err := command(ctx, filepath.Join(r.Bin, "muster"), "--data", filepath.Join(c.nodes[0].dir, "data"), "roster", "import", "-q", filepath.Join(csv, "rosters.csv"))
		if err != nil {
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
	sha256, sha1, err := scram.Derive(password, []byte("musterbench-salt"), scram.MinIterations)
	if err != nil {
		return err
	}
	convert := func(v scram.Verifier) *adminapi.Verifier {
		return &adminapi.Verifier{Iterations: v.Iterations, Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey}
	}
	for chunk := range slices.Chunk(users, adminapi.MaxBatch) {
		var batch []adminapi.NewUser
		for _, u := range chunk {
			batch = append(batch, adminapi.NewUser{JID: u.JID(), DisplayName: "User " + u.Local, SHA256: convert(sha256), SHA1: convert(sha1)})
		}
		var outcomes []adminapi.Outcome
		if err := n.admin.Call(ctx, http.MethodPost, "/users", batch, &outcomes); err != nil {
			return err
		}
		for _, o := range outcomes {
			if o.Code != "" {
				return fmt.Errorf("creating %s: %s", o.Subject, o.Text)
			}
		}
	}
	return nil
}
