package client

import (
	"context"

	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
)

// Managed is the outcome of stream management (XEP-0198) in a login.
type Managed struct {
	ID      string // for the next resumption
	Resumed bool
	Answer  []byte // <resumed/> or <failed/>; nil if no resumption was requested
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
		return c, Managed{id, true, answer}, nil
	}
	m := Managed{ID: string(wire.Attr(wire.Tag(success, "enabled"), "id")), Answer: wire.Tag(success, "failed")}
	if m.ID == "" {
		_ = c.Close()
		return nil, m, refused("client.enable", success)
	}
	return c, m, nil
}
