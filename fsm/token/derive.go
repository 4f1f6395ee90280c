package token

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"hash"
)

// Agent identifies a client installation by the UUID v4 of its user agent (XEP-0388 section 2.3). The zero value means
// no agent.
type Agent [16]byte

// ParseAgent parses a hyphenated UUID v4, ignoring case. ok is false for any other input.
func ParseAgent(s string) (a Agent, ok bool) {
	if len(s) != 36 || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		return Agent{}, false
	}
	digits := s[:8] + s[9:13] + s[14:18] + s[19:23] + s[24:]
	if _, err := hex.Decode(a[:], []byte(digits)); err != nil || a[6]>>4 != 4 || a[8]>>6 != 2 { // also checks the UUID's version and variant bits (RFC 9562 section 5.4)
		return Agent{}, false
	}
	return a, true
}

// Owner identifies the user and client to which a FAST login token is issued. The token is derived from all of these
// fields, so changing any of them invalidates all earlier tokens.
type Owner struct {
	User        string    // bare JID
	Incarnation uint64    // of the account
	Password    [2][]byte // keys derived from the user's password, so that a password change can invalidate the tokens; see user.User.TokenKeys
	Generation  uint64    // changes when all of the user's tokens are revoked; see Validity
	Agent       Agent
	Mechanism   string // the only SASL mechanism that the token is valid for
}

// Deriver computes the FAST login tokens for one client of one user (see Owner). It is not safe for concurrent use.
type Deriver struct {
	mac    hash.Hash
	prefix []byte
	sum    [sha256.Size]byte
	text   [43]byte // reusable buffer for the result of Token: the HMAC in base64
}

// NewDeriver returns a Deriver. key must be a cluster secret that is used for no other purpose.
func NewDeriver(key []byte, o Owner) *Deriver {
	var b []byte
	for _, part := range [][]byte{[]byte(o.User), o.Password[0], o.Password[1], o.Agent[:], []byte(o.Mechanism)} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(part)))
		b = append(b, part...)
	}
	b = binary.BigEndian.AppendUint64(b, o.Incarnation)
	b = binary.BigEndian.AppendUint64(b, o.Generation)
	return &Deriver{mac: hmac.New(sha256.New, key), prefix: b}
}

// Token returns the client's 43-character FAST login token. The argument is the day of issue, as a day number (see
// DayOf). The next call overwrites the returned slice.
func (d *Deriver) Token(on uint32) []byte {
	d.mac.Reset()
	d.mac.Write(d.prefix)
	var last [4]byte
	binary.BigEndian.PutUint32(last[:], on)
	d.mac.Write(last[:])
	d.mac.Sum(d.sum[:0])
	base64.RawURLEncoding.Encode(d.text[:], d.sum[:])
	return d.text[:]
}
