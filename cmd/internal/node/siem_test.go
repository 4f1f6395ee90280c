package node

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/auth/history"
	"muster/auth/sasl"
	"muster/cmd/internal/nodetest"
	"muster/fsm/audit"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/testutil/slow"
)

// The ways in which a labSIEM treats a connection.
const (
	siemReads    = "reads"
	siemRefuses  = "closes at once"
	siemHangs    = "does not read"
	siemRestarts = "reads, closes in order, and then stops without having stored anything"
)

// labSIEM is a syslog receiver that requires a client certificate.
type labSIEM struct {
	l *lab

	mu     sync.Mutex
	mode   string
	conns  []net.Conn
	events []string // by sequence number, from 1
}

func (l *lab) newSIEM() *labSIEM {
	s, ln := &labSIEM{l: l, mode: siemReads}, nodetest.Listen(l.t)
	secure := &tls.Config{Certificates: l.tls.Certificates, ClientAuth: tls.RequireAnyClientCert}
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go s.serve(tls.Server(c, secure))
		}
	}()
	l.t.Cleanup(func() { s.restart(siemRefuses) })
	l.commit(config.SetEntry("siem.authorities", l.settings["sip.authorities"], 0))
	l.admin("PUT", "/settings/siem.server", `{"value":"tls://`+ln.Addr().String()+`"}`)
	return s
}

// restart closes all connections. New ones are treated in the given way.
func (s *labSIEM) restart(mode string) {
	s.mu.Lock()
	conns := s.conns
	s.mode, s.conns = mode, nil
	s.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
}

func (s *labSIEM) serve(c *tls.Conn) {
	s.mu.Lock()
	mode := s.mode
	s.conns = append(s.conns, c)
	s.mu.Unlock()
	if c.Handshake() == nil && mode == siemHangs {
		return
	}
	defer c.Close()
	if mode == siemRefuses {
		return
	}
	if mode == siemRestarts {
		if n, _ := io.Copy(io.Discard, c); n > 0 {
			time.AfterFunc(time.Second, func() {
				s.mu.Lock()
				mode := s.mode
				s.mu.Unlock()
				s.restart(mode)
			})
		}
		return
	}
	for in := bufio.NewReader(c); ; {
		var size int
		if _, err := fmt.Fscanf(in, "%d ", &size); err != nil {
			return
		}
		line := make([]byte, size)
		if _, err := io.ReadFull(in, line); err != nil {
			return
		}
		s.store(string(line))
	}
}

func (s *labSIEM) store(line string) {
	var e struct{ Seq int }
	err := json.Unmarshal([]byte(line[strings.IndexByte(line, '{'):]), &e)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || e.Seq > len(s.events)+1 {
		s.l.t.Errorf("after event %d: %s: %v", len(s.events), line, err)
	} else if e.Seq > len(s.events) {
		s.events = append(s.events, line)
	}
}

// count returns the number of events that contain all texts.
func (s *labSIEM) count(texts ...string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.events {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(e, text) }) {
			n++
		}
	}
	return n
}

func (s *labSIEM) await(n int, texts ...string) {
	s.l.t.Helper()
	s.l.await(fmt.Sprint("the SIEM lacks ", n, texts), func() bool { return audit.QueueOf(s.l.State()).Len() == 0 && s.count(texts...) == n })
}

func (l *lab) awaitAlarmText(text string, want bool) {
	l.t.Helper()
	l.await(fmt.Sprint("alarm ", text, " is not ", want), func() bool { return l.alarmed(text) == want })
}

func TestSIEM(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testSIEM)
}

func testSIEM(t *testing.T) {
	l := newLab(t, "local")
	l.session("before")
	s := l.newSIEM()
	l.session("desk")
	l.plainLogin("lea", "wrong")
	s.await(1, `"event":"login","outcome":"failure","user":"lea@x.test"`, `"mechanism":"PLAIN"`)
	s.await(1, `"event":"login","outcome":"success","user":"lea@x.test"`)
	s.await(1, `"event":"audit","outcome":"success"`, "siem.server")
	l.contains("test", l.admin("POST", "/operations/siem.test", "{}"), "accepts syslog")

	for i := range 12_500 {
		l.auth.RecordLogin(history.Visit{At: time.Now(), User: fmt.Sprint("u", i), Client: "storm"})
	}
	s.await(12_500, `"client":"storm"`)

	for i, c := range [][2]string{{siemRefuses, "closed the connection early"}, {siemRestarts, "closed the connection early"}, {siemHangs, "does not read"}} {
		s.restart(c[0])
		l.auth.RecordLogin(history.Visit{At: time.Now(), User: "outage"})
		time.Sleep(time.Minute)
		l.awaitAlarmText(c[1], true)
		l.contains(c[0], l.admin("POST", "/operations/siem.status", "{}"), c[1])
		s.restart(siemReads)
		s.await(i+1, `"user":"outage"`)
		l.awaitAlarmText("siem-failed", false)
	}

	// A flood during an outage loses only its own class. The node crashes before it has committed the last events.
	s.restart(siemRefuses)
	l.commit(config.SetEntry("siem.max_queued", "1000", 0))
	for range 1700 {
		l.auth.RecordFailure(history.Visit{At: time.Now(), Client: "flood"}, sasl.Step{Failure: sasl.NotAuthorized})
	}
	l.admin("POST", "/operations/role.set", `{"user":"lea@x.test","role":"none"}`)
	l.auth.RecordLogin(history.Visit{At: time.Now(), User: "last"})
	l.Kill()
	l.restart(l.o.Config)
	l.awaitAlarmText("never reach the SIEM: 700", true)
	s.restart(siemReads)
	s.await(1000, `"client":"flood"`)
	s.await(1, `"operation":"role.set"`)
	s.await(1, `"user":"last"`)
	s.await(2, `"event":"loss"`)
	l.admin("POST", "/operations/siem.accept-loss", "{}")
	l.awaitAlarmText("siem-events-lost", false)

	l.admin("DELETE", "/settings/siem.server", "")
	s.await(2, `"event":"audit"`, "siem.server")
	if q := audit.QueueOf(l.State()); q.Server != "" {
		t.Errorf("the export continues: %+v", q)
	}
}

func TestSIEMIsToldOfRedirection(t *testing.T) { nodetest.Run(t, testSIEMIsToldOfRedirection) }

func testSIEMIsToldOfRedirection(t *testing.T) {
	l := newLab(t, "local")
	s := l.newSIEM()
	s.await(1, "siem.server")
	elsewhere := nodetest.Listen(t)
	elsewhere.Close()
	l.admin("PUT", "/settings/siem.server", `{"value":"tls://`+elsewhere.Addr().String()+`"}`)
	l.await("the former receiver lacks the change", func() bool { return s.count("siem.server", elsewhere.Addr().String()) == 1 })
	time.Sleep(time.Minute)
	l.session("desk")
	time.Sleep(time.Minute)
	if queued := audit.QueueOf(l.State()).Len(); queued != 2 || s.count(`"event":"login"`) != 0 {
		t.Errorf("%d events are queued for the new receiver, and the former one has %q", queued, s.events)
	}
}

func TestLoginWithoutSessionIsRecorded(t *testing.T) {
	nodetest.Run(t, testLoginWithoutSessionIsRecorded)
}

func testLoginWithoutSessionIsRecorded(t *testing.T) {
	l := newLab(t, "local")
	s := l.newSIEM()
	l.plainLogin("lea", labPassword)
	s.await(1, `"event":"login","outcome":"success","user":"lea@x.test"`)
}

func TestSIEMAfterRestore(t *testing.T) { nodetest.Run(t, testSIEMAfterRestore) }

func testSIEMAfterRestore(t *testing.T) {
	l := newLab(t, "local")
	s := l.newSIEM()
	s.await(1, "siem.server")
	l.commit(restore.RecordEntry(restore.Source{ClusterID: "original"}))
	time.Sleep(2 * time.Second)
	l.contains("hardening", l.admin("GET", "/check/hardening", ""), "sends no events until")
	l.session("desk")
	time.Sleep(time.Minute)
	l.awaitAlarmText("sends no events until", true)
	if s.count(`"event":"login"`) != 0 {
		t.Error("an unconfirmed copy has sent events")
	}
	l.commit(restore.ConfirmEntry())
	s.await(1, `"event":"login"`)

	// A receiver that is gone for good does not prevent turning the export off.
	s.restart(siemRefuses)
	l.admin("DELETE", "/settings/siem.server", "")
	time.Sleep(time.Minute)
	l.awaitAlarmText("siem.server was cleared", true)
	l.contains("discarding", l.admin("POST", "/operations/siem.accept-loss", "{}"), "discarded: 1")
	l.awaitAlarmText("siem-failed", false)
}
