// Package state stores the application users of the Presence Web Service, with their sessions, callback
// endpoints and subscriptions.
//
// Callers: the pws feature proposes and reads. Invariants: an application has at most one session of its own and one
// for each user; user sessions and endpoints end with the application's session; a subscription ends with its user
// session or its endpoint; a user's sessions end when the user's login is revoked; passwords are stored only as hashes.
package state

import (
	"crypto/sha256"
	"regexp"

	"muster/feature/presence/pws/state/pwspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Since is the cluster version that introduces this module.
const Since log.ClusterVersion = 5

// Limits of application users.
const (
	MaxApplications = 100
	MaxDescription  = 256 // bytes
)

// Tables of this module.
var (
	Applications  = fsm.NewTable[string, *Application]("pws.applications", fsm.Impersonal).Since(Since)
	Sessions      = fsm.NewTable[sessionKey, *Session]("pws.sessions", fsm.ByKey(1, fsm.WithAccount, fsm.Credential)).Since(Since)
	Endpoints     = fsm.NewTable[uint32, *Endpoint]("pws.endpoints", fsm.Impersonal).Since(Since)
	Subscriptions = fsm.NewTable[SubscriptionKey, *Subscription]("pws.subscriptions", fsm.ByKey(1, fsm.WithAccount, fsm.Credential)).Since(Since)
)

// sessionKey identifies a session. User is "" for an application's own.
type sessionKey struct{ User, Application string }

// orNil returns nil for a missing row.
func orNil[T any](row *T, exists bool) *T {
	if !exists {
		return nil
	}
	return row
}

// The rows; pws.proto describes them.
type (
	Application  = pwspb.Application
	Session      = pwspb.Session
	Endpoint     = pwspb.Endpoint
	Subscription = pwspb.Subscription
)

// Module returns the module.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/presence/pws/state",
		Tables: []fsm.AnyTable{Applications, Sessions, Endpoints, Subscriptions},
		Handlers: map[log.Kind]fsm.Handler{
			log.PWSApplication: fsm.Handle(setApplication), log.PWSLogin: fsm.Handle(login), log.PWSLogout: fsm.Handle(logout),
			log.PWSEndpoint: fsm.Handle(setEndpoint), log.PWSSubscription: fsm.Handle(setSubscription), log.PWSExpire: fsm.Handle(expire),
		},
		Revoked: revoked,
		UserDeleted: func(tx *fsm.Tx, name string) error {
			endUser(tx, name)
			return nil
		},
		UserRevoked: func(tx *fsm.Tx, name string, lost fsm.Rights, _ string) {
			if lost&user.RightLogin != 0 {
				endUser(tx, name)
			}
		},
	}
}

var applicationName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

// ValidName reports whether an application user can have this name.
func ValidName(name string) bool { return applicationName.MatchString(name) }

// HashPassword returns the stored form of a generated password, which is too long to be guessed from its hash.
func HashPassword(password string) []byte {
	sum := sha256.Sum256([]byte(password))
	return sum[:]
}

// CreateApplicationEntry creates an application user.
func CreateApplicationEntry(name, description string, hash []byte) *log.Entry {
	return log.New(log.PWSApplication, &pwspb.SetApplication{Name: fsm.Text(name), Description: fsm.Text(description), PasswordHash: hash, Create: true})
}

// PasswordEntry replaces an application user's password and ends its sessions.
func PasswordEntry(name string, hash []byte) *log.Entry {
	return log.New(log.PWSApplication, &pwspb.SetApplication{Name: fsm.Text(name), PasswordHash: hash})
}

// DeleteApplicationEntry deletes an application user and ends its sessions.
func DeleteApplicationEntry(name string) *log.Entry { return PasswordEntry(name, nil) }

// GetApplication returns an application user; nil if there is none.
func GetApplication(r fsm.Reader, name string) *Application { return orNil(Applications.Get(r, name)) }

func setApplication(tx *fsm.Tx, body *pwspb.SetApplication) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "application.set", body.Name, text) }
	app := GetApplication(tx, body.Name)
	switch {
	case !ValidName(body.Name):
		return refuse(fault.BadRequest, "an application user's name has at most 64 letters, digits, dots, hyphens and underscores")
	case len(body.Description) > MaxDescription:
		return refuse(fault.TooLarge, "the description is longer than 256 bytes")
	case len(body.PasswordHash) != sha256.Size && (body.Create || len(body.PasswordHash) > 0):
		return refuse(fault.BadRequest, "invalid password hash")
	case body.Create && app != nil:
		return refuse(fault.Conflict, "the application user "+body.Name+" already exists")
	case body.Create && Applications.Range(tx).Count() >= MaxApplications:
		return refuse(fault.TooLarge, "there are already 100 application users; delete one first")
	case body.Create:
		app = &Application{Name: body.Name, Description: body.Description, Created: tx.Time().Unix()}
	case app == nil:
		return refuse(fault.NotFound, "there is no application user "+body.Name)
	}
	endSession(tx, body.Name, "")
	app.PasswordHash = body.PasswordHash
	Applications.PutOrDelete(tx, body.Name, app, len(app.PasswordHash) > 0)
	return nil
}
