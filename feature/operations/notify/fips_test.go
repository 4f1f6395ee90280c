package notify

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"

	"muster/internal/security/fips"
)

func TestFIPSTraps(t *testing.T) {
	if !fips.Enabled() {
		t.Skip("needs GODEBUG=fips140=only")
	}
	manager, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	_, port, _ := net.SplitHostPort(manager.LocalAddr().String())
	s := trapper{server: server{"udp", "127.0.0.1", port}, version: "3", secret: "password", user: "muster", auth: "sha", privacy: "aes", engine: engineOf("c"), began: time.Now()}
	if err := s.send(t.Context(), &trail{}, []Message{example}); err == nil || !strings.Contains(err.Error(), "not available in FIPS mode") {
		t.Errorf("SHA-1: %v", err)
	}
	s.auth = "sha-256"
	if err := s.send(t.Context(), &trail{}, []Message{example}); err != nil {
		t.Fatal(err)
	}
	trap := make([]byte, 2048)
	_ = manager.SetReadDeadline(time.Now().Add(limit))
	if _, _, err := manager.ReadFrom(trap); err != nil || !bytes.Contains(trap, []byte("muster")) || bytes.Contains(trap, []byte("n3 is down")) {
		t.Errorf("no encrypted trap: %v", err)
	}
}
