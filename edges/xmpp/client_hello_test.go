package xmpp

import (
	"bytes"
	"crypto/tls"
	"net"
	"testing"
)

func clientHello(t testing.TB, protocols ...string) helloRecord {
	client, server := net.Pipe()
	defer server.Close()
	go func() {
		_ = tls.Client(client, &tls.Config{ServerName: "example.com", NextProtos: protocols}).Handshake()
	}()

	var hello helloRecord
	for buffer := make([]byte, 100); ; {
		n, err := server.Read(buffer)
		if err != nil {
			t.Fatal(err)
		}
		if hello.add(buffer[:n]) {
			return hello
		}
	}
}

func FuzzClientHello(f *testing.F) {
	socket, page := clientHello(f, "http/1.1"), clientHello(f, "h2", "http/1.1")
	if !socket.suggestsWebSocket() || page.suggestsWebSocket() {
		f.Fatal("the seeds are not told apart")
	}
	f.Add([]byte(socket))
	f.Add([]byte(page))

	f.Fuzz(func(t *testing.T, input []byte) {
		var whole, parts helloRecord
		half := len(input) / 2
		if whole.add(input) != (parts.add(input[:half]) || parts.add(input[half:])) {
			t.Error("completeness depends on the segments")
		}
		if whole.suggestsWebSocket() && !bytes.Contains(input, []byte("http/1.1")) {
			t.Error("a WebSocket without HTTP/1.1")
		}
	})
}
