package state

import (
	"bytes"

	"muster/feature/presence/pws/state/pwspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// SessionIDSize is the size of a session's random ID, in bytes.
const SessionIDSize = 12

// LoginEntry opens a session. proof is the application's password hash, or for a user session the ID of the
// application's session. Faults: Unauthorized if proof is outdated, NotFound for an unknown or disabled user,
// Conflict if there is a session and force is false.
func LoginEntry(s *Session, proof []byte, force bool) *log.Entry {
	return log.New(log.PWSLogin, &pwspb.Login{Session: s, Proof: proof, Force: force})
}

// LogoutEntry ends a session and everything that depends on it. Fault: Unauthorized if it has already ended.
func LogoutEntry(s *Session) *log.Entry { return log.New(log.PWSLogout, s) }

// GetSession returns the session of an application for a user, or its own for user ""; nil if there is none.
func GetSession(r fsm.Reader, application, user string) *Session {
	return orNil(Sessions.Get(r, sessionKey{user, application}))
}

// checkSession fails if a session ended after the request was authenticated.
func checkSession(r fsm.Reader, s *Session) error {
	if have := GetSession(r, s.GetApplication(), s.GetUser()); have == nil || !bytes.Equal(have.Id, s.Id) {
		return fault.New(fault.Unauthorized, "pws.session", s.GetApplication(), "the session has ended")
	}
	return nil
}

func login(tx *fsm.Tx, body *pwspb.Login) error {
	s := body.Session
	refuse := func(code fault.Code, text string) error {
		return fault.New(code, "pws.login", s.GetApplication(), text)
	}
	if len(s.GetId()) != SessionIDSize {
		return refuse(fault.BadRequest, "invalid session ID")
	}
	if s.User == "" {
		if app := GetApplication(tx, s.Application); app == nil || !bytes.Equal(app.PasswordHash, body.Proof) {
			return refuse(fault.Unauthorized, "the application user's password was changed")
		}
	} else if err := checkSession(tx, &Session{Application: s.Application, Id: body.Proof}); err != nil {
		return err
	} else if u, ok := user.Get(tx, s.User); !ok || !u.Active() {
		return refuse(fault.NotFound, "the user does not exist or is disabled")
	}
	if GetSession(tx, s.Application, s.User) != nil {
		if !body.Force {
			return refuse(fault.Conflict, "already logged in")
		}
		endSession(tx, s.Application, s.User)
	}
	Sessions.Put(tx, sessionKey{s.User, s.Application}, &Session{Application: s.Application, User: s.User, Id: s.Id, Created: tx.Time().Unix(), Index: tx.Index()})
	return nil
}

func logout(tx *fsm.Tx, s *Session) error {
	if err := checkSession(tx, s); err != nil {
		return err
	}
	endSession(tx, s.Application, s.User)
	return nil
}

func endSession(tx *fsm.Tx, application, user string) {
	if user != "" {
		Sessions.Delete(tx, sessionKey{user, application})
		Subscriptions.DeleteAll(tx, user, application)
		return
	}
	for key := range Sessions.Keys(tx) {
		if key.Application == application {
			Sessions.Delete(tx, key)
		}
	}
	for key := range Subscriptions.Keys(tx) {
		if key.Application == application {
			Subscriptions.Delete(tx, key)
		}
	}
	for id, e := range Endpoints.All(tx) {
		if e.Application == application {
			Endpoints.Delete(tx, id)
		}
	}
}

func endUser(tx *fsm.Tx, name string) {
	Sessions.DeleteAll(tx, name)
	Subscriptions.DeleteAll(tx, name)
}

// revoked is fsm.Module.Revoked.
func revoked(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	switch c.Table {
	case Applications:
		switch name := Applications.KeyOf(c); {
		case !Applications.Has(h.Restored, name):
		case c.After == nil:
			return fsm.Revokes(name, "the application was deleted", DeleteApplicationEntry(name))
		case c.Before != nil:
			return fsm.Revokes(name, "the application's password was changed", PasswordEntry(name, Applications.Value(h.Later, name).PasswordHash))
		}
	case Sessions:
		if s, ok := Sessions.Get(h.Restored, Sessions.KeyOf(c)); ok && (s.User == "" || h.JID(s.User) != "") {
			return fsm.Revokes("", "", LogoutEntry(s))
		}
	}
	return none
}
