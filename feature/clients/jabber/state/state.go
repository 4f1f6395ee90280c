// Package state stores what the Jabber login service needs: local service profiles and their assignments,
// non-presence contacts, users' client configuration, and the session keys that were logged out.
//
// Callers: the jabber feature proposes and reads. Invariants: an assignment names an existing profile and user;
// a user's rows follow a rename and are deleted with the user; a logout is kept until its key has expired.
package state

import (
	"time"

	"muster/feature/clients/jabber/state/jabberpb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Since is the cluster version that introduces this module.
const Since log.ClusterVersion = 5

const (
	maxSessionID = 32 // bytes
	logoutSweep  = 8  // expired rows that one logout deletes
)

// itemKey has a user, and a contact's ID or a property's name.
type itemKey struct{ User, Item string }

type logoutKey struct {
	Expires int64 // Unix seconds
	Session []byte
}

var (
	profiles    = fsm.NewTable[string, *Profile]("jabber.profiles", fsm.Impersonal).Since(Since)
	assignments = fsm.NewTable[string, string]("jabber.assignments", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)).Since(Since) // user → profile name
	contacts    = fsm.NewTable[itemKey, *Contact]("jabber.contacts", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(Since)
	logouts     = fsm.NewTable[logoutKey, fsm.None]("jabber.logouts", fsm.Naming(fsm.AfterPeriod, fsm.Credential)).Since(Since)
)

// Module returns the module.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/clients/jabber/state",
		Tables: []fsm.AnyTable{profiles, assignments, contacts, logouts, userConfig},
		Handlers: map[log.Kind]fsm.Handler{
			log.ProfileSet: fsm.HandleEntry(setProfile), log.ProfileDelete: fsm.Handle(deleteProfile), log.ProfileAssign: fsm.Handle(assign),
			log.JabberContacts: fsm.Handle(changeContacts), log.JabberLogout: fsm.Handle(logout), log.JabberUserConfig: fsm.Handle(setUserConfig),
		},
		UserDeleted: deleteUser,
		Revoked:     revoked,
		UserRenamed: fsm.MoveRows(assignments, contacts, userConfig),
	}
}

func deleteUser(tx *fsm.Tx, name string) error {
	if tx.Version() < Since {
		return nil
	}
	assignments.Delete(tx, name)
	contacts.DeleteAll(tx, name)
	userConfig.DeleteAll(tx, name)
	return nil
}

// LogoutEntry invalidates a signed session key before its expiry.
func LogoutEntry(session []byte, expires time.Time) *log.Entry {
	return log.New(log.JabberLogout, &jabberpb.Logout{Session: session, Expires: expires.Unix()})
}

// LoggedOut reports whether a signed session key was invalidated.
func LoggedOut(r fsm.Reader, session []byte, expires time.Time) bool {
	return logouts.Has(r, logoutKey{expires.Unix(), session})
}

// revoked is fsm.Module.Revoked.
func revoked(_ fsm.History, c fsm.Change) fsm.Revocation {
	if c.Table != logouts || c.After == nil {
		return fsm.Revocation{}
	}
	key := logouts.KeyOf(c)
	return fsm.Revokes("", "", LogoutEntry(key.Session, time.Unix(key.Expires, 0)))
}

func logout(tx *fsm.Tx, body *jabberpb.Logout) error {
	if len(body.Session) == 0 || len(body.Session) > maxSessionID {
		return fault.New(fault.BadRequest, "jabber.logout", "", "invalid session ID")
	}
	for key := range logouts.Range(tx).Limit(logoutSweep).Keys() {
		if key.Expires >= tx.Time().Unix() {
			break
		}
		logouts.Delete(tx, key)
	}
	logouts.Add(tx, logoutKey{body.Expires, body.Session})
	return nil
}
