package load

import (
	"context"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/target"
)

// roamer is a client that stays online: after losing its connection, it tries the next server. The type that embeds it
// completes client.Owner.
type roamer struct {
	client.Session
	user  target.User
	route func(attempt int) client.Options // the first attempt is 0

	attempt int
	opened  chan error // takes the outcome of the first attempt
}

// open returns when the first login has succeeded or failed. The client reconnects until ctx ends.
func (r *roamer) open(ctx context.Context, owner client.Owner) error {
	timeout := r.route(0).Timeout
	r.Owner, r.JID, r.Ledger = owner, r.user.JID(), ledger.New(ledger.Options{Tag: "none"})
	r.SetupTimeout, r.WriteTimeout = timeout, timeout
	r.opened = make(chan error, 1)
	r.Start(ctx)
	return <-r.opened
}

// Login implements client.Owner.
func (r *roamer) Login(ctx context.Context, id string, handled uint32) (*client.Conn, client.Managed, error) {
	switch o := r.route(r.attempt); {
	case r.Unmanaged:
		conn, err := client.Login(ctx, o, r.user)
		return conn, client.Managed{}, err
	case o.Flow == client.Token:
		return client.WebLogin(ctx, o, r.user, id, handled)
	default:
		return client.ManagedLogin(ctx, o, r.user, id, handled)
	}
}

// Server implements client.Owner.
func (r *roamer) Server() string { return r.route(r.attempt).Address }

// online completes a login or resumption, and reports whether the client has come back after losing a connection.
func (r *roamer) online() (back bool) {
	r.SetOnline()
	if r.attempt == 0 {
		r.opened <- nil
	}
	return r.attempt > 0
}

// moveOn follows a lost connection or a failed attempt.
func (r *roamer) moveOn(wasOnline bool, err error) {
	if r.attempt == 0 && !wasOnline {
		r.opened <- err
	}
	r.attempt++
}

// reply answers the server's requests.
func (r *roamer) reply(frame []byte) {
	if answer := benchCaps.Reply(frame); answer != nil {
		r.Queue(answer)
	}
}

// drop closes the connection without ending the session.
func (r *roamer) drop() {
	r.Lock()
	defer r.Unlock()
	r.Abort()
}
