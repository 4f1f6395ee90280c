package bytestreams

import (
	"io"
	"net"
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
)

// connected returns both ends of a TCP connection on this machine.
func connected(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err == nil {
		server, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client, server
}

// TestJoined: two clients that name the same stream talk when it is activated, and a third has no part in it.
func TestJoined(t *testing.T) {
	f := New()
	f.state = fsmtest.New(t, config.Module(), cluster.Module()).M
	name := streamName("sid", "a@example.com/x", "b@example.com/y")
	ready := make(chan bool, 2)
	ended := make(chan bool, 2)
	var clients []net.Conn
	for range 2 {
		client, server := connected(t)
		clients = append(clients, client)
		go func() { ended <- f.Join(name, server, func() error { ready <- true; return nil }) }()
		<-ready
	}
	_, third := connected(t)
	if f.Join(name, third, func() error { return nil }) {
		t.Error("a third client was taken")
	}
	if f.activate("another") != "" || f.activate(name) != "joined" {
		t.Fatal("not joined")
	}
	for i, text := range []string{"the file", "thanks"} {
		from, to := clients[i], clients[1-i]
		if _, err := io.WriteString(from, text); err != nil {
			t.Fatal(err)
		}
		if err := from.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(to); string(got) != text || err != nil {
			t.Errorf("%q and %v came", got, err)
		}
	}
	one, other := <-ended, <-ended
	if !one || !other || f.open != 0 || len(f.waiting) != 0 {
		t.Errorf("%d connections and %d streams are left", f.open, len(f.waiting))
	}
}
