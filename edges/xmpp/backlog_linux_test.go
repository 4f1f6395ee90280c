package xmpp

import (
	"net"
	"testing"
	"time"
)

func TestClientThatLeftTheListenBacklogGetsNoHandshake(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	record := []byte("\x16\x03\x01\x00\x01\x00")
	stays := []bool{false, true}
	for _, stay := range stays {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()

		_, _ = c.Write(record)
		if !stay {
			c.Close()
		}
	}
	time.Sleep(hangUpAfter + hangUpAfter/10) // the kernel's clock cannot be simulated

	web := startWith(t, func(*Options) {}).srv.ForWeb(l)
	for _, stay := range stays {
		c, err := web.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(record); (err == nil) != stay {
			t.Errorf("the client stays: %v; reading its ClientHello: %v", stay, err)
		}
		c.Close()
	}
}
