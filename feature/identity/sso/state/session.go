package state

import (
	"crypto/sha256"
	"slices"
	"time"

	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of sessions and the replay cache.
const (
	MaxSessions   = 16 // of one user; the one that expires first makes room
	MaxAssertions = 64 // unexpired replay cache entries of one user; further logins are refused

	sweepAtLogin = 8    // expired rows that a login deletes: more than it adds
	sweepAtEnd   = 1000 // and that an End without sessions deletes
)

// deletedFor is how long the cutoff of a deleted user is kept. Tokens are dated in whole seconds, so the creation time
// of a new account with that JID cannot exclude those of the last second.
const deletedFor = 24 * time.Hour

// Row types in expiries.
const (
	sessionRow = 's'
	replayRow  = 'r'
	cutoffRow  = 'c'
)

// LoginEntry consumes an assertion and starts a session. The assertion must have been verified.
func LoginEntry(u user.User, assertionID string, replayUntil time.Time, s *ssopb.Session) *log.Entry {
	return log.New(log.SSOLogin, &ssopb.Login{User: u.Name, UserCreated: int64(u.Incarnation()), Assertion: hash(assertionID), ReplayUntil: replayUntil.Unix(), Session: s})
}

// EndEntry ends sessions. Without any, it deletes expired rows.
func EndEntry(keys ...*ssopb.End_Key) *log.Entry {
	return log.New(log.SSOEnd, &ssopb.End{Sessions: keys})
}

// Session returns a session that is valid at now; nil if there is none.
func Session(r fsm.Reader, name, id string, now time.Time) *ssopb.Session {
	s, ok := sessions.Get(r, sessionKey{name, id})
	if !ok || now.Unix() >= s.Expires || s.Enabled != Config(r).Enabled {
		return nil
	}
	return s
}

// Sessions returns a user's stored sessions, including invalid ones.
func Sessions(r fsm.Reader, name string) []*ssopb.Session {
	return slices.Collect(sessions.Values(r, name))
}

// SessionsOfSubject returns the keys of the sessions that were started with a NameID.
func SessionsOfSubject(r fsm.Reader, nameID string) (all []*ssopb.End_Key) {
	for key := range subjects.Range(r).Under(digest(hash(nameID))).Keys() {
		all = append(all, &ssopb.End_Key{User: key.Session.User, Id: key.Session.ID})
	}
	return all
}

// Consumed reports whether an assertion is in the replay cache.
func Consumed(r fsm.Reader, name, assertionID string) bool {
	return replays.Has(r, replayKey{digest(hash(name)), hash(assertionID)})
}

// SweepsDue returns how many End entries without sessions it takes to delete the expired rows, up to 10.
func SweepsDue(r fsm.Reader, now time.Time) int {
	return (len(expired(r, now, 10*sweepAtEnd)) + sweepAtEnd - 1) / sweepAtEnd
}

// Cutoff returns when a user's right to log in was last revoked while single sign-on was configured; zero if never.
func Cutoff(r fsm.Reader, name string) time.Time {
	at, ok := cutoffs.Get(r, name)
	if !ok {
		at, ok = cutoffs.Get(r, deletedKey(name))
	}
	if !ok {
		return time.Time{}
	}
	return time.Unix(0, at)
}

// EndedBy reports whether a change may have ended sessions, and whose; "" stands for all users.
func EndedBy(c fsm.Change) (name string, ok bool) {
	if c.Table == sessions && c.After == nil {
		return sessions.KeyOf(c).User, true
	}
	return "", c.Table == configs
}

func hash(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:]
}

func deletedKey(name string) string { return "\x00" + string(hash(name)) }

func login(tx *fsm.Tx, body *ssopb.Login) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "sso.login", body.User, text) }
	now, s, replay := tx.Time().Unix(), body.Session, replayKey{digest(hash(body.User)), body.Assertion}
	u, exists := user.Get(tx, body.User)
	recent := 0
	for until := range replays.Range(tx).Under(replay.User).Values() {
		if until > now {
			recent++
		}
	}
	enabled := Config(tx).Enabled
	switch {
	case s.GetId() == "" || len(body.Assertion) != sha256.Size:
		return refuse(fault.BadRequest, "malformed single sign-on session")
	case enabled == 0:
		return refuse(fault.NotAllowed, "single sign-on is disabled")
	case replays.Has(tx, replay):
		return refuse(fault.Unauthorized, "the assertion was already used (replay)")
	case body.ReplayUntil <= now: // its cache entry may have been deleted
		return refuse(fault.Gone, "the assertion has expired")
	case !exists || !u.Active() || u.Incarnation() != uint64(body.UserCreated):
		return refuse(fault.Forbidden, "the account was disabled or deleted during the login")
	case recent >= MaxAssertions:
		return refuse(fault.Overloaded, "too many logins of this user: try again in a few minutes")
	}
	sweep(tx, sweepAtLogin)
	replays.Put(tx, replay, body.ReplayUntil)
	expiries.Add(tx, expiryKey{body.ReplayUntil, replayRow, replays.EncodeKey(replay)})

	others := Sessions(tx, body.User)
	for _, other := range others { // a group that the IdP no longer asserts is lost in all sessions
		before := len(other.Groups)
		other.Groups = slices.DeleteFunc(other.Groups, func(g string) bool { return !slices.Contains(s.Groups, g) })
		if len(other.Groups) < before {
			sessions.Put(tx, sessionKey{body.User, other.Id}, other)
		}
	}
	if len(others) >= MaxSessions {
		first := slices.MinFunc(others, func(a, b *ssopb.Session) int { return int(a.Expires - b.Expires) })
		deleteSession(tx, sessionKey{body.User, first.Id})
	}
	key := sessionKey{body.User, s.Id}
	s.Enabled = enabled
	sessions.Put(tx, key, s)
	subjects.Add(tx, subjectKey{digest(hash(s.NameId)), key})
	expiries.Add(tx, expiryKey{s.Expires, sessionRow, sessions.EncodeKey(key)})
	return nil
}

func end(tx *fsm.Tx, body *ssopb.End) error {
	for _, k := range body.Sessions {
		deleteSession(tx, sessionKey{k.User, k.Id})
	}
	if len(body.Sessions) == 0 {
		sweep(tx, sweepAtEnd)
	}
	return nil
}

func deleteSession(tx *fsm.Tx, key sessionKey) {
	if s, ok := sessions.Get(tx, key); ok {
		sessions.Delete(tx, key)
		subjects.Delete(tx, subjectKey{digest(hash(s.NameId)), key})
		expiries.Delete(tx, expiryKey{s.Expires, sessionRow, sessions.EncodeKey(key)})
	}
}

// expired returns up to limit keys of expiries.
func expired(r fsm.Reader, now time.Time, limit int) (keys []expiryKey) {
	for key := range expiries.Range(r).Limit(limit).Keys() {
		if key.At > now.Unix() {
			break
		}
		keys = append(keys, key)
	}
	return keys
}

func sweep(tx *fsm.Tx, limit int) {
	for _, k := range expired(tx, tx.Time(), limit) {
		switch k.Row {
		case sessionRow:
			deleteSession(tx, sessions.DecodeKey(k.Key))
		case replayRow:
			replays.Delete(tx, replays.DecodeKey(k.Key))
		case cutoffRow:
			cutoffs.Delete(tx, string(k.Key))
		}
		expiries.Delete(tx, k)
	}
}

func deleteSessions(tx *fsm.Tx, name string) {
	for _, s := range Sessions(tx, name) {
		deleteSession(tx, sessionKey{name, s.Id})
	}
}

// cutOff invalidates the tokens that the provider has issued for a JID so far.
func cutOff(tx *fsm.Tx, name string) {
	if tx.Version() >= Since && inUse(tx) {
		cutoffs.Put(tx, name, tx.Time().UnixNano())
	}
}

// redateCutoffs keeps a revocation from refusing the tokens that are issued from now on.
func redateCutoffs(tx *fsm.Tx, now time.Time) (bool, error) {
	for key, at := range cutoffs.All(tx) {
		if at > now.UnixNano() {
			cutoffs.Put(tx, key, now.UnixNano())
		}
	}
	return false, nil
}

func userRevoked(tx *fsm.Tx, name string, lost fsm.Rights, _ string) {
	if lost&user.RightLogin != 0 {
		deleteSessions(tx, name)
		cutOff(tx, name)
	}
}

// userRenamed keeps tokens of an earlier holder of the new JID away from the account.
func userRenamed(tx *fsm.Tx, from, to string) error {
	tx.MovePrefix(bindings, from, to)
	cutOff(tx, to)
	return nil
}

func userDeleted(tx *fsm.Tx, name string) error {
	bindings.DeleteAll(tx, name)
	deleteSessions(tx, name)
	if cutoffs.Has(tx, name) {
		cutoffs.Delete(tx, name)
	}
	if tx.Version() >= Since && inUse(tx) {
		cutoffs.Put(tx, deletedKey(name), tx.Time().UnixNano())
		expiries.Add(tx, expiryKey{tx.Time().Add(deletedFor).Unix(), cutoffRow, []byte(deletedKey(name))})
	}
	return nil
}

// revoked is fsm.Module.Revoked.
func revoked(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	if c.Table != sessions || c.After != nil {
		return none
	}

	key := sessions.KeyOf(c)
	if !sessions.Has(h.Restored, key) || h.JID(key.User) == "" {
		return none
	}
	return fsm.Revokes(key.User, "a single sign-on session ended", EndEntry(&ssopb.End_Key{User: key.User, Id: key.ID}))
}
