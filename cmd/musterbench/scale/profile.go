package scale

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// startProfile begins the current phase's CPU profiles, if they are due. The phase's first wait calls it, because only
// then is it known which node stays up.
func (r *run) startProfile(ctx context.Context) {
	if r.unprofiled == "" || r.Profile == 0 {
		return
	}
	n, phase := r.cluster.survivor(), strings.NewReplacer(" ", "-", "%", "").Replace(r.unprofiled)
	r.unprofiled = ""
	r.profiles.Go(func() {
		if err := r.saveProfiles(ctx, n, phase); err != nil {
			r.logf("no CPU profile of %s: %v", phase, err)
		}
	})
}

// saveProfiles takes the running nodes' profiles from a diagnostics archive.
func (r *run) saveProfiles(ctx context.Context, n *node, phase string) error {
	ctx, cancel := context.WithTimeout(ctx, r.Profile+r.Timeout)
	defer cancel()
	body, _, err := n.Admin.Stream(ctx, http.MethodGet, "/diagnosis?profile="+r.Profile.String(), nil)
	if err != nil {
		return err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return err
	}
	names, _ := fs.Glob(archive, "*/cpu.pprof")
	if len(names) == 0 {
		return errors.New("no node answered in time")
	}
	for _, name := range names {
		profile, err := fs.ReadFile(archive, name)
		if err == nil {
			err = os.WriteFile(filepath.Join(r.cluster.Dir, phase+"."+path.Dir(name)+".pprof"), profile, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
