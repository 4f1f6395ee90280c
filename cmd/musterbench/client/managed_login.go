package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
)

const enableRequest = `<enable xmlns='urn:xmpp:sm:3' resume='true'/>`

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
		m.Answer, err = c.manage(resumeRequest(id, handled), "resumed")
		m.ID, m.Resumed, m.Unanswered = id, wire.Named(m.Answer, "resumed"), errors.Is(err, os.ErrDeadlineExceeded)
	}
	if err == nil && !m.Resumed { // after <failed/>, the stream can still bind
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
	o.Flow, o.atBind = Token, `<enable xmlns='urn:xmpp:carbons:2'/>`+enableRequest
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

// Enable turns on stream management with resumption, and returns the ID for that.
func (c *Conn) Enable() (id string, err error) {
	answer, err := c.manage(enableRequest, "enabled")
	if err != nil {
		return "", err
	}

	id = string(wire.Attr(answer, "id"))
	if id == "" || !wire.Named(answer, "enabled") {
		return "", refused("client.enable", answer)
	}
	return id, nil
}

func resumeRequest(id string, handled uint32) string {
	return fmt.Sprintf(`<resume xmlns='urn:xmpp:sm:3' h='%d' previd='%s'/>`, handled, id)
}

// manage sends a request of stream management, and returns the element named success, or <failed/>.
func (c *Conn) manage(request, success string) ([]byte, error) {
	if err := c.Send([]byte(request)); err != nil {
		return nil, err
	}
	return c.Await(func(frame []byte) bool { return wire.Named(frame, success) || wire.Named(frame, "failed") })
}
