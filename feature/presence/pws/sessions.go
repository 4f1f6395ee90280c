package pws

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"slices"
	"time"

	"muster/feature/presence/pws/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
)

func sessionRow(s pwsapi.Session) *state.Session {
	return &state.Session{Application: s.Application, User: userName(s.User), Id: s.ID}
}

func (f *Feature) sessionEnd(s *state.Session) int64 {
	return s.Created + int64(f.router.Live().Duration(setLifetime)/time.Second)
}

// Session returns the open session of an application for a user, or its own for the zero JID.
func (f *Feature) Session(application string, u jid.JID) (pwsapi.Session, bool) {
	r := f.router.State()
	row := state.GetSession(r, application, "")
	if row == nil || expired(f.sessionEnd(row)) {
		return pwsapi.Session{}, false
	}
	if !u.IsZero() {
		row = state.GetSession(r, application, u.String())
	}
	return pwsapi.Session{Application: application, User: u, ID: row.GetId(), Index: row.GetIndex()}, row != nil
}

// IsOpen reports whether a session has neither ended nor expired.
func (f *Feature) IsOpen(s pwsapi.Session) bool {
	have, ok := f.Session(s.Application, s.User)
	return ok && bytes.Equal(have.ID, s.ID)
}

// IsApplication reports whether an application user has this name.
func (f *Feature) IsApplication(name string) bool {
	return state.GetApplication(f.router.State(), name) != nil
}

// CheckApplication verifies an application user's password. Its fault, Unauthorized, has a text for administrators.
func (f *Feature) CheckApplication(name, password string) error {
	switch app, hash := state.GetApplication(f.router.State(), name), state.HashPassword(password); {
	case app == nil:
		return fault.New(fault.Unauthorized, "pws.login", name, "there is no such application user")
	case subtle.ConstantTimeCompare(app.PasswordHash, hash) != 1:
		return fault.New(fault.Unauthorized, "pws.login", name, "wrong password")
	}
	return nil
}

// LoginApplication opens an application's own session, or returns the open one. force replaces an open one, with all that depends on it.
func (f *Feature) LoginApplication(ctx context.Context, name, password string, force bool) (pwsapi.Session, error) {
	return f.login(ctx, pwsapi.Session{Application: name}, state.HashPassword(password), force, pwsapi.BadPassword)
}

// LoginUser opens a session on behalf of a user.
func (f *Feature) LoginUser(ctx context.Context, application pwsapi.Session, u jid.JID, force bool) (pwsapi.Session, error) {
	return f.login(ctx, pwsapi.Session{Application: application.Application, User: u}, application.ID, force, pwsapi.BadSessionKey)
}

func (f *Feature) login(ctx context.Context, s pwsapi.Session, proof []byte, force bool, unauthorized pwsapi.Code) (pwsapi.Session, error) {
	if existing, open := f.Session(s.Application, s.User); open && !force {
		return existing, nil
	} else if !open && state.GetSession(f.router.State(), s.Application, userName(s.User)) != nil {
		force = true // it has expired
	}
	s.ID = make([]byte, state.SessionIDSize)
	rand.Read(s.ID)
	_, err := f.propose(ctx, state.LoginEntry(sessionRow(s), proof, force),
		map[fault.Code]pwsapi.Code{fault.Unauthorized: unauthorized, fault.NotFound: pwsapi.BadUser, fault.Conflict: pwsapi.LoggedIn})
	if e, ok := errors.AsType[*pwsapi.Error](err); ok && e.Code == pwsapi.LoggedIn { // a concurrent login won
		if existing, open := f.Session(s.Application, s.User); open {
			return existing, nil
		}
	}
	s.Index = state.GetSession(f.router.State(), s.Application, userName(s.User)).GetIndex()
	return s, err
}

// LogoutSession ends a session and all that depends on it.
func (f *Feature) LogoutSession(ctx context.Context, s pwsapi.Session) error {
	_, err := f.propose(ctx, state.LogoutEntry(sessionRow(s)), nil)
	return err
}

const expiryInterval = time.Minute

// expire deletes expired rows. Requests already ignore them.
func (f *Feature) expire(ctx context.Context) (_ bool, err error) {
	r := f.router.State()
	for _, app := range slices.Collect(state.Applications.Keys(r)) {
		if s := state.GetSession(r, app, ""); s != nil && expired(f.sessionEnd(s)) {
			err = cmp.Or(f.router.Propose(ctx, state.LogoutEntry(s)), err)
		}
	}

	due := state.Subscriptions.Range(r).Any(func(s *state.Subscription) bool { return expired(s.Expires) })
	if due || state.Endpoints.Range(r).Any(func(e *state.Endpoint) bool { return expired(e.Expires) }) {
		err = cmp.Or(f.router.Propose(ctx, state.ExpireEntry()), err)
	}
	return false, err
}
