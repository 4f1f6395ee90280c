package federation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// The component transport. Any node may have a component's connection, so each node forwards its stanzas there,
// and polls that node until the component has confirmed the queued ones.

// lane is this node's traffic to one component.
type lane struct {
	unsent      []carriage // the first is being sent
	unconfirmed []carriage
	node        uint32 // where the component was connected last; 0: unknown. Only the sending goroutine uses it
}

type carriage struct {
	p       *stanza.Packet
	done    func(error)
	node    uint32
	receipt router.Receipt
	viaPeer bool // a peer cluster may deliver it
	id      router.Transfer
}

// polls spaces the RPCs to the node of a component that makes no progress.
var polls = pause.Backoff{First: 2 * time.Millisecond, Max: 200 * time.Millisecond}

const (
	maxUnsent  = 50_000 // stanzas in a lane: a presence change of every user fits
	pollErrors = 3      // in a row, after which a connection counts as lost
)

// RPCs to nodes.
const (
	askHand     rpc.Node[stanza.Binary, *receipt] = "components.hand"     // write a stanza to a component that is connected there
	askAppend   rpc.Node[appending, *receipt]     = "components.append"   // the same, but only on a given connection
	askProgress rpc.Node[connectionID, progress]  = "components.progress" // how many stanzas a connection has confirmed
)

// carry sends a stanza to a component that is connected to this cluster.
func (f *Feature) carry(p *stanza.Packet, done func(error)) { f.addToLane(carriage{p: p, done: done}) }

func (f *Feature) addToLane(c carriage) {
	k, domain := &f.components, c.p.To.Domain
	k.mu.Lock()
	l := k.lanes[domain]
	if l == nil {
		l = &lane{}
		k.lanes[domain] = l
	}
	full := len(l.unsent) >= maxUnsent
	if !full {
		if l.unsent = append(l.unsent, c); len(l.unsent) == 1 {
			go f.sendLane(domain, l)
		}
	}
	k.mu.Unlock()
	if full {
		c.done(fault.New(fault.Overloaded, "components.send", domain, "the outbound queue for "+domain+" is full; try again later"))
	}
}

// sendLane sends a lane's stanzas in order, until it is empty.
func (f *Feature) sendLane(domain string, l *lane) {
	k, node := &f.components, cmp.Or(l.node, f.r.Node())
	for more := true; more; {
		k.mu.Lock()
		batch := slices.Clone(l.unsent[:1])
		next, waiting := &batch[0], len(l.unsent)
		finished := batch
		var previous carriage
		if len(l.unconfirmed) > 0 {
			previous = l.unconfirmed[len(l.unconfirmed)-1]
		}
		k.mu.Unlock()
		err := error(fault.New(fault.Internal, "components.send", domain, ""))
		f.r.Guard("components", func() {
			// A persisted stanza must not overtake those that the queue will send again: it fails with them.
			switch {
			case next.p.Number != 0 && f.queue.Stalled(next.p.To.Bare()):
				err = disconnected(domain)
			case next.p.Number != 0 && previous.p != nil:
				node = previous.node
				next.receipt, err = f.handBehind(next.p, previous)
			default:
				if next.receipt, err = f.hand(next.p, &node); err != nil { // without a connection, all would fail
					k.mu.Lock()
					batch = slices.Clone(l.unsent[:waiting])
					k.mu.Unlock()
					finished = f.divert(domain, batch)
				}
			}
		})
		if next.node = node; next.receipt.Number == 0 {
			for _, c := range finished {
				f.r.Guard("components", func() { c.done(err) })
			}
		}
		k.mu.Lock()
		l.unsent, l.node = l.unsent[len(batch):], node
		if next.receipt.Number != 0 {
			if l.unconfirmed = append(l.unconfirmed, *next); len(l.unconfirmed) == 1 {
				go f.watchLane(domain, l)
			}
		}
		if more = len(l.unsent) > 0; !more {
			l.unsent = nil
		}
		k.mu.Unlock()
	}
}

// hand gives a stanza to the node that has the component's connection, and waits while that connection's buffer is
// full. node is where the component was last.
func (f *Feature) hand(p *stanza.Packet, node *uint32) (router.Receipt, error) {
	for retries := 0; ; retries++ {
		if answer, _ := f.askNode(*node, askHand, stanza.Binary{Packet: p}); answer != nil {
			return router.Receipt(*answer), nil
		}
		if retries > 0 { // the first attempt may only have had the wrong node
			time.Sleep(polls.Delay(retries))
		}
		latest, ok := f.latestConnections()[p.To.Domain]
		if !ok {
			return router.Receipt{}, fault.New(fault.Unavailable, "components.send", p.To.Domain, "the component "+p.To.Domain+" is not connected")
		}
		*node = latest.node
	}
}

// handBehind is hand on the connection that an unconfirmed stanza took.
func (f *Feature) handBehind(p *stanza.Packet, previous carriage) (router.Receipt, error) {
	connection := connectionID(previous.receipt.Connection)
	for attempts := 1; ; attempts++ {
		answer, err := f.askNode(previous.node, askAppend, appending{connection, stanza.Binary{Packet: p}})
		if answer != nil {
			return router.Receipt(*answer), nil
		}

		var now progress // closed on failure
		if err == nil {
			now, _ = f.askNode(previous.node, askProgress, connection)
		}
		if !now.open {
			return router.Receipt{}, disconnected(p.To.Domain)
		}
		time.Sleep(polls.Delay(attempts))
	}
}

func disconnected(domain string) error {
	return fault.New(fault.Unavailable, "components.send", domain, "the component "+domain+" disconnected")
}

func (f *Feature) askNode[Q, A any](node uint32, method rpc.Node[Q, A], request Q) (A, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	return f.r.CallNode(ctx, node, method, request)
}

// taken answers askHand.
func (f *Feature) taken(p stanza.Binary) *receipt { return f.appended(appending{0, p}) }

// appended answers askAppend, with nil if the stanza was not taken.
func (f *Feature) appended(in appending) *receipt {
	if f.components.Send == nil {
		return nil
	}
	sent, ok := f.components.Send(in.stanza.Packet, uint64(in.connection))
	if !ok {
		return nil
	}
	return new(receipt(sent))
}

// progress answers askProgress.
func (f *Feature) progress(connection connectionID) (p progress) {
	if f.components.Progress != nil {
		p.confirmed, p.open = f.components.Progress(uint64(connection))
	}
	return p
}

// watchLane reports the outcome of a lane's unconfirmed stanzas, until there are none.
func (f *Feature) watchLane(domain string, l *lane) {
	k, attempts, failures := &f.components, 1, 0
	for more := true; more; {
		time.Sleep(polls.Delay(attempts))
		k.mu.Lock()
		first := l.unconfirmed[0]
		k.mu.Unlock()
		answer, err := f.askNode(first.node, askProgress, connectionID(first.receipt.Connection))
		failures++
		if err != nil && failures < pollErrors {
			continue
		}
		open, confirmed := answer.open, answer.confirmed
		k.mu.Lock()
		n := slices.IndexFunc(l.unconfirmed, func(c carriage) bool {
			return c.receipt.Connection != first.receipt.Connection || open && c.receipt.Number > confirmed
		})
		if n < 0 {
			n = len(l.unconfirmed)
		}
		finished := l.unconfirmed[:n]
		k.mu.Unlock()
		failures, attempts = 0, attempts+1
		if n > 0 {
			attempts = 1
		}
		for _, c := range finished {
			var outcome error
			switch {
			case c.receipt.Number == confirmed+1 && err == nil:
				outcome = fault.New(fault.Gone, "components.send", domain, "the component "+domain+" disconnected while receiving this stanza")
			case c.receipt.Number > confirmed:
				outcome = disconnected(domain)
			}
			f.r.Guard("components", func() { c.done(outcome) })
		}
		k.mu.Lock()
		l.unconfirmed = l.unconfirmed[n:]
		more = len(l.unconfirmed) > 0
		if !more {
			l.unconfirmed = nil
		}
		k.mu.Unlock()
	}
}

// The requests and responses of the RPCs. Numbers are big-endian.
type (
	connectionID uint64
	receipt      router.Receipt // follows the byte 1

	appending struct {
		connection connectionID // 0: any
		stanza     stanza.Binary
	}
	progress struct {
		open      bool // one byte
		confirmed uint64
	}
)

func (c *connectionID) EncodeRPC() []byte { return wire.AppendUint64(nil, uint64(*c)) }

func (c *connectionID) DecodeRPC(body []byte) error {
	in := wire.Reader{B: body}
	*c = connectionID(in.Uint64())
	return nil
}

func (r *receipt) EncodeRPC() []byte {
	return wire.AppendUint64(wire.AppendUint64([]byte{1}, r.Connection), r.Number)
}

func (r *receipt) DecodeRPC(body []byte) error {
	in := wire.Reader{B: body[1:]}
	r.Connection, r.Number = in.Uint64(), in.Uint64()
	return nil
}

func (a *appending) EncodeRPC() []byte {
	return stanza.AppendBinary(a.connection.EncodeRPC(), a.stanza.Packet)
}

func (a *appending) DecodeRPC(body []byte) error {
	in := wire.Reader{B: body}
	a.connection = connectionID(in.Uint64())
	return a.stanza.DecodeRPC(in.B)
}

func (p *progress) EncodeRPC() []byte {
	if p.open {
		return wire.AppendUint64([]byte{1}, p.confirmed)
	}
	return wire.AppendUint64([]byte{0}, p.confirmed)
}

func (p *progress) DecodeRPC(body []byte) error {
	in := wire.Reader{B: body}
	p.open, p.confirmed = in.Byte() == 1, in.Uint64()
	return nil
}
