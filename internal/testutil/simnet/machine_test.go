package simnet

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/network/sockets"
)

// TestMachineMatchesTheSystem runs the same checks on real and on simulated sockets.
func TestMachineMatchesTheSystem(t *testing.T) {
	t.Run("real", checkSockets)
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine()
		defer m.Close()
		defer sockets.Simulate(m)()
		checkSockets(t)
	})
}

func checkSockets(t *testing.T) {
	want := func(err, target error) {
		t.Helper()
		if !errors.Is(err, target) {
			t.Fatalf("got %v, want %v", err, target)
		}
	}
	ln, err := sockets.Listen("tcp", "127.0.0.1:0")
	want(err, nil)
	defer ln.Close()
	_, err = sockets.Listen("tcp", ln.Addr().String())
	want(err, syscall.EADDRINUSE)
	guarded := sockets.Dialer{Control: func(string, string, syscall.RawConn) error { return os.ErrPermission }}
	_, err = guarded.DialContext(t.Context(), "tcp", ln.Addr().String())
	want(err, os.ErrPermission)
	client, err := sockets.Dial(t.Context(), "tcp", ln.Addr().String())
	want(err, nil)
	defer client.Close()
	server, err := ln.Accept()
	want(err, nil)
	defer server.Close()
	if from, ok := server.RemoteAddr().(*net.TCPAddr); !ok || from.String() != client.LocalAddr().String() {
		t.Errorf("the client at %v appears as %#v", client.LocalAddr(), server.RemoteAddr())
	}

	path := filepath.Join(t.TempDir(), "s")
	unix, err := sockets.Listen("unix", path)
	want(err, nil)
	want(os.Chmod(path, 0o600), nil)
	want(unix.Close(), nil)
	want(os.Chmod(path, 0o600), os.ErrNotExist)

	udp, err := sockets.ListenUDP("127.0.0.1:0")
	want(err, nil)
	_, err = sockets.ListenUDP(udp.LocalAddr().String())
	want(err, syscall.EADDRINUSE)
	sender, err := sockets.Dial(t.Context(), "udp", udp.LocalAddr().String())
	want(err, nil)
	defer sender.Close()
	_, err = sender.Write([]byte("ping"))
	want(err, nil)
	b := make([]byte, 8)
	if n, from, err := udp.ReadFrom(b); err != nil || string(b[:n]) != "ping" || from.String() != sender.LocalAddr().String() {
		t.Errorf("read %q from %v: %v", b[:n], from, err)
	}
	want(sender.SetReadDeadline(time.Now().Add(time.Millisecond)), nil)
	_, err = sender.Read(b)
	want(err, os.ErrDeadlineExceeded)
	want(udp.Close(), nil)
	_, _, err = udp.ReadFrom(b)
	want(err, net.ErrClosed)
}
