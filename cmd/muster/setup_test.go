package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/nodetest"
)

// shared is a text that is written and read at the same time.
type shared struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *shared) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *shared) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// setup answers the questions, a line each, and returns what was said. Where the server is needed, started starts it.
func (p *place) setup(started func(), answers ...string) (string, int) {
	return p.setupWith(nil, started, answers...)
}

func (p *place) setupWith(flags []string, started func(), answers ...string) (string, int) {
	p.t.Helper()
	var out shared
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	in, answer := io.Pipe()
	go func() {
		for i, a := range answers {
			if a == "start" {
				for !strings.Contains(out.String(), "musterd --config") && ctx.Err() == nil {
					time.Sleep(10 * time.Millisecond)
				}
				started()
				continue
			}
			if _, err := io.WriteString(answer, a+"\n"); err != nil {
				p.t.Errorf("answer %d is not wanted: %v", i, err)
				return
			}
		}
		answer.Close()
	}()
	status := run(ctx, append([]string{"--config", p.config, "setup"}, flags...), in, &out, &out)
	in.Close()
	return out.String(), status
}

// TestSetup founds a cluster, lets a second node join it, and goes on where it was.
func TestSetup(t *testing.T) { nodetest.Run(t, testSetup) }

func testSetup(t *testing.T) {
	first := newPlace(t, "first")
	start := func() { first.start() }
	out, status := first.setup(start, "", "no domain", "x.test", "Office", "start", "boss")
	if status != 0 {
		t.Fatal(out)
	}
	contains(t, out, "Using the existing configuration file", "enter a domain", "Created the cluster Office for x.test", "musterd --config "+first.config, "boss@x.test created with password", "_xmpps-client._tcp.x.test. 3600 IN SRV")
	if out, status = first.setup(nil); status != 0 || strings.Contains(out, "created") {
		t.Errorf("the second time: %s", out)
	}

	second := newPlace(t, "second")
	token := strings.SplitN(first.must("node", "token"), "\n", 2)[0]
	conf, err := bootstrap.Load(first.config)
	if err != nil {
		t.Fatal(err)
	}
	out, status = second.setup(func() { second.start() }, "nowhere", conf.ClusterAdvertise, "no token", token, "start")
	if status != 0 {
		t.Fatal(out)
	}
	contains(t, out, "enter an address", "second is node 2 of the cluster")
}

// TestSetupWritesTheFile: with nothing there, a few answers give a bootstrap file and a certificate that a server takes.
func TestSetupWritesTheFile(t *testing.T) {
	p := emptyHost(t)
	out, status := p.setup(nil, "two words", "im1.example.com", "", "/no/such/file", "", "")
	if status == 0 || !strings.Contains(out, "run muster setup again") {
		t.Errorf("the input ended: %d %s", status, out)
	}
	conf, err := bootstrap.Load(p.config)
	if err != nil {
		t.Fatal(err, out)
	}
	if conf.Name != "im1" || conf.ClusterAdvertise != "im1.example.com:7400" || openable(conf) != nil {
		t.Errorf("%+v", conf)
	}
	if s, err := os.Stat(conf.Key); err != nil || s.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v %v", s, err)
	}
	contains(t, out, "enter a host name or an IP address", "/no/such/file", "for example.com. Clients will show a warning")
}
