package siem

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/security/certs"
	"muster/internal/security/tlspolicy"
	"muster/internal/testutil/simnet"
	"muster/internal/testutil/testca"
)

func TestCertificateWithoutClientAuth(t *testing.T) { testIdentities(t, false) }

// TestForeignClientCertificate: a client certificate that is meant for another peer stops no delivery.
func TestForeignClientCertificate(t *testing.T) { testIdentities(t, true) }

func testIdentities(t *testing.T, foreign bool) {
	for mode, delivered := range map[tls.ClientAuthType]int64{
		tls.RequireAnyClientCert:       2,
		tls.VerifyClientCertIfGiven:    2,
		tls.RequireAndVerifyClientCert: 0,
	} {
		synctest.Test(t, func(t *testing.T) {
			machine := simnet.NewMachine()
			defer sockets.Simulate(machine)()
			defer machine.Close()

			ca := testca.New(t, "CA")
			pair := ca.Issue("x.test", x509.ExtKeyUsageServerAuth)
			own, err := certs.Static(pair)
			listener, listenErr := sockets.Listen("tcp", receiverAddress)
			if err := errors.Join(err, listenErr); err != nil {
				t.Fatal(err)
			}
			defer listener.Close()

			folder := t.TempDir()
			if foreign { // its CA has the same name, so that the receiver's request does not exclude it
				text, err := certs.PEM(testca.New(t, "CA").Issue("n1", x509.ExtKeyUsageClientAuth))
				if err := errors.Join(err, os.WriteFile(filepath.Join(folder, "client.pem"), text, 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			pinned := func(s tls.ConnectionState) error {
				if len(s.PeerCertificates) > 0 && !s.PeerCertificates[0].Equal(own.Certificate().Leaf) {
					return errors.New("unknown certificate")
				}
				return nil
			}

			var received, refused atomic.Int64
			serve := func(conn net.Conn) {
				c := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: mode, ClientCAs: ca.Pool(),
					VerifyConnection: pinned})
				defer c.Close()
				n, err := io.Copy(io.Discard, c)
				received.Add(n)
				if err != nil {
					refused.Add(1)
				}
			}
			go func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					go serve(conn)
				}
			}()

			link := tlspolicy.Link{Host: "x.test", CAs: ca.PEM(), Identity: certs.NewSet(own, folder, nil)}
			r := receiver{address: receiverAddress, link: link, fallback: new(tlspolicy.Fallback)}
			for range 2 {
				refused.Store(0)
				err = r.deliver(t.Context(), func() []byte { return []byte("x") })
			}
			switch {
			case received.Load() != delivered || (err == nil) != (delivered > 0):
				t.Errorf("%v: %d events arrived: %v", mode, received.Load(), err)
			case err == nil && refused.Load() > 0:
				t.Errorf("%v: the second batch repeated the refused handshake", mode)
			case err != nil && !strings.Contains(fault.Public(err), "client authentication"):
				t.Errorf("%v: %v", mode, err)
			}
		})
	}
}
