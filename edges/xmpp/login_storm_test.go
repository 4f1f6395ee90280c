package xmpp

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/internal/testutil/loopback"
	"muster/internal/testutil/slow"
)

// countedCertificates counts the TLS handshakes that a server works on.
type countedCertificates struct {
	Certificates
	handshakes atomic.Int64
}

func (c *countedCertificates) GetCertificate(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.handshakes.Add(1)
	return c.Certificates.GetCertificate(h)
}

// storm is a server with slotsPerTurn slots and the default queue timeout.
type storm struct {
	*fixture
	countedCertificates
	https      string
	congestion atomic.Int64
}

func simulateStorm(t *testing.T, test func(*testing.T, *storm)) {
	loopback.Simulate(t, func(t *testing.T) {
		s := &storm{}
		s.fixture = startWith(t, func(o *Options) {
			s.Certificates = o.Certs
			o.Certs = &s.countedCertificates
			o.Congestion = func() float64 { return float64(s.congestion.Load()) }
		}, "c2s.login_share", "1", "c2s.login_wait", "15s",
			"c2s.unauthenticated_per_address", "1000", "c2s.connection_rate_per_address", "1000")
		s.protocols = []string{"http/1.1"}
		s.https = s.web()
		test(t, s)
	})
}

// get makes a request that is no login, on a new connection.
func (s *storm) get(protocols ...string) error {
	tool := s.browser(nil)
	defer tool.CloseIdleConnections()
	transport := tool.Transport.(*http.Transport)
	transport.TLSClientConfig.NextProtos = protocols
	transport.ForceAttemptHTTP2 = len(protocols) > 1

	answer, err := tool.Get("https://" + s.https + hostMetaPath)
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

// logIn uses each transport in turn.
func (s *storm) logIn(i int) {
	resource := fmt.Sprint("r", i)
	switch i % 4 {
	case 0:
		s.dialWeb(s.https).login("alice", resource)
	case 1:
		s.online("alice", resource)
	case 2:
		c := s.dialTo(1)
		c.secure(s.fixture)
		c.login("alice")
		c.bind(resource)
	default:
		s.dialBosh(s.https).login("alice", resource)
	}
}

func TestHandshakesFollowCompletedLogins(t *testing.T) {
	slow.Test(t)
	const clients = 240
	for congestion, slots := range map[int64]int64{1: slotsPerTurn, 4: slotsPerTurn / 4, 100: minSlots} {
		simulateStorm(t, func(t *testing.T, s *storm) {
			s.congestion.Store(congestion)
			var bound, mostBegun int64
			cluster := make(chan struct{}, 1)
			s.router.bindWait = func(context.Context) {
				cluster <- struct{}{}
				time.Sleep(25 * time.Millisecond)
				mostBegun = max(mostBegun, s.handshakes.Load()-bound)
				bound++
				<-cluster
			}

			free := s.busy()
			var all sync.WaitGroup
			for i := range clients {
				all.Go(func() { s.logIn(i) })
			}
			s.until("all wait", func() bool { return s.srv.Figures().LoginsWaiting == clients })
			free()
			all.Wait()

			if mostBegun != slots {
				t.Errorf("congestion %d: %d handshakes were ahead of the sessions, want %d", congestion, mostBegun, slots)
			}
			if refused := s.srv.Figures().Refused; s.handshakes.Load() != clients || len(refused) > 0 {
				t.Errorf("%d handshakes for %d clients; refused: %v", s.handshakes.Load(), clients, refused)
			}
			s.until("all slots are free", func() bool { return s.srv.admission.slots.busyNow() == 0 })
		})
	}
}

func TestWebClientsAreRefusedBeforeTLS(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		s.set("c2s.login_queue", "5")
		defer s.busy()()
		if s.srv.Load().Refusing {
			t.Error("refusals are reported before there are any")
		}

		began := time.Now()
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() { _ = s.get("http/1.1") })
		}
		all.Wait()

		refused, took := s.srv.Figures().Refused, time.Since(began).Round(time.Second)
		if s.handshakes.Load() != 0 || refused["login_queue"] != 3 || refused["login_wait"] != 5 || took != 15*time.Second {
			t.Errorf("after %v: %d handshakes, refused %v", took, s.handshakes.Load(), refused)
		}
		if !s.srv.Load().Refusing {
			t.Error("the refusals are not reported")
		}
	})
}

func TestProbesPassTheLoginQueue(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		free := s.busy()
		for _, protocols := range [][]string{nil, {"h2", "http/1.1"}} {
			if err := s.get(protocols...); err != nil {
				t.Errorf("a probe that offers %q: %v", protocols, err)
			}
		}
		free()

		if err := s.get("http/1.1"); err != nil {
			t.Fatal(err)
		}
		defer s.busy()()
		if err := s.get("http/1.1"); err != nil {
			t.Errorf("a known probe that offers HTTP/1.1 alone: %v", err)
		}
	})
}

func TestUnrecognizedWebSocketQueuesAfterTLS(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		s.protocols = nil
		free := s.busy()
		c := s.dialWeb(s.https)
		c.Send(webOpen)
		s.until("it waits", func() bool { return s.srv.Figures().LoginsWaiting == 1 })

		free()
		c.Expect(webOpened)
	})
}

func TestOneHostCannotFillTheLoginQueue(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		s.set("c2s.unauthenticated_per_address", "3")
		defer s.busy()()
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() { _ = s.get("http/1.1") })
		}
		all.Wait()

		if queued := s.srv.Figures().Refused["login_wait"]; queued != 3 {
			t.Errorf("%d connections were queued", queued)
		}
	})
}

func TestSlowClientsLoseTheirSlots(t *testing.T) {
	const rounds = 3
	simulateStorm(t, func(t *testing.T, s *storm) {
		var all sync.WaitGroup
		for i := range rounds * slotsPerTurn {
			s.dialTo(1).Send("\x16\x03\x01\x02\x00\x01\x00") // part of a ClientHello
			all.Go(func() {
				c := s.dialTo(1)
				c.secure(s.fixture)
				for range 40 {
					time.Sleep(minGrace / 2)
					c.Send(" ")
				}
				c.login("alice")
				c.bind(fmt.Sprint("r", i))
			})
		}
		time.Sleep(minGrace / 2)

		began := time.Now()
		s.online("bob", "desk")
		if took := time.Since(began); took > (rounds+1)*minGrace {
			t.Errorf("a login behind slow clients took %v", took)
		}
		all.Wait()
	})
}

func TestStuckBindsLoseTheirSlots(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		var asked atomic.Int64
		repaired := make(chan struct{})
		s.router.bindWait = func(context.Context) {
			if asked.Add(1) <= slotsPerTurn {
				<-repaired
			}
		}
		var all sync.WaitGroup
		for i := range slotsPerTurn {
			all.Go(func() { s.logIn(i) })
		}
		s.until("all slots wait for the cluster", func() bool { return asked.Load() == slotsPerTurn })

		s.online("bob", "desk")
		close(repaired)
		all.Wait()
	})
}

// opensslHello is from Python's ssl module, with TLS 1.2 and HTTP/1.1 alone.
const opensslHello = "" +
	"16030100840100008003038cfb0c0f2df2ca09fcfd34e1e4f303c4f212702007c6d568c2e731628e39ad76000006c02bc02f" +
	"00ff01000051000b000403000102000a000a0008001800190017001d002300000010000b000908687474702f312e31001600" +
	"0000170000000d001c001a04030503060308070809080a080b080408050806040105010601"

// A probe that times out in the queue never makes the request by which its IP address would become known.
func TestFirstOpenSSLProbePassesTheLoginQueue(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		defer s.busy()()
		probe, err := loopback.Of(t).Dial(t.Context(), s.https)
		if err != nil {
			t.Fatal(err)
		}
		defer probe.Close()

		hello, _ := hex.DecodeString(opensslHello)
		if _, err := probe.Write(hello); err != nil {
			t.Fatal(err)
		}

		recordType := make([]byte, 1)
		if _, err := probe.Read(recordType); err != nil || recordType[0] != hello[0] {
			t.Errorf("no ServerHello: %x, %v", recordType, err)
		}
	})
}

// distantConn delays each write by a round trip.
type distantConn struct {
	net.Conn
	roundTrip time.Duration
}

func (c distantConn) Write(b []byte) (int, error) {
	time.Sleep(c.roundTrip)
	return c.Conn.Write(b)
}

func TestDistantClientsKeepTheClusterBusy(t *testing.T) {
	slow.Test(t)
	const clients, roundTrip = 400, 300 * time.Millisecond
	for _, bindTime := range []time.Duration{5 * time.Millisecond, 50 * time.Millisecond} {
		simulateStorm(t, func(t *testing.T, s *storm) {
			cluster := make(chan struct{}, 1)
			s.router.bindWait = func(context.Context) {
				cluster <- struct{}{}
				time.Sleep(bindTime)
				<-cluster
			}

			began := time.Now()
			var all sync.WaitGroup
			for i := range clients {
				all.Go(func() {
					c := s.dialTo(1)
					c.Conn = distantConn{c.Conn, roundTrip}
					c.secure(s.fixture)
					c.login("alice")
					c.bind(fmt.Sprint("r", i))
				})
			}
			all.Wait()

			took, refused := time.Since(began), s.srv.Figures().Refused
			if took > clients*bindTime+10*roundTrip || len(refused) > 0 {
				t.Errorf("%v per bind: took %v, refused %v", bindTime, took, refused)
			}
		})
	}
}

// The queue's limits apply before TLS, and a wait for a slot does not run into c2s.header_timeout.
func TestAdmittedLoginsAreFinished(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		s.set("c2s.login_queue", "1")
		s.set("c2s.login_wait", "1s")
		s.set("c2s.header_timeout", "3s")

		var all sync.WaitGroup
		for i := range 3 {
			c := s.dialTo(1)
			c.Conn = tlsClient(s.fixture, c)
			all.Go(func() {
				time.Sleep(time.Second)
				c.Send(openStream)
				c.login("alice")
				c.bind(fmt.Sprint("r", i))
			})
		}

		free := s.busy()
		time.Sleep(10 * time.Second)
		if n := s.srv.Figures().Sessions; n != 0 {
			t.Errorf("%d sessions were bound without a slot", n)
		}
		free()
		all.Wait()
	})
}

func TestLoginTimeoutEndsTheWaitToBind(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		s.set("c2s.login_timeout", "30s")
		c := s.returning("alice")
		defer s.busy()()
		c.Send(`<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>`)
		s.until("it waits", func() bool { return s.srv.Figures().LoginsWaiting == 1 })

		time.Sleep(time.Minute)
		if m := s.srv.Figures(); m.LoginsWaiting != 0 || m.Connections != 0 || m.Sessions != 0 {
			t.Errorf("metrics %+v", m)
		}
	})
}

func TestLoginsYieldToTheBacklogOfConnectedClients(t *testing.T) {
	simulateStorm(t, func(t *testing.T, s *storm) {
		s.srv.admission.lag = func() time.Duration { return 20 * time.Second }

		var all sync.WaitGroup
		for range 10 {
			config := s.tlsConfig()
			config.NextProtos = nil
			all.Go(func() { _ = tls.Client(s.dialTo(1).Conn, config).Handshake() })
		}
		time.Sleep(5 * time.Second)

		if begun := s.handshakes.Load(); begun != minSlots {
			t.Errorf("%d handshakes, want %d", begun, minSlots)
		}
		all.Wait()
	})
}
