package console

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	nethttp "net/http"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
)

// A session is a cookie that every node can check, since all have its key. Its signature covers the account's
// password and role epoch, so that it ends on all nodes when either changes; one that is ended by hand stands in the log.

// Limits of sessions.
const (
	sessionLife = 12 * time.Hour
	renewAfter  = time.Minute // that a cookie is not written anew with each request
	cookie      = "__Host-muster"
	doneCookie  = "__Host-muster-done" // what the last change did, for the next page
)

var idleTimeout = config.Duration("console.idle_timeout", 30*time.Minute, time.Minute, sessionLife, config.Cluster,
	"Idle timeout of a web console session, after which the user must log in again.")

// session is who is logged in.
type session struct {
	User  string `json:"u"`
	ID    []byte `json:"i"`
	Begun int64  `json:"b"` // seconds since the Unix epoch
	Seen  int64  `json:"s"` // likewise: the last request of a person

	SSO      string `json:"o,omitempty"` // the single sign-on session that it depends on
	Recovery bool   `json:"r,omitempty"` // it began at the recovery URL, and ends when that is switched off

	Factor  uint64 `json:"f,omitempty"` // the user's TOTP generation at login; a password session ends when it changes
	Pending bool   `json:"p,omitempty"` // the TOTP code is still missing
}

func (s session) until() time.Time { return time.Unix(s.Begun, 0).Add(sessionLife) }

func newSession(name string, now time.Time) session {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // never fails
	return session{User: name, ID: id, Begun: now.Unix(), Seen: now.Unix()}
}

// startSession gives the browser a session for a user who has authenticated by any method.
// The error is a fault with code Forbidden if the user has no administrative role.
func (q *request) startSession(s session) error {
	if q.c.role(s) == "" {
		return fault.New(fault.Forbidden, "console.login", s.User, q.texts.say("login.norole"))
	}
	q.keep(s)
	return nil
}

// role returns what a session may do now; "" if nothing.
func (c *Console) role(s session) operation.Role {
	switch factor, enrolled := c.totpStatus(s.User); {
	case s.Pending || c.o.People.ConfirmAccount(s.User) != nil:
		return ""
	case s.SSO != "":
		return c.o.SAML.SessionRole(s.User, s.SSO)
	case s.Factor != factor || !enrolled && c.totpRequired(s.User):
		return ""
	case s.Recovery && c.ssoEnabled() && !c.o.SAML.Recovery():
		return ""
	}
	return c.o.People.Role(s.User)
}

// sign returns the session as a cookie's value; "" if there is no such account.
func (c *Console) sign(s session) string {
	body, _ := json.Marshal(s) // texts and numbers always can be
	mac, ok := c.mac(s.User, body)
	if !ok {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(body) + "." + base64.RawURLEncoding.EncodeToString(mac)
}

// mac signs a session for the account as it is now.
func (c *Console) mac(name string, body []byte) ([]byte, bool) {
	u, ok := user.Get(c.o.State, name)
	if !ok {
		return nil, false
	}
	m := hmac.New(sha256.New, c.o.Key)
	for _, part := range [][]byte{u.PasswordKey(), binary.BigEndian.AppendUint64(nil, u.Incarnation()), body} {
		m.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		m.Write(part)
	}
	m.Write(user.EpochSalt(u.Epochs.Role))
	return m.Sum(nil), true
}

// read returns the session of a cookie's value that is good now.
func (c *Console) read(value string) (s session, ok bool) {
	text, sum, _ := strings.Cut(value, ".")
	body, err := base64.RawURLEncoding.DecodeString(text)
	got, err2 := base64.RawURLEncoding.DecodeString(sum)
	if err != nil || err2 != nil || json.Unmarshal(body, &s) != nil {
		return s, false
	}
	want, known := c.mac(s.User, body)
	now := c.now()
	return s, known && hmac.Equal(got, want) && now.Before(s.until()) && now.Sub(time.Unix(s.Seen, 0)) < idleTimeout.Get(c.o.State, 0) &&
		!c.o.People.Ended(s.ID, s.until())
}

// enter finds out who asks.
func (q *request) enter() bool {
	had, err := q.Cookie(cookie)
	if err != nil {
		return false
	}
	s, ok := q.c.read(had.Value)
	if !ok {
		return false
	}
	if q.role = q.c.role(s); q.role == "" {
		return false
	}
	if now := q.c.now(); !q.live() && now.Sub(time.Unix(s.Seen, 0)) > renewAfter {
		s.Seen = now.Unix()
		q.keep(s)
	}
	q.who = s
	return true
}

// keep gives the browser its session.
func (q *request) keep(s session) { q.cookie(cookie, q.c.sign(s), 0) }

func (q *request) cookie(name, value string, age int) {
	nethttp.SetCookie(q.w, &nethttp.Cookie{Name: name, Value: value, Path: "/", MaxAge: age, Secure: true, HttpOnly: true, SameSite: nethttp.SameSiteLaxMode})
}

// remember keeps a text for the next page.
func (q *request) remember(text string) {
	q.cookie(doneCookie, base64.RawURLEncoding.EncodeToString([]byte(text)), 30)
}

// recall returns and forgets it.
func (q *request) recall() string {
	had, err := q.Cookie(doneCookie)
	if err != nil || q.live() {
		return ""
	}
	q.cookie(doneCookie, "", -1)
	text, _ := base64.RawURLEncoding.DecodeString(had.Value) // another's cookie says nothing
	return string(text)
}
