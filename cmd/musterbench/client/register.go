package client

import (
	"bytes"
	"context"
	"regexp"

	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

// notOffered matches the errors of a server without registration. Muster ends the stream with not-authorized.
var notOffered = regexp.MustCompile(`<(service-unavailable|not-allowed|forbidden|not-authorized)`)

// Register makes the account by in-band registration (XEP-0077 section 3.1). An
// account that exists already is fine. NotSupported means that the server does not offer it.
func Register(ctx context.Context, o Options, user target.User) error {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	c, err := Dial(ctx, o, user.Domain)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.open(user.Domain); err != nil {
		return err
	}

	account := `<username>` + user.Local + `</username><password>` + string(user.Password) + `</password>`
	if err := c.Send(IQ("set", "register", user.Domain, `<query xmlns='jabber:iq:register'>`+account+`</query>`)); err != nil {
		return err
	}
	answer, err := c.Await(func(frame []byte) bool { return wire.Named(frame, "iq") || wire.Named(frame, "stream:error") })
	switch {
	case err != nil:
		return err
	case string(wire.Attr(answer, "type")) == "result", bytes.Contains(answer, []byte("<conflict")):
		return nil
	case notOffered.Match(answer):
		return fault.New(fault.NotSupported, "client.register", user.JID(), "the server does not let clients register; make the accounts on the server first")
	}
	return refused("client.register", answer)
}
