package load

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

// crowdClient is an occupant with stream management (XEP-0198).
type crowdClient struct {
	run     *crowd
	index   int
	user    target.User
	self    []byte // its occupant JID
	conn    atomic.Pointer[client.Conn]
	handled uint32
	answers atomic.Int32 // to its join
}

func (c *crowdClient) login(ctx context.Context) error {
	conn, err := client.Login(ctx, c.run.env.options(c.index, nil), c.user)
	if err != nil {
		return err
	}
	id, err := conn.Enable()
	if err != nil {
		_ = conn.Close()
		return err
	}
	c.self = fmt.Appendf(nil, "%s/guest%d", c.run.room, c.index)
	c.conn.Store(conn)
	context.AfterFunc(ctx, func() { _ = c.conn.Load().Close() })
	go func() {
		for ok := true; ok; ok = c.resume(ctx, id) {
			_ = c.conn.Load().Serve(c.receive)
			_ = c.conn.Load().Close()
		}
	}()
	return conn.Send(available)
}

// resume tries the nodes in turn; false if the session is gone.
func (c *crowdClient) resume(ctx context.Context, id string) bool {
	c.run.offline.Add(1)
	defer c.run.offline.Add(-1)
	for try := 1; pause(ctx, time.Duration(500+c.index%1000)*time.Millisecond) == nil; try++ {
		conn, err := client.Resume(ctx, c.run.env.options(c.index+try, nil), c.user, id, c.handled)
		if fault.Is(err, fault.NotFound) {
			break
		}
		if err == nil {
			c.conn.Store(conn)
			c.run.resumed.Add(1)
			c.run.lastPresence.Store(time.Now().UnixNano()) // some is due
			return true
		}
	}
	c.run.lost.Add(1)
	return false
}

func (c *crowdClient) send(format string, args ...any) {
	_ = c.conn.Load().Send(fmt.Appendf(nil, format, args...)) // the reader notices a broken connection
}

func (c *crowdClient) join() {
	c.send(`<presence id='join' to='%s'><x xmlns='http://jabber.org/protocol/muc'/></presence>`, c.self)
}

func (c *crowdClient) receive(frame []byte) {
	switch {
	case wire.Named(frame, "presence"):
		if from := wire.Attr(frame, "from"); bytes.HasPrefix(from, c.self[:len(c.run.room)]) {
			c.run.presences.Add(1)
			c.run.lastPresence.Store(time.Now().UnixNano())
			if bytes.Equal(from, c.self) {
				c.selfPresence(frame)
			}
		}
	case wire.Named(frame, "message"), wire.Named(frame, "iq"):
		pong(c.conn.Load(), frame)
	case wire.Named(frame, "r"):
		c.send(`<a xmlns='urn:xmpp:sm:3' h='%d'/>`, c.handled)
		return
	default:
		return
	}
	c.handled++
	c.run.bytes.Add(int64(len(frame)))
}

func (c *crowdClient) selfPresence(frame []byte) {
	switch typ := string(wire.Attr(frame, "type")); {
	case typ == "error":
		c.run.refused.Add(1)
	case typ == "unavailable":
		c.run.lost.Add(1)
		return
	case string(wire.Attr(frame, "id")) != "join":
		return
	default:
		c.run.confirmed.Add(1)
	}
	if c.answers.Add(1) > 1 {
		return
	}
	if c.index == 0 {
		c.send(`<iq type='set' id='open' to='%s'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>`, c.run.room)
	}
	c.run.answered <- struct{}{}
}
