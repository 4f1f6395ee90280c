//go:build chaos && linux

package crashtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/ledger"
)

const (
	uploadBytes = 50_000
	uploadStep  = time.Second // between two uploads to one node
)

// uploads is a stream of file uploads (XEP-0363) to each node.
type uploads struct {
	web    *http.Client
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu       sync.Mutex
	accepted []upload
}

type upload struct {
	url     string
	content []byte
	at      time.Time // of the 201
}

// startUploads uploads files as the device's user until stop. Failed uploads are expected while a node is down.
func (c *testCluster) startUploads(d *device, nodes []*node) *uploads {
	ctx, cancel := context.WithCancel(context.Background())
	u := &uploads{web: &http.Client{Transport: c.web.Transport, Timeout: entryTime}, cancel: cancel}
	for _, n := range nodes {
		u.work.Go(func() {
			for ctx.Err() == nil {
				_ = u.session(ctx, d, n)
				time.Sleep(uploadStep)
			}
		})
	}
	return u
}

func (u *uploads) stop() {
	u.cancel()
	u.work.Wait()
}

// session uploads over one XMPP connection until something fails.
func (u *uploads) session(ctx context.Context, d *device, n *node) error {
	conn, err := client.Login(ctx, n.options(d.mechanism, "upload-"+n.name, entryTime), d.user)
	if err != nil {
		return err
	}
	defer conn.Close()
	for ; err == nil && ctx.Err() == nil; time.Sleep(uploadStep) {
		err = u.one(conn, n)
	}
	return err
}

func (u *uploads) one(conn *client.Conn, n *node) error {
	content := make([]byte, uploadBytes)
	rand.Read(content)
	link, err := conn.Upload(u.web.Timeout, u.web, "upload."+domain, n.Addresses.HTTPS, "f.bin", content)
	if err != nil {
		return err
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	u.accepted = append(u.accepted, upload{link, content, time.Now()})
	return nil
}

// urlAt directs a URL to a node.
func urlAt(n *node, address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return address
	}
	parsed.Host = n.Addresses.HTTPS
	return parsed.String()
}

func (u *uploads) list() []upload {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.accepted)
}

// between counts the uploads accepted in a period.
func (u *uploads) between(from, to time.Time) int {
	return len(slices.DeleteFunc(u.list(), func(f upload) bool { return f.at.Before(from) || f.at.After(to) }))
}

// verify downloads every accepted file from a node and returns how many are intact.
func (u *uploads) verify(t *testing.T, n *node) (intact int) {
	t.Helper()
	for _, f := range u.list() {
		response, err := u.web.Get(urlAt(n, f.url))
		var body []byte
		if err == nil {
			body, err = io.ReadAll(response.Body)
			response.Body.Close()
		}
		if err != nil || !bytes.Equal(body, f.content) {
			t.Errorf("the file accepted at %s is not served by %s: %v %.100q", ledger.Clock(f.at), n.name, err, body)
			continue
		}
		intact++
	}
	return intact
}
