package link

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// backlog is a mesh that has several connections of node 1 waiting to be accepted.
type backlog struct {
	Mesh
	waiting []net.Conn
}

func (b *backlog) Accept() (net.Conn, uint32, error) {
	if len(b.waiting) == 0 {
		return nil, 0, net.ErrClosed
	}

	conn := b.waiting[0]
	b.waiting = b.waiting[1:]
	return conn, 1, nil
}

// TestLatestConnectionIsServed: a peer abandons a connection before it dials again. Serving an earlier one would delay
// the link until its timeout, and closing the latest would cost another dial.
func TestLatestConnectionIsServed(t *testing.T) {
	for range 50 { // the order of the goroutines varies
		synctest.Test(t, testLatestConnectionIsServed)
	}
}

func testLatestConnectionIsServed(t *testing.T) {
	mesh := &backlog{}
	var remotes []net.Conn
	for range 4 {
		local, remote := net.Pipe()
		mesh.waiting = append(mesh.waiting, local)
		remotes = append(remotes, remote)
	}

	m := New(2, mesh, &side{id: 2}, slog.New(slog.DiscardHandler))
	m.SetPeers([]uint32{1, 2})
	m.Start()
	defer m.Stop()
	synctest.Wait()

	for i, remote := range remotes {
		_ = remote.SetReadDeadline(time.Now().Add(time.Millisecond))
		hello, err := io.ReadAll(remote)
		served := len(hello) > 0 && errors.Is(err, os.ErrDeadlineExceeded)
		if latest := i == len(remotes)-1; served != latest {
			t.Errorf("connection %d received %d bytes, and then %v", i, len(hello), err)
		}
	}
}
