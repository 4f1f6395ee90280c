package media

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/logging"
	"github.com/pion/srtp/v3"
	"github.com/pion/transport/v5/deadline"

	"muster/internal/fault"
	"muster/internal/process/panics"
)

// maxQueuedRecords is the number of DTLS datagrams that may wait for the handshake: a few flights.
const maxQueuedRecords = 16

// startHandshake runs DTLS once the client's fingerprint and address are known.
func (c *Call) startHandshake() {
	l := &c.client
	if l.handshaking || !l.negotiated() || !l.rtp.to.IsValid() {
		return
	}
	l.handshaking = true
	active := l.local.setup == setupActive
	go func() {
		defer panics.Recover(c.bridge.logger, "softphone_media_panicked", c.fail)
		if err := c.handshake(active); err != nil {
			c.fail(failure(fmt.Errorf("%w: %w", ErrHandshake, err), fault.Unavailable, "the DTLS handshake with the client failed"))
		}
	}()
}

// handshake derives the client leg's SRTP keys (RFC 5764). The connection stays open to retransmit its last flight.
func (c *Call) handshake(active bool) error {
	conn, err := c.newDTLS(active)
	if err != nil {
		return err
	}
	context.AfterFunc(c.ctx, func() { conn.Close() })
	ctx, cancel := context.WithTimeout(c.ctx, clientTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	profile, selected := conn.SelectedSRTPProtectionProfile()
	state, complete := conn.ConnectionState()
	if !selected || !complete {
		return errors.New("no SRTP profile")
	}
	config := srtp.Config{Profile: srtp.ProtectionProfile(profile)}
	if err := config.ExtractSessionKeysFromDTLS(&state, active); err != nil {
		return err
	}
	encrypt, encryptErr := newCipher(config.Keys.LocalMasterKey, config.Keys.LocalMasterSalt, config.Profile)
	decrypt, decryptErr := newCipher(config.Keys.RemoteMasterKey, config.Keys.RemoteMasterSalt, config.Profile)
	if err := errors.Join(encryptErr, decryptErr); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.client.encrypt, c.client.decrypt, c.client.ready, c.client.listens = encrypt, decrypt, true, true
	return nil
}

func (c *Call) newDTLS(active bool) (*dtls.Conn, error) {
	records := &recordConn{c, deadline.New()}
	certificate := dtls.WithCertificates(c.client.certificate)
	profiles := dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AEAD_AES_256_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80)
	verify := dtls.WithVerifyPeerCertificate(c.client.remote.verify)
	silent := dtls.WithLoggerFactory(&logging.DefaultLoggerFactory{DefaultLogLevel: logging.LogLevelDisabled})
	version := dtls.WithMaxVersion(protocol.Version1_2) // which every WebRTC client has (RFC 8827)
	if active {                                         // the fingerprint replaces the certificate chain
		return dtls.Client(records, records.LocalAddr(), certificate, profiles, verify, silent, version, dtls.WithInsecureSkipVerify(true))
	}
	// ICE has verified the address, so no cookie is needed.
	return dtls.Server(records, records.LocalAddr(), certificate, profiles, verify, silent, version,
		dtls.WithClientAuth(dtls.RequireAnyClientCert), dtls.WithInsecureSkipVerifyHello(true))
}

// verify compares a certificate with the signaled fingerprint.
func (c *content) verify(certificates [][]byte, _ [][]*x509.Certificate) error {
	if len(certificates) > 0 {
		hash := hashes[c.hash].New()
		hash.Write(certificates[0])
		if bytes.Equal(hash.Sum(nil), c.fingerprint) {
			return nil
		}
	}
	return errors.New("the certificate does not match the signaled fingerprint")
}

// recordConn is the DTLS share of the client's socket. ICE, not DTLS, decides the peer's address.
type recordConn struct {
	call     *Call
	deadline *deadline.Deadline
}

func (r *recordConn) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case record := <-r.call.client.records:
		return copy(b, record), r.LocalAddr(), nil
	case <-r.deadline.Done():
		return 0, nil, os.ErrDeadlineExceeded
	case <-r.call.ctx.Done():
		return 0, nil, net.ErrClosed
	}
}

func (r *recordConn) WriteTo(b []byte, _ net.Addr) (int, error) {
	r.call.mu.Lock()
	defer r.call.mu.Unlock()
	r.call.client.rtp.write(b)
	return len(b), nil
}

func (r *recordConn) SetReadDeadline(t time.Time) error {
	r.deadline.Set(t)
	return nil
}

func (r *recordConn) SetDeadline(t time.Time) error    { return r.SetReadDeadline(t) }
func (r *recordConn) SetWriteDeadline(time.Time) error { return nil }
func (r *recordConn) LocalAddr() net.Addr              { return r.call.sockets[clientPort].conn.LocalAddr() }
func (r *recordConn) Close() error                     { return nil }
