package client

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

// Managed is the outcome of stream management (XEP-0198) in a login.
type Managed struct {
	ID         string // for the next resumption
	Resumed    bool
	Answer     []byte // <resumed/> or <failed/>; nil if no resumption was requested
	Unanswered bool   // the request to resume timed out
}

// ManagedLogin authenticates with the separate steps of RFC 6120. It then resumes the session with the given ID, if any,
// or else binds o.Resource and enables stream management. Managed is valid even with an error.
func ManagedLogin(ctx context.Context, o Options, user target.User, id string, handled uint32) (c *Conn, m Managed, err error) {
	o.Flow = Unbound
	if c, err = Login(ctx, o, user); err != nil {
		return nil, m, err
	}
	if id != "" {
		_ = c.SetDeadline(time.Now().Add(cmp.Or(o.ResumeTimeout, o.Timeout)))
		m.Answer, err = c.Resume(id, handled)
		m.ID, m.Resumed, m.Unanswered = id, err == nil, errors.Is(err, os.ErrDeadlineExceeded)
	}
	if id == "" || fault.Is(err, fault.NotFound) {
		_ = c.SetDeadline(time.Now().Add(o.Timeout))
		if err = c.Bind(o.Resource); err == nil {
			m.ID, err = c.Enable()
		}
	}
	if err != nil {
		_ = c.Close()
		return nil, m, err
	}
	return c, m, nil
}

// WebLogin authenticates as the web chat does: with SASL2, first by password and then by token. The same request resumes
// the session with the given ID, if any, or else binds a new one with carbons and stream management.
func WebLogin(ctx context.Context, o Options, user target.User, id string, handled uint32) (*Conn, Managed, error) {
	o.Flow, o.atBind = Token, `<enable xmlns='urn:xmpp:carbons:2'/><enable xmlns='urn:xmpp:sm:3' resume='true'/>`
	if id != "" {
		o.resume = resumeRequest(id, handled)
	}
	c, err := Login(ctx, o, user)
	if err != nil {
		return nil, Managed{}, err
	}
	success := c.success
	c.success = nil
	if answer := wire.Tag(success, "resumed"); answer != nil {
		return c, Managed{ID: id, Resumed: true, Answer: answer}, nil
	}
	m := Managed{ID: string(wire.Attr(wire.Tag(success, "enabled"), "id")), Answer: wire.Tag(success, "failed")}
	if m.ID == "" {
		_ = c.Close()
		return nil, m, refused("client.enable", success)
	}
	return c, m, nil
}
