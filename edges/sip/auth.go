package sip

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"
	"github.com/icholy/digest"

	"muster/auth"
	"muster/auth/names"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/security/fips"
)

// trunks is the setting sip.trunks as it was read last.
type trunks struct {
	read atomic.Pointer[trunkList]
	seen sync.Map // entry of sip.trunks or sip.trunk_names → time.Time of its last request
}

func (t *trunks) lastSeen(entry string) (time.Time, bool) {
	v, _ := t.seen.Load(entry)
	at, ok := v.(time.Time)
	return at, ok
}

type trunkList struct {
	text     string
	networks []netip.Prefix
	entries  []string // the networks as written
}

func (t *trunks) has(text string, ip netip.Addr) bool { return t.entryOf(text, ip) != "" }

// entryOf returns the entry of the setting that contains ip; "" if none does.
func (t *trunks) entryOf(text string, ip netip.Addr) string {
	list := t.read.Load()
	if list == nil || list.text != text {
		all, _ := stack.ParseTrunks(text) // it was checked when it was set
		list = &trunkList{text, all, strings.Fields(text)}
		t.read.Store(list)
	}
	for i, p := range list.networks {
		if p.Contains(ip) {
			return list.entries[i]
		}
	}
	return ""
}

// mayLogIn reports whether a user exists and is not disabled: a trunk speaks for nobody else either.
func (s *service) mayLogIn(u jid.JID) bool {
	account, ok := user.Get(s.State, u.String())
	return ok && account.Active()
}

// password returns a user's password for phones. Digest needs the password
// itself or a hash that is as good as it, and the log holds neither. So this one
// is derived from a secret of the cluster: nothing is stored, it opens nothing
// but SIP, and it changes with the account's own password and with each revocation.
func (s *service) password(u jid.JID) (string, error) {
	account, ok := user.Get(s.State, u.String())
	if !ok || !account.Active() {
		return "", fault.New(fault.NotFound, "phone.password", u.String(), "there is no user "+u.String()+" who may log in: the account does not exist or is not active")
	}
	if s.Auth.Unconfirmable(u.String()) {
		return "", fault.New(fault.Forbidden, "phone.password", u.String(),
			"LDAP users have no SIP password without a search account, because it would outlive their entry: set ldap.base and ldap.bind_dn")
	}
	mac := hmac.New(sha256.New, s.Key)
	mac.Write([]byte("phone password\x00" + u.String() + "\x00"))
	mac.Write(binary.BigEndian.AppendUint64(nil, account.Incarnation()))
	mac.Write(account.PasswordKey())
	mac.Write(user.EpochSalt(account.Epochs.SIP))
	return strings.ToLower(base32.StdEncoding.EncodeToString(mac.Sum(nil)[:15])), nil // 120 bits: no hash of it can be guessed
}

// nonceTime is how long a nonce holds.
const nonceTime = 5 * time.Minute

// nonces remembers which counts of which nonces were used, so that nobody can send a recorded login again.
type nonces struct {
	mu   sync.Mutex
	used [2]map[string]int // nonce → highest count: of this period and of the one before
	at   time.Time
}

const maxNonces = 100_000 // of a period; beyond it the older period is forgotten early

// use takes a count of a nonce; false if it was used.
func (n *nonces) use(nonce string, count int, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if now.Sub(n.at) > nonceTime || len(n.used[0]) >= maxNonces {
		n.used, n.at = [2]map[string]int{{}, n.used[0]}, now
	}
	if count <= n.used[0][nonce] || count <= n.used[1][nonce] {
		return false
	}
	n.used[0][nonce] = count
	return true
}

// A nonce consists of its time, a random salt that makes it unique (RFC 7616 section 3.3), and a MAC that every node can verify.
const nonceHead, nonceMAC = 8 + 8, 16 // bytes

func (s *service) nonce(at time.Time) string {
	head := make([]byte, nonceHead)
	_, _ = rand.Read(head) // never fails
	binary.BigEndian.PutUint64(head, uint64(at.Unix()))
	return s.signNonce(head)
}

func (s *service) signNonce(head []byte) string {
	mac := hmac.New(sha256.New, s.Key)
	mac.Write(append([]byte("nonce\x00"), head...))
	return hex.EncodeToString(head) + hex.EncodeToString(mac.Sum(nil)[:nonceMAC])
}

// fresh reports whether a nonce was made here, or by another node, a short while ago.
func (s *service) fresh(nonce string, now time.Time) bool {
	b, err := hex.DecodeString(nonce)
	if err != nil || len(b) != nonceHead+nonceMAC {
		return false
	}
	at := time.Unix(int64(binary.BigEndian.Uint64(b)), 0)
	return hmac.Equal([]byte(s.signNonce(b[:nonceHead])), []byte(nonce)) && now.Sub(at) < nonceTime && at.Sub(now) < time.Minute
}

// login finds out who sent a request (RFC 3261 section 22). nil: q.sender has logged in.
func (s *service) login(q *stack.Request) *sip.Response {
	if err := fips.Refuse("SIP digest authentication", "MD5", "connect through a trunk (sip.trunks or sip.trunk_names)"); err != nil {
		return wire.Refuse(q.Request, err)
	}
	h := q.GetHeader("Authorization")
	if h == nil {
		return s.challenge(q.Request, false)
	}
	c, err := digest.ParseCredentials(h.Value())
	if err != nil || c.QOP != "auth" || c.Algorithm != "" && !strings.EqualFold(c.Algorithm, "MD5") {
		return s.challenge(q.Request, false)
	}
	u := s.digestUser(c, h.Value())
	if u.IsZero() {
		return s.challenge(q.Request, false)
	}
	now := time.Now()
	nonce, tag, _ := strings.Cut(c.Nonce, ".")
	wrong := s.checkDigest(q, u.Bare(), c)
	if wrong == nil && (!s.fresh(nonce, now) || !s.nonces.use(c.Nonce+c.Cnonce, c.Nc, now)) {
		return s.challenge(q.Request, true)
	}
	if wrong != nil && q.Transport() == "UDP" && !hmac.Equal([]byte(tag), []byte(s.sourceTag(nonce, q.Request))) {
		return s.challenge(q.Request, false) // the source address may be forged: do not count the failure against it
	}
	if wrong != nil {
		_, _, ambiguous := s.Auth.Names().Resolve(context.Background(), names.Query{Name: c.Username, Domain: c.Realm, Only: true, NoWait: true})
		wrong = cmp.Or(ambiguous, wrong)
	}
	err = s.Auth.Admit(auth.Attempt{Credential: auth.SIPPassword, Account: u.Bare().String(), From: q.Peer.Addr(), Client: "SIP", Mechanism: "Digest", Err: wrong})
	switch {
	case fault.Is(err, fault.Overloaded):
		return wire.Refuse(q.Request, err)
	case err != nil:
		return s.challenge(q.Request, false)
	}
	if err := s.Auth.ConfirmAccount(u.Bare().String()); err != nil {
		return wire.Refuse(q.Request, err)
	}
	q.Sender = u.Bare()
	return nil
}

// checkDigest verifies the response in c against u's SIP password and sets q.grant.
func (s *service) checkDigest(q *stack.Request, u jid.JID, c *digest.Credentials) error {
	password, err := s.password(u)
	if err != nil {
		return err
	}
	want, err := digest.Digest(&digest.Challenge{Realm: c.Realm, Nonce: c.Nonce, QOP: []string{"auth"}},
		digest.Options{Method: q.Method.String(), URI: c.URI, Username: c.Username, Password: password, Cnonce: c.Cnonce, Count: c.Nc})
	if err != nil || subtle.ConstantTimeCompare([]byte(want.Response), []byte(strings.ToLower(c.Response))) != 1 {
		return fault.New(fault.Unauthorized, "sip.login", u.String(), "wrong SIP password")
	}
	q.Grant = passwordGrant(password)
	return nil
}

// sourceTag is the suffix of a nonce. A client that returns it has received the challenge at its source IP address.
func (s *service) sourceTag(nonce string, r *sip.Request) string {
	source, _ := netip.ParseAddrPort(r.Source()) // decide has validated it
	mac := hmac.New(sha256.New, s.Key)
	mac.Write([]byte("source\x00" + nonce + "\x00" + source.Addr().Unmap().String()))
	return hex.EncodeToString(mac.Sum(nil)[:6])
}

// challenge asks for a login. stale: the password was right, and the nonce too old.
func (s *service) challenge(r *sip.Request, stale bool) *sip.Response {
	realm := s.domain()
	if from := r.From(); from != nil && s.Router.IsLocalDomain(strings.ToLower(from.Address.Host)) {
		realm = strings.ToLower(from.Address.Host)
	}
	nonce := s.nonce(time.Now())
	text := `Digest realm="` + realm + `", nonce="` + nonce + "." + s.sourceTag(nonce, r) + `", qop="auth", algorithm=MD5`
	if stale {
		text += ", stale=true"
	}
	return wire.With(wire.Respond(r, sip.StatusUnauthorized, "Unauthorized"), "WWW-Authenticate", text)
}
