package webservices

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
)

// Session keys and one-time passwords are signed with a cluster secret, so every node can verify them and a user's login
// writes nothing. The signature covers the account's creation time, login epoch and password, which ends them on revocation.

var setKeyLifetime = config.Duration("jabber.session_lifetime", 8*time.Hour, 5*time.Minute, 7*24*time.Hour, config.Cluster,
	"Lifetime of the session key that a user gets from the EPAS SOAP service. XMPP sessions are not affected.")

const oneTimeLifetime = time.Minute

// unconfirmedLifetime is the lifetime of a session key if only a bind can tell that its user was disabled in LDAP.
const unconfirmedLifetime = time.Minute

// The purposes of a signed token.
const (
	purposeSession = 's'
	purposeOneTime = 'o'
)

const (
	idSize   = 12
	macSize  = 20
	headSize = 8 + idSize
	maxToken = 4096 // characters
)

func newID() []byte {
	id := make([]byte, idSize)
	rand.Read(id)
	return id
}

// mac binds data to a purpose and to the current credentials of an account, which may be the zero User.
func (s *service) mac(purpose byte, data []byte, account user.User) []byte {
	keys := account.TokenKeys()
	m := hmac.New(sha256.New, s.Key)
	m.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{purpose}, account.Incarnation()), account.Epochs.Login))
	for _, part := range [][]byte{keys[0], keys[1], data} {
		m.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		m.Write(part)
	}
	return m.Sum(nil)[:macSize]
}

// sign returns the token of a session. account is the session's user if the user logged in directly, and otherwise zero:
// sessions of applications are rows, which revocation deletes.
func (s *service) sign(purpose byte, session pwsapi.Session, account user.User) string {
	stamp := session.Index
	if session.Application == "" {
		stamp = uint64(session.Expires.Unix())
	}
	data := append(binary.BigEndian.AppendUint64(nil, stamp), session.ID...)
	data = append(data, session.Application+"\x00"...)
	if !session.User.IsZero() {
		data = session.User.Append(data)
	}
	return base64.RawURLEncoding.EncodeToString(append(data, s.mac(purpose, data, account)...))
}

// decodeToken splits a token without verifying it.
func decodeToken(token string) (session pwsapi.Session, data, mac []byte, ok bool) {
	if len(token) > maxToken {
		return session, nil, nil, false
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil || len(raw) <= headSize+macSize {
		return session, nil, nil, false
	}
	data, mac = raw[:len(raw)-macSize], raw[len(raw)-macSize:]
	application, name, _ := strings.Cut(string(data[headSize:]), "\x00")
	session = pwsapi.Session{Application: application, ID: data[8:headSize], Index: binary.BigEndian.Uint64(data)}
	if application == "" {
		session.Index, session.Expires = 0, time.Unix(int64(session.Index), 0)
	}
	if name != "" {
		session.User, err = jid.Parse(name)
	}
	return session, data, mac, err == nil
}

// verify checks a token's signature, and returns the account of a direct login.
func (s *service) verify(purpose byte, token string) (session pwsapi.Session, account user.User, ok bool) {
	session, data, mac, ok := decodeToken(token)
	if ok && session.Application == "" {
		account, _ = user.Get(s.State, session.User.String())
	}
	return session, account, ok && hmac.Equal(mac, s.mac(purpose, data, account)) && (session.Application != "" || account.Active())
}

// caller is an authenticated request.
type caller struct {
	pwsapi.Session
	account user.User // as it was when a direct login's key was verified
}

// A session that was opened on another node may be a moment away from this one.
const (
	replicationWait = 2 * time.Second
	replicationStep = 10 * time.Millisecond
)

// authenticate returns the open session of a key.
func (s *service) authenticate(key string) (caller, error) {
	if key == "" {
		return caller{}, pwsapi.NoSessionKey.Err("the session key is missing")
	}
	session, account, ok := s.verify(purposeSession, key)
	switch {
	case !ok:
	case session.Application == "":
		ok = s.Live.Bool(setJabber) && time.Now().Before(session.Expires) && !s.jabber.LoggedOut(session.ID, session.Expires)
	default:
		for deadline := time.Now().Add(replicationWait); s.State.Index() < session.Index && time.Now().Before(deadline); {
			time.Sleep(replicationStep)
		}
		if s.State.Index() < session.Index {
			return caller{}, fault.New(fault.Unavailable, "webservices", "", "the login session has not been replicated to this node yet: try again")
		}
		ok = s.Live.Bool(setPWS) && s.pws.IsOpen(session)
	}
	if !ok || s.Auth.ConfirmAccount(session.User.String()) != nil {
		return caller{}, pwsapi.BadSessionKey.Err("the session key is not valid: log in again")
	}
	return caller{session, account}, nil
}

// userKey returns a session key for a user who has just authenticated. Without force, logins of one client type share a key
// for up to half its lifetime, or until it is logged out.
func (s *service) userKey(u jid.JID, account user.User, clientType string, force bool) string {
	lifetime := s.Live.Duration(setKeyLifetime)
	if s.Auth.Unconfirmable(u.String()) {
		lifetime, force = unconfirmedLifetime, true
	}
	session := pwsapi.Session{User: u, ID: newID(), Expires: time.Now().Add(lifetime)}
	if !force {
		expires := time.Now().Truncate(lifetime / 2).Add(lifetime)
		id := s.mac('i', []byte(u.String()+"\x00"+clientType), account)[:idSize]
		for range maxSharedLogouts {
			if !s.jabber.LoggedOut(id, expires) {
				session.ID, session.Expires = id, expires
				break
			}
			id = s.mac('i', id, account)[:idSize]
		}
	}
	return s.sign(purposeSession, session, account)
}

// maxSharedLogouts bounds the search for a shared key that is not logged out.
const maxSharedLogouts = 32

func (s *service) oneTimePassword(c caller) string {
	return s.sign(purposeOneTime, pwsapi.Session{User: c.User, ID: newID(), Expires: time.Now().Add(oneTimeLifetime)}, c.account)
}

// OneTimeOffered implements sasl.OneTimePasswords.
func (s *service) OneTimeOffered() bool { return s.Live.Bool(setJabber) }

// CheckOneTime implements sasl.OneTimePasswords.
func (s *service) CheckOneTime(u jid.JID, password string) error {
	session, _, ok := s.verify(purposeOneTime, password)
	switch {
	case !ok || session.User != u:
		return fault.New(fault.Unauthorized, "jabber.redeem", u.String(), "the one-time password is wrong or was revoked")
	case time.Now().After(session.Expires):
		return fault.New(fault.Unauthorized, "jabber.redeem", u.String(), "the one-time password has expired")
	}
	return nil
}

// Redeem implements sasl.OneTimePasswords.
func (s *service) Redeem(ctx context.Context, u jid.JID, password string) error {
	if err := s.CheckOneTime(u, password); err != nil {
		return err
	}
	session, _, _, _ := decodeToken(password)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return s.jabber.Spend(ctx, u, session.ID, session.Expires)
}
