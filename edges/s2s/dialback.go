package s2s

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// key is the dialback key for a stream (XEP-0185). The secret is the cluster's: any node can confirm another one's key.
func (s *Server) key(receiving, originating, streamID string) string {
	secret := sha256.Sum256(s.n.Key)
	m := hmac.New(sha256.New, []byte(hex.EncodeToString(secret[:])))
	m.Write([]byte(receiving + " " + originating + " " + streamID))
	return hex.EncodeToString(m.Sum(nil))
}

// dialback renders an element of the protocol.
func dialback(name, from, to, id, typ, text string) []byte {
	b := append([]byte("<db:"), name...)
	for _, a := range [][2]string{{"from", from}, {"to", to}, {"id", id}, {"type", typ}} {
		if a[1] != "" {
			b = append(xmltok.AppendAttr(append(append(append(b, ' '), a[0]...), `="`...), a[1]), '"')
		}
	}
	if text == "" {
		return append(b, "/>"...)
	}
	return append(append(append(xmltok.AppendAttr(append(b, '>'), text), "</db:"...), name...), '>')
}

// issued reports whether a key is one of this cluster's.
func (s *Server) issued(receiving, originating, streamID, key string) bool {
	return hmac.Equal([]byte(key), []byte(s.key(receiving, originating, streamID)))
}

// maxStreamID bounds, in bytes, the stream ID that an unauthenticated server can have sent to the peer clusters.
const maxStreamID = 1024

// confirm answers whether this cluster, or a peer cluster that shares the domain, issued a key.
func (s *Server) confirm(ctx context.Context, item *xmltok.Item) []byte {
	from, to, id := strings.ToLower(item.Attr("from")), strings.ToLower(item.Attr("to")), item.Attr("id")
	typ := "invalid"
	receiving, originating, key := normalDomain(from), normalDomain(to), textOf(item)
	plausible := len(key) == 2*sha256.Size && len(id) <= maxStreamID
	if s.issued(receiving, originating, id, key) || plausible && s.fed.PeerIssued(ctx, receiving, originating, id, key) {
		typ = "valid"
	}
	return dialback("verify", to, from, id, typ, "")
}

func textOf(item *xmltok.Item) string {
	e, err := stanza.ElementOf(item)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(e.Text())
}

// verifyTime is for the server of a domain to confirm a key.
const verifyTime = 25 * time.Second

// verify asks the server that DNS names for a domain whether a key is its own, and returns that server's certificates.
func (s *Server) verify(ctx context.Context, local, remote, streamID, key string) ([]*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, verifyTime)
	defer cancel()
	st, err := s.connect(ctx, pair{normalDomain(local), normalDomain(remote)}, nil, nil)
	if err != nil {
		return nil, err
	}
	defer st.conn.Close()
	stop := context.AfterFunc(ctx, func() { st.conn.Close() })
	defer stop()
	if err := st.write(dialback("verify", local, remote, streamID, "", key)); err != nil {
		return nil, err
	}
	for {
		item, err := st.element()
		if err != nil {
			return nil, err
		}
		if item.Space != nsDialback || item.Local != "verify" || item.Attr("id") != streamID {
			continue
		}
		st.end("", "")
		if item.Attr("type") != "valid" {
			return nil, fault.New(fault.Unauthorized, "server.dialback", remote, "the authoritative server of "+remote+" did not confirm the dialback key; check that domain's DNS SRV records")
		}
		return st.peerChain(), nil
	}
}
