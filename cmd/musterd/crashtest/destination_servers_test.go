//go:build chaos && linux

package crashtest

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"muster/cmd/internal/localcluster"
	"muster/internal/testutil/cutproxy"
	"muster/internal/testutil/freeport"
)

// destination is a real S3 or SFTP server behind a proxy.
type destination struct {
	*cutproxy.Proxy
	url         string
	flags       []string // for muster restore
	checkStored func()   // checks what only this kind of server shows
}

// serve runs a server of testdata/destinations.sh until the test ends, and returns its address.
func (g *growth) serve(kind, dir string) string {
	address := freeport.Address(g.t)
	cmd, log := exec.Command("../../../testdata/destinations.sh", kind, dir, address), filepath.Join(g.Dir, kind+".log")
	cmd.SysProcAttr = dieWithTest
	server, err := new(localcluster.Group).Start(kind, cmd, log)
	g.check(err)
	g.t.Cleanup(func() { server.End(os.Kill) })
	g.await("the server; see "+log, meterStep, func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return address
}

// minioDestination is a bucket with Object Lock and a default retention period in compliance mode.
func (g *growth) minioDestination(n *node) destination {
	const key, secret, bucket = "muster", "muster-secret", "vault"
	ctx, address := g.t.Context(), g.serve("s3", g.backups)
	s3, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(key, secret, "")})
	g.check(err)
	g.await("the bucket", time.Second, func() bool { return s3.MakeBucket(ctx, bucket, minio.MakeBucketOptions{ObjectLocking: true}) == nil })
	g.check(s3.SetObjectLockConfig(ctx, bucket, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	n.set("backup.s3_key", key)
	if _, errs, status := n.musterIn(secret+"\n", "backup", "secret"); status != 0 {
		g.t.Fatal(errs)
	}
	proxy := cutproxy.New(g.t, address)
	return destination{proxy, "http://" + proxy.Address + "/" + bucket + "/muster", []string{"--s3-key", key, "--secret-file", g.file("secret", secret)}, func() {
		locks, written, index := map[string]time.Time{}, map[string]time.Time{}, ""
		for o := range s3.ListObjectsIter(ctx, bucket, minio.ListObjectsOptions{Recursive: true}) {
			g.check(o.Err)
			mode, until, err := s3.GetObjectRetention(ctx, bucket, o.Key, "")
			if err != nil || *mode != minio.Compliance {
				g.t.Fatalf("%s is not locked: %v", o.Key, err)
			}
			locks[path.Base(o.Key)] = *until
			written[path.Base(o.Key)] = o.LastModified
			if strings.HasSuffix(o.Key, ".mbk.txt") && o.Size > 0 { // that of a single-file backup lists only uploaded files
				index = max(index, o.Key)
			}
		}

		// The resumed backup reuses SSTables.
		object, err := s3.GetObject(ctx, bucket, index, minio.GetObjectOptions{})
		g.check(err)
		defer object.Close()
		ids, err := io.ReadAll(object)
		g.check(err)
		extended := 0
		for id := range strings.FieldsSeq(string(ids)) {
			if written[id].Before(written[path.Base(index)].Truncate(time.Second)) {
				extended++
			}
			if want := locks[path.Base(index)].Truncate(time.Second); locks[id].Before(want) {
				g.t.Errorf("%s is locked until %v, and its backup until %v", id, locks[id], want)
			}
		}
		g.t.Logf("%d SSTables are older than their backup", extended)
		if extended == 0 {
			g.t.Error("no lock needed an extension")
		}
	}}
}

func (g *growth) opensshDestination(n *node) destination {
	me, err := user.Current()
	g.check(err)
	g.file("authorized_keys", regexp.MustCompile(`ssh-ed25519 \S+`).FindString(n.mustMuster("file", "key"))+"\n")
	g.check(os.Mkdir(g.backups, 0o700))
	proxy := cutproxy.New(g.t, g.serve("sftp", g.Dir))
	hostKey, err := os.ReadFile(filepath.Join(g.Dir, "host.pub"))
	g.check(err)
	n.set("backup.sftp_host_key", string(hostKey))
	flags := []string{"--sftp-host-key", string(hostKey), "--sftp-identity", filepath.Join(g.Dir, "client")}
	return destination{proxy, "sftp://" + me.Username + "@" + proxy.Address + g.backups, flags, func() {
		requests, err := os.ReadFile(filepath.Join(g.Dir, "requests"))
		g.check(err)
		renames := regexp.MustCompile(`rename old (".*?")`).FindAllSubmatchIndex(requests, -1)
		if len(renames) == 0 {
			g.t.Error("the server has logged no rename")
		}
		for _, at := range renames {
			if name := requests[at[2]:at[3]]; !bytes.Contains(requests[:at[0]], fmt.Appendf(nil, "fsync %s", name)) {
				g.t.Errorf("%s was renamed before it was flushed", name)
			}
		}
	}}
}

// file writes a file into the cluster's directory and returns its path.
func (g *growth) file(name, content string) string {
	name = filepath.Join(g.Dir, name)
	g.check(os.WriteFile(name, []byte(content), 0o600))
	return name
}
