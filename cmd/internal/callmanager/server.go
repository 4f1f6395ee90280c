package callmanager

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"time"

	"muster/internal/fault"
	"muster/internal/network/sockets"
)

// Server is a call manager that listens.
type Server struct {
	*Simulation
	Address          string // host:port
	Certificate, Key []byte // its own, in PEM

	http *http.Server
}

// Listen starts one with a new certificate.
func Listen(address string, o Options) (*Server, error) {
	cert, key, err := selfSigned(time.Now())
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "callmanager.listen", "")
	}
	return ListenWith(address, o, cert, key)
}

// selfSigned makes a certificate that signs itself, as call managers have it when they are installed.
func selfSigned(now time.Time) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	t := &x509.Certificate{SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: "callmanager"}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(5, 0, 0),
		DNSNames: []string{"callmanager", "localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	der, err := x509.CreateCertificate(rand.Reader, t, t, &private.PublicKey, private)
	if err != nil {
		return nil, nil, err
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}), nil
}

// ListenWith is Listen with a certificate that is there.
func ListenWith(address string, o Options, cert, key []byte) (*Server, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fault.Wrap(err, fault.BadRequest, "callmanager.listen", "")
	}
	ln, err := sockets.Listen("tcp", address)
	if err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "callmanager.listen", Subject: address, Text: "cannot listen on " + address + ": is muster demo cucm already running?", Err: err}
	}
	s := &Server{Simulation: New(o), Address: ln.Addr().String(), Certificate: cert, Key: key}
	s.http = &http.Server{Handler: s.Simulation, TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
		ReadHeaderTimeout: time.Minute, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	go func() { _ = s.http.ServeTLS(ln, "", "") }() // until Close
	return s, nil
}

// Close ends it with all connections.
func (s *Server) Close() error { return s.http.Close() }
