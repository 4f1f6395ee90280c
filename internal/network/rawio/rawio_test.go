package rawio_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"muster/internal/network/rawio"
)

func pair(t *testing.T) (a, b net.Conn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if a, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if b, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return rawio.Wrap(a), rawio.Wrap(b)
}

// TestLargeWrite exceeds the socket buffers, so both ends have to wait.
func TestLargeWrite(t *testing.T) {
	a, b := pair(t)
	want := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	written := make(chan error, 1)
	go func() {
		_, err := a.Write(want)
		written <- errors.Join(err, a.Close())
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

func TestErrorsAreThoseOfNetConn(t *testing.T) {
	a, b := pair(t)
	buf := make([]byte, 64<<20)
	_ = a.SetDeadline(time.Now().Add(20 * time.Millisecond))
	var timeout net.Error
	if _, err := a.Read(buf); !errors.Is(err, os.ErrDeadlineExceeded) || !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Errorf("a read past its deadline: %v", err)
	}
	_ = a.SetDeadline(time.Now().Add(20 * time.Millisecond))
	if n, err := a.Write(buf); !errors.Is(err, os.ErrDeadlineExceeded) || n == len(buf) {
		t.Errorf("a write that nobody reads: %d, %v", n, err)
	}
	_ = a.SetDeadline(time.Time{})
	_ = b.Close()
	var failed *net.OpError
	if _, err := a.Write(buf); !errors.As(err, &failed) || failed.Op != "write" {
		t.Errorf("a write to a closed peer: %v", err)
	}
	if _, err := b.Read(buf); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a read after Close: %v", err)
	}
}
