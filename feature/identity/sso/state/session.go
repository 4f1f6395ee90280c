package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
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
	var s ssopb.Session
	if !fsm.Load(r, sessions, sessionKey(name, id), &s) || now.Unix() >= s.Expires || s.Enabled != Config(r).Enabled {
		return nil
	}
	return &s
}

// Sessions returns a user's stored sessions, including invalid ones.
func Sessions(r fsm.Reader, name string) (all []*ssopb.Session) {
	for _, s := range fsm.Rows[ssopb.Session](r, sessions, sessionKey(name, "")) {
		all = append(all, s)
	}
	return all
}

// SessionsOfSubject returns the keys of the sessions that were started with a NameID.
func SessionsOfSubject(r fsm.Reader, nameID string) (all []*ssopb.End_Key) {
	r.Scan(subjects, hash(nameID), nil, func(k, _ []byte) bool {
		name, id, _ := strings.Cut(string(k[sha256.Size:]), "\x00")
		all = append(all, &ssopb.End_Key{User: name, Id: id})
		return true
	})
	return all
}

// Consumed reports whether an assertion is in the replay cache.
func Consumed(r fsm.Reader, name, assertionID string) bool {
	_, ok := r.Get(replays, append(hash(name), hash(assertionID)...))
	return ok
}

// SweepsDue returns how many End entries without sessions it takes to delete the expired rows, up to 10.
func SweepsDue(r fsm.Reader, now time.Time) int {
	return (len(expired(r, now, 10*sweepAtEnd)) + sweepAtEnd - 1) / sweepAtEnd
}

// Cutoff returns when a user's right to log in was last revoked while single sign-on was configured; zero if never.
func Cutoff(r fsm.Reader, name string) time.Time {
	v, ok := r.Get(cutoffs, []byte(name))
	if !ok {
		v, ok = r.Get(cutoffs, deletedKey(name))
	}
	if !ok {
		return time.Time{}
	}
	return time.Unix(0, number(v))
}

// EndedBy reports whether a change may have ended sessions, and whose; "" stands for all users.
func EndedBy(c fsm.Change) (name string, ok bool) {
	if c.Table == sessions && c.After == nil {
		name, _, _ = strings.Cut(string(c.Key), "\x00")
		return name, true
	}
	return "", c.Table == configs
}

func hash(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:]
}

func encode(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

func number(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }

func deletedKey(name string) []byte { return append([]byte{0}, hash(name)...) }

func sessionKey(name, id string) []byte { return []byte(name + "\x00" + id) }

func expiryKey(at int64, row byte, key []byte) []byte {
	return append(append(encode(at), row), key...)
}

func login(tx *fsm.Tx, body *ssopb.Login) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "sso.login", body.User, text) }
	now, s, replay := tx.Time().Unix(), body.Session, append(hash(body.User), body.Assertion...)
	u, exists := user.Get(tx, body.User)
	_, consumed := tx.Get(replays, replay)
	recent := 0
	tx.Scan(replays, hash(body.User), nil, func(_, until []byte) bool {
		if number(until) > now {
			recent++
		}
		return true
	})
	enabled := Config(tx).Enabled
	switch {
	case s.GetId() == "" || len(body.Assertion) != sha256.Size:
		return refuse(fault.BadRequest, "malformed single sign-on session")
	case enabled == 0:
		return refuse(fault.NotAllowed, "single sign-on is disabled")
	case consumed:
		return refuse(fault.Unauthorized, "the assertion was already used (replay)")
	case body.ReplayUntil <= now: // its cache entry may have been deleted
		return refuse(fault.Gone, "the assertion has expired")
	case !exists || !u.Active() || u.Incarnation() != uint64(body.UserCreated):
		return refuse(fault.Forbidden, "the account was disabled or deleted during the login")
	case recent >= MaxAssertions:
		return refuse(fault.Overloaded, "too many logins of this user: try again in a few minutes")
	}
	sweep(tx, sweepAtLogin)
	tx.Put(replays, replay, encode(body.ReplayUntil))
	tx.Put(expiries, expiryKey(body.ReplayUntil, replayRow, replay), nil)

	others := Sessions(tx, body.User)
	for _, other := range others { // a group that the IdP no longer asserts is lost in all sessions
		before := len(other.Groups)
		if other.Groups = slices.DeleteFunc(other.Groups, func(g string) bool { return !slices.Contains(s.Groups, g) }); len(other.Groups) < before {
			tx.Save(sessions, sessionKey(body.User, other.Id), other)
		}
	}
	if len(others) >= MaxSessions {
		first := slices.MinFunc(others, func(a, b *ssopb.Session) int { return int(a.Expires - b.Expires) })
		deleteSession(tx, sessionKey(body.User, first.Id))
	}
	key := sessionKey(body.User, s.Id)
	s.Enabled = enabled
	tx.Save(sessions, key, s)
	tx.Put(subjects, append(hash(s.NameId), key...), nil)
	tx.Put(expiries, expiryKey(s.Expires, sessionRow, key), nil)
	return nil
}

func end(tx *fsm.Tx, body *ssopb.End) error {
	for _, k := range body.Sessions {
		deleteSession(tx, sessionKey(k.User, k.Id))
	}
	if len(body.Sessions) == 0 {
		sweep(tx, sweepAtEnd)
	}
	return nil
}

func deleteSession(tx *fsm.Tx, key []byte) {
	var s ssopb.Session
	if fsm.Load(tx, sessions, key, &s) {
		tx.Delete(sessions, key)
		tx.Delete(subjects, append(hash(s.NameId), key...))
		tx.Delete(expiries, expiryKey(s.Expires, sessionRow, key))
	}
}

// expired returns up to limit keys of expiries.
func expired(r fsm.Reader, now time.Time, limit int) (keys [][]byte) {
	r.Scan(expiries, nil, nil, func(k, _ []byte) bool {
		if number(k) > now.Unix() {
			return false
		}
		keys = append(keys, bytes.Clone(k))
		return len(keys) < limit
	})
	return keys
}

func sweep(tx *fsm.Tx, limit int) {
	for _, k := range expired(tx, tx.Time(), limit) {
		switch row, key := k[8], k[9:]; row {
		case sessionRow:
			deleteSession(tx, key)
		case replayRow:
			tx.Delete(replays, key)
		case cutoffRow:
			tx.Delete(cutoffs, key)
		}
		tx.Delete(expiries, k)
	}
}

func deleteSessions(tx *fsm.Tx, name string) {
	for _, s := range Sessions(tx, name) {
		deleteSession(tx, sessionKey(name, s.Id))
	}
}

// cutOff invalidates the tokens that the provider has issued for a JID so far.
func cutOff(tx *fsm.Tx, name string) {
	if tx.Version() >= Since && inUse(tx) {
		tx.Put(cutoffs, []byte(name), encode(tx.Time().UnixNano()))
	}
}

// redateCutoffs keeps a revocation from refusing the tokens that are issued from now on.
func redateCutoffs(tx *fsm.Tx, now time.Time) (bool, error) {
	tx.Scan(cutoffs, nil, nil, func(k, v []byte) bool {
		if number(v) > now.UnixNano() {
			tx.Put(cutoffs, k, encode(now.UnixNano()))
		}
		return true
	})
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
	unbind(tx, name)
	deleteSessions(tx, name)
	if _, ok := tx.Get(cutoffs, []byte(name)); ok {
		tx.Delete(cutoffs, []byte(name))
	}
	if tx.Version() >= Since && inUse(tx) {
		tx.Put(cutoffs, deletedKey(name), encode(tx.Time().UnixNano()))
		tx.Put(expiries, expiryKey(tx.Time().Add(deletedFor).Unix(), cutoffRow, deletedKey(name)), nil)
	}
	return nil
}

// revoked is fsm.Module.Revoked.
func revoked(h fsm.History, c fsm.Change) fsm.Revocation {
	name, id, _ := strings.Cut(string(c.Key), "\x00")
	if _, restored := h.Restored.Get(sessions, c.Key); c.Table != sessions || c.After != nil || !restored || h.JID(name) == "" {
		return fsm.Revocation{}
	}
	return fsm.Revokes(name, "a single sign-on session ended", EndEntry(&ssopb.End_Key{User: name, Id: id}))
}
