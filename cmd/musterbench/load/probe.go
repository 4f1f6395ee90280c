package load

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/stat"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
)

const probeRate = 10 // messages per second of each probe

// probes are sessions that write to themselves, to show what another load does to their messages.
type probes struct {
	fleet
	number    int // of this run, in the marks
	epoch     time.Time
	sent, got atomic.Uint64
	latency   atomic.Pointer[stat.Histogram] // since the last turn
}

// openProbes logs users in at the given nodes. They write until ctx ends. The caller closes the probes, even after an
// error.
func (e *Env) openProbes(ctx context.Context, users []target.User, nodes []target.Node) (*probes, error) {
	p := &probes{conns: make([]*client.Conn, len(users)), number: rand.N(1_000_000), epoch: time.Now()}
	p.latency.Store(new(stat.Histogram))

	return p, pace.Parallel(ctx, e.Workers, len(users), func(i int) error {
		conn, err := client.Login(ctx, e.optionsAt(i, nodes[i%len(nodes)]), users[i])
		if err != nil {
			return err
		}
		p.serve(i, conn, p.receive)
		p.wg.Go(func() { p.write(ctx, conn) })
		return conn.Send(available)
	})
}

// write sends until the connection is closed. A message that leaves late counts from when it was due.
func (p *probes) write(ctx context.Context, conn *client.Conn) {
	head := []byte(`<message type='chat' to='` + conn.JID + `'><body>`)
	stanza := slices.Concat(head, make([]byte, markSize), []byte(`</body></message>`))
	for _, due := range pace.At(ctx, probeRate) {
		mark{sent: due.Sub(p.epoch), sequence: p.sent.Add(1), sender: p.number}.put(stanza[len(head):])
		if conn.Send(stanza) != nil {
			return
		}
	}
}

func (p *probes) receive(_ int, _ *client.Conn, frame []byte) {
	if !wire.Named(frame, "message") || attr(frame, "type") == "error" {
		return
	}
	if m, ok := findMark(frame); ok && m.sender == p.number { // not what an earlier run left
		p.got.Add(1)
		p.latency.Load().Record(time.Since(p.epoch) - m.sent)
	}
}

// turn returns the latency of the messages since the last call.
func (p *probes) turn() stat.Latency { return p.latency.Swap(new(stat.Histogram)).Latency() }
