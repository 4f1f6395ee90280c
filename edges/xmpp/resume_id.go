package xmpp

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"slices"

	"muster/fsm/user"
	"muster/internal/jid"
)

// issueResumeID returns an ID that only the JID's present account can use.
func (s *Server) issueResumeID(session uint64, who jid.JID) string {
	return newResumeID(s.accountKey(who), session, who)
}

// readResumeID returns the session and the record key of an ID that was issued to the JID's present account.
func (s *Server) readResumeID(id string, who jid.JID) (session uint64, random []byte, ok bool) {
	return parseResumeID(s.accountKey(who), id, who)
}

func (s *Server) accountKey(who jid.JID) []byte {
	u, _ := user.Get(s.o.State, who.String())
	return slices.Concat(s.o.Key, []byte(u.ID()))
}

// A resumption id is the session's number, random bytes, and a code over both
// and the user, so that any node can tell an id of its cluster, and which session it names.

func newResumeID(key []byte, session uint64, user jid.JID) string {
	b := make([]byte, 8+resumeIDRandom, 8+resumeIDRandom+resumeIDMAC)
	binary.BigEndian.PutUint64(b, session)
	rand.Read(b[8:])
	return base64.RawURLEncoding.EncodeToString(append(b, resumeMAC(key, b, user)...))
}

// parseResumeID returns the session with that id and the random bytes, which
// are the key to its record; false if the id is not one of this user in this cluster.
func parseResumeID(key []byte, id string, user jid.JID) (session uint64, random []byte, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(id)
	if err != nil || len(b) != 8+resumeIDRandom+resumeIDMAC {
		return 0, nil, false
	}
	body, mac := b[:8+resumeIDRandom], b[8+resumeIDRandom:]
	if !hmac.Equal(mac, resumeMAC(key, body, user)) {
		return 0, nil, false
	}
	return binary.BigEndian.Uint64(body), body[8:], true
}

func resumeMAC(key, body []byte, user jid.JID) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte("muster resumption\x00"))
	m.Write(body)
	m.Write([]byte(user.String()))
	return m.Sum(nil)[:resumeIDMAC]
}
