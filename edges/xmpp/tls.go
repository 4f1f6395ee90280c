package xmpp

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"sync"

	"muster/auth/sasl"
)

// The types of channel binding that are offered.
const (
	bindExporter = "tls-exporter"         // RFC 9266; TLS 1.3 only
	bindEndPoint = "tls-server-end-point" // RFC 5929 section 4; XEP-0440 makes it mandatory
)

const exporterLabel = "EXPORTER-Channel-Binding" // RFC 9266 section 4.2
const exporterSize = 32                          // bytes

// tlsConfig returns the configuration of the listeners; protocols are for ALPN.
func (s *Server) tlsConfig(protocols ...string) *tls.Config {
	base := &tls.Config{
		NextProtos:                  protocols,
		DynamicRecordSizingDisabled: true, // a batch of stanzas is one record
	}
	var byCertificate sync.Map // by SHA-256 of the chain; it grows only when a certificate is replaced
	base.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		w, ok := h.Conn.(*wire)
		if ok && w.domain != "" && w.domain != h.ServerName { // what the stream said counts, and clients compare it with that
			named := *h
			named.ServerName, h = w.domain, &named
		}
		c, err := s.o.Certs.GetCertificate(h)
		if err != nil {
			return nil, err
		}
		if ok {
			w.leaf = leafOf(c)
		}
		id := sha256.Sum256(bytes.Join(c.Certificate, nil))
		conf, known := byCertificate.Load(id)
		if !known {
			conf, _ = byCertificate.LoadOrStore(id, certificateConfig(base, c))
		}
		return conf.(*tls.Config), nil
	}
	return s.o.Live.TLS().Server("c2s", base)
}

func leafOf(c *tls.Certificate) *x509.Certificate {
	if c.Leaf != nil {
		return c.Leaf
	}
	leaf, err := x509.ParseCertificate(c.Certificate[0])
	if err != nil {
		return nil
	}
	return leaf
}

// peer returns what SASL needs to know of the connection.
func (st *stream) peer() sasl.Peer {
	p := sasl.Peer{Domain: st.domain, Address: st.lockAddress(), Binding: st.binding, Wait: st.yield, From: st.neg.from, MayResume: true}
	if t, ok := st.conn.(*tls.Conn); ok && t.ConnectionState().Version >= tls.VersionTLS13 {
		p.Kinds = append(p.Kinds, bindExporter)
	}
	if _, ok := st.binding(bindEndPoint); ok {
		p.Kinds = append(p.Kinds, bindEndPoint)
	}
	return p
}

// remote returns the client's IP address and port.
func (st *stream) remote() string {
	if st.web != nil {
		return st.web.remote
	}
	return st.wire.RemoteAddr().String()
}

// lockAddress is what lock-out counts, and what lists of logins show; "" for what is no TCP connection.
func (st *stream) lockAddress() string {
	if !st.addr.IsValid() {
		return ""
	}
	return st.addr.String()
}

// binding returns channel-binding data of that type.
func (st *stream) binding(kind string) ([]byte, bool) {
	t, ok := st.conn.(*tls.Conn)
	switch {
	case !ok:
		return nil, false
	case kind == bindExporter:
		state := t.ConnectionState()
		if state.Version < tls.VersionTLS13 {
			return nil, false
		}
		data, err := state.ExportKeyingMaterial(exporterLabel, nil, exporterSize)
		return data, err == nil
	case kind == bindEndPoint && st.wire.leaf != nil:
		return endPoint(st.wire.leaf)
	}
	return nil, false
}

// endPoint hashes the certificate by its signature's hash function, or by SHA-256 if that is weak. False: the signature
// has none, as Ed25519, and then this type of channel binding is undefined (RFC 5929 section 4.1).
func endPoint(c *x509.Certificate) (data []byte, ok bool) {
	switch c.SignatureAlgorithm {
	case x509.SHA384WithRSA, x509.SHA384WithRSAPSS, x509.ECDSAWithSHA384:
		sum := sha512.Sum384(c.Raw)
		return sum[:], true
	case x509.SHA512WithRSA, x509.SHA512WithRSAPSS, x509.ECDSAWithSHA512:
		sum := sha512.Sum512(c.Raw)
		return sum[:], true
	case x509.PureEd25519, x509.UnknownSignatureAlgorithm:
		return nil, false
	}
	sum := sha256.Sum256(c.Raw)
	return sum[:], true
}
