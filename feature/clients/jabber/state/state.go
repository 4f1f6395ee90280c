// Package state stores what the Jabber login service needs: local service profiles and their assignments,
// non-presence contacts, users' client configuration, and the session keys that were logged out.
//
// Callers: the jabber feature proposes and reads. Invariants: an assignment names an existing profile and user;
// a user's rows follow a rename and are deleted with the user; a logout is kept until its key has expired.
package state

import (
	"bytes"
	"encoding/binary"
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

var (
	profiles    = fsm.NewTable[[]byte, []byte]("jabber.profiles", fsm.Impersonal).Since(Since)                              // name → Profile
	assignments = fsm.NewTable[[]byte, []byte]("jabber.assignments", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)).Since(Since) // user → profile name
	contacts    = fsm.NewTable[[]byte, []byte]("jabber.contacts", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(Since) // user, ID → Contact
	logouts     = fsm.NewTable[[]byte, []byte]("jabber.logouts", fsm.Naming(fsm.AfterPeriod, fsm.Credential)).Since(Since)  // expiry, session ID → empty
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
	tx.Delete(assignments, []byte(name))
	for _, table := range []fsm.AnyTable{contacts, userConfig} {
		for _, key := range fsm.Keys(tx, table, fsm.Prefix(name)) {
			tx.Delete(table, key)
		}
	}
	return nil
}

// LogoutEntry invalidates a signed session key before its expiry.
func LogoutEntry(session []byte, expires time.Time) *log.Entry {
	return log.New(log.JabberLogout, &jabberpb.Logout{Session: session, Expires: expires.Unix()})
}

// LoggedOut reports whether a signed session key was invalidated.
func LoggedOut(r fsm.Reader, session []byte, expires time.Time) bool {
	_, ok := r.Get(logouts, logoutKey(session, expires.Unix()))
	return ok
}

// revoked is fsm.Module.Revoked.
func revoked(_ fsm.History, c fsm.Change) fsm.Revocation {
	if c.Table != logouts || c.After == nil {
		return fsm.Revocation{}
	}
	return fsm.Revokes("", "", LogoutEntry(c.Key[8:], time.Unix(int64(binary.BigEndian.Uint64(c.Key)), 0)))
}

func logoutKey(session []byte, expires int64) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(expires)), session...)
}

func logout(tx *fsm.Tx, body *jabberpb.Logout) error {
	if len(body.Session) == 0 || len(body.Session) > maxSessionID {
		return fault.New(fault.BadRequest, "jabber.logout", "", "invalid session ID")
	}
	now := tx.Time().Unix()
	var expired [][]byte
	tx.Scan(logouts, nil, nil, func(k, _ []byte) bool {
		if int64(binary.BigEndian.Uint64(k)) >= now {
			return false
		}
		expired = append(expired, bytes.Clone(k))
		return len(expired) < logoutSweep
	})
	for _, key := range expired {
		tx.Delete(logouts, key)
	}
	tx.Put(logouts, logoutKey(body.Session, body.Expires), nil)
	return nil
}
