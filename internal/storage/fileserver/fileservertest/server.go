// Package fileservertest is an SFTP server for tests. It serves this machine's disk to whoever has a key or the password.
package fileservertest

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"muster/internal/network/sockets"
)

// Password opens every server.
const Password = "open sesame"

// Server is a running server.
type Server struct {
	Address string // 127.0.0.1:PORT
	Key     string // that it shows, as ssh-keyscan prints it, without the host
}

// New runs a server until the test ends. It lets in a key, a line as authorized_keys has it.
// Its cleanup waits for the requests in progress, so none writes to a directory that an earlier t.TempDir removes.
func New(t testing.TB, allowed string) *Server {
	t.Helper()
	own, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	key := func(k ssh.PublicKey) string { return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(k))) }
	config := &ssh.ServerConfig{
		PublicKeyCallback: func(_ ssh.ConnMetadata, k ssh.PublicKey) (*ssh.Permissions, error) {
			if !strings.HasPrefix(allowed, key(k)) {
				return nil, errors.New("unknown key")
			}
			return nil, nil
		},
		PasswordCallback: func(_ ssh.ConnMetadata, p []byte) (*ssh.Permissions, error) {
			if string(p) != Password {
				return nil, errors.New("wrong password")
			}
			return nil, nil
		},
	}
	config.AddHostKey(own)
	ln, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	var serving sync.WaitGroup
	t.Cleanup(func() {
		ln.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { c.Close() })
			serving.Go(func() { talk(c, config, &serving) })
		}
	})
	return &Server{ln.Addr().String(), key(own.PublicKey())}
}

func talk(c net.Conn, config *ssh.ServerConfig, serving *sync.WaitGroup) {
	defer c.Close()
	_, channels, requests, err := ssh.NewServerConn(c, config)
	if err != nil {
		return
	}
	go ssh.DiscardRequests(requests)
	for offer := range channels {
		channel, asked, err := offer.Accept()
		if err != nil {
			return
		}
		go func() {
			for r := range asked {
				_ = r.Reply(r.Type == "subsystem", nil)
			}
		}()
		if server, err := sftp.NewServer(channel); err == nil {
			serving.Go(func() { _ = server.Serve() })
		}
	}
}
