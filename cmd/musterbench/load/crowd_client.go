package load

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/wire"
)

// crowdClient is an occupant with stream management (XEP-0198).
type crowdClient struct {
	roamer
	run     *crowd
	index   int
	self    []byte       // its occupant JID
	answers atomic.Int32 // to its join
}

func (c *crowdClient) login(ctx context.Context) error {
	c.self = fmt.Appendf(nil, "%s/guest%d", c.run.room, c.index)
	c.route = func(attempt int) client.Options { return c.run.env.options(c.index+attempt, nil) }
	context.AfterFunc(ctx, c.drop) // logouts would make the room announce each departure to all others
	return c.open(ctx, c)
}

// NewSession implements client.Owner.
func (*crowdClient) NewSession() [][]byte { return [][]byte{available} }

// Connected implements client.Owner. A client that has lost its session stays outside the room.
func (c *crowdClient) Connected(resumed bool) {
	if !c.online() {
		return
	}

	if resumed {
		c.run.resumed.Add(1)
		c.run.lastPresence.Store(time.Now().UnixNano()) // some is due
	} else {
		c.run.lost.Add(1)
	}
	c.run.offline.Add(-1)
}

// Disconnected implements client.Owner.
func (c *crowdClient) Disconnected(wasOnline bool, err error) time.Duration {
	c.moveOn(wasOnline, err)
	if wasOnline {
		c.run.offline.Add(1)
	}
	return time.Duration(500+c.index%1000) * time.Millisecond
}

func (c *crowdClient) join() {
	c.Lock()
	defer c.Unlock()
	c.Queue(fmt.Appendf(nil, `<presence id='join' to='%s'><x xmlns='http://jabber.org/protocol/muc'/></presence>`, c.self))
}

// Receive implements client.Owner.
func (c *crowdClient) Receive(frame []byte) {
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
		c.reply(frame)
	default:
		return
	}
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
		c.Queue(client.IQ("set", "open", c.run.room, `<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query>`))
	}
	c.run.answered <- struct{}{}
}
