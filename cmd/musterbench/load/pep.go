package load

import (
	"context"
	"time"

	"muster/cmd/musterbench/client"
	"muster/internal/fault"
)

// nsTune is what people publish: what they listen to (XEP-0118).
const nsTune = "http://jabber.org/protocol/tune"

// benchCaps are the features of the clients, which ask for what their contacts publish.
var benchCaps = client.NewCaps("urn:example:musterbench", "pc", "musterbench", "http://jabber.org/protocol/caps", nsDiscoInfo, nsTune+"+notify")

// wishEvents has the server tell all sessions what their contacts publish. Everybody
// publishes once before that, one after the other: servers may fail to make many nodes at a time.
func (run *fanout) wishEvents(ctx context.Context, e *Env, f *fleet) error {
	if e.isRelay() {
		return nil
	}
	presence := []byte(`<presence>` + benchCaps.Element + `</presence>`)
	for _, conn := range f.conns {
		if err := conn.Send(presence); err != nil {
			return err
		}
	}
	if err := f.quiet(ctx); err != nil {
		return err
	}
	first, at := run.announcement()
	mark{}.put(first[at : at+markSize])
	for i, conn := range f.conns {
		if err := conn.Send(first); err != nil {
			return err
		}
		select {
		case ok := <-run.first:
			if !ok {
				return fault.New(fault.NotSupported, "load.pep", e.Target.Users[i].JID(), "the server does not let its users publish")
			}
		case <-time.After(e.Options.Timeout):
			return fault.New(fault.Timeout, "load.pep", e.Target.Users[i].JID(), "no answer to an item that was published")
		}
	}
	return f.quiet(ctx)
}
