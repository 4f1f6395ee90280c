// Package bytestreams implements the SOCKS5 bytestreams proxy (XEP-0065), which relays a file between two clients that
// cannot connect directly, without storing it. edges/bytestreams accepts the connections.
//
// Invariants: only local users can query the proxy's address and activate a stream; a connection is paired only with
// the one that names the same stream; the proxy never dials out; connections that are not activated in time are closed.
package bytestreams

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/rpc"
	"muster/internal/security/fips"
	"muster/router"
	"muster/router/stanza"
)

const (
	namespace = "http://jabber.org/protocol/bytestreams"
	// Listener is the edge's name in the node table.
	Listener = "bytestreams"
)

var most = config.Int("bytestreams.connections", 500, 2, 100_000, config.Node,
	"Maximum SOCKS5 file transfer proxy connections per node. Each transfer uses two.")

const (
	joinTime = 2 * time.Minute // for both clients to connect, and for the first to say so
	idleTime = 5 * time.Minute // without a byte in either direction
	askTime  = 10 * time.Second
	piece    = 64 << 10 // bytes that are handed on at once
)

// Feature joins clients.
type Feature struct {
	r     *router.Router
	state fsm.Reader
	node  uint32

	mu      sync.Mutex
	waiting map[string][]*half // by the stream's name
	open    int                // connections that wait or are joined

	joined, carried atomic.Int64
}

// half is a client that waits for the other.
type half struct {
	conn net.Conn
	with chan *pair
}

// pair is two clients that are joined.
type pair struct {
	conns [2]net.Conn
	both  sync.WaitGroup // for either direction to end
	last  atomic.Int64   // when a byte came, in Unix nanoseconds
}

var _ metric.Source = (*Feature)(nil)

// New returns the feature.
func New() *Feature { return &Feature{waiting: map[string][]*half{}} }

// question takes a stream's name. The node that has the stream responds with "joined".
const question rpc.Node[string, string] = "bytestreams.activate"

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.state, f.node = f.r.State(), f.r.Node()
	serves, domains := f.r.Subdomains(func() string {
		if _, _, ok := f.address(); !ok {
			return ""
		}
		return "proxy"
	})
	scope := reg.Serve(router.ServiceDomain{Name: "bytestreams", Serves: serves, Domains: domains})
	reg.Describe(scope, router.Description{Identity: router.Identity{Category: "proxy", Type: "bytestreams", Name: "File transfer proxy"}})
	reg.Advertise(scope, namespace)
	reg.HandleIQ(scope, namespace, "query", f.handle)
	reg.OnCallNode(question, f.activate)
	return nil
}

// address is where clients connect: to this node if it listens, else to another one that is up.
func (f *Feature) address() (host string, port int, ok bool) {
	for _, n := range cluster.Nodes(f.r.State()) {
		at := n.Addrs[Listener]
		h, p, err := net.SplitHostPort(at)
		number, wrong := strconv.Atoi(p)
		if err != nil || wrong != nil || !n.Up || ok && n.ID != f.r.Node() {
			continue
		}
		host, port, ok = h, number, true
	}
	return host, port, ok
}

func (f *Feature) handle(c *router.Ctx, iq *stanza.Packet) {
	if !user.Exists(c.State(), iq.From.Bare().String()) {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "this proxy is for the users of this server")))
		return
	}
	payload, _ := iq.Payload()
	query := iq.Element(payload)
	host, port, ok := f.address()
	switch {
	case !ok:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "no node currently offers the file transfer proxy")))
	case iq.Type == stanza.TypeGet: // XEP-0065 section 6.3
		b := stanza.NewBuilder("").Open("query", namespace)
		b.Leaf("streamhost", "", "jid", iq.To.String(), "host", host, "port", strconv.Itoa(port))
		c.Reply(iq.Result(b.Bytes()))
	case query.Attr("sid") == "" || query.Find(namespace, "activate") == nil:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "specify the stream ID and the target JID")))
	case f.walled(iq.From, query.Find(namespace, "activate").Text()):
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, router.WallText)))
	default:
		name := streamName(query.Attr("sid"), iq.From.String(), query.Find(namespace, "activate").Text())
		go f.askAll(iq, name)
	}
}

func (f *Feature) walled(initiator jid.JID, target string) bool {
	j, err := jid.Parse(target)
	return err == nil && !f.r.May(initiator, router.Route, j)
}

// streamName is by what both clients name their stream when they connect (XEP-0065 section 5.3.2).
func streamName(sid, initiator, target string) string {
	sum := fips.Identifiers.SHA1([]byte(sid + initiator + target))
	return hex.EncodeToString(sum[:])
}

// askAll has the node join the stream that both clients are connected to, and answers.
func (f *Feature) askAll(iq *stanza.Packet, name string) {
	defer panics.Recover(f.r.Logger(), "bytestream_panicked", nil)
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	for _, answer := range f.r.CallNodes(ctx, question, name) { // order: one of them has the stream at most
		if answer == "joined" {
			f.r.RoutePacket(iq.Result(nil))
			return
		}
	}
	f.r.RoutePacket(iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "both clients must be connected before activation")))
}

// activate joins the two clients of a stream, if they wait here.
func (f *Feature) activate(name string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	two := f.waiting[name]
	if len(two) != 2 {
		return ""
	}
	delete(f.waiting, name)
	f.joined.Add(1)
	p := &pair{conns: [2]net.Conn{two[0].conn, two[1].conn}}
	p.both.Add(2)
	p.last.Store(time.Now().UnixNano())
	two[0].with <- p
	two[1].with <- p
	return "joined"
}

// Join takes a client's connection that names a stream, and hands on what it sends until either ends. False: there is no
// room for it, or two are there already.
func (f *Feature) Join(name string, conn net.Conn, ready func() error) bool {
	h := &half{conn: conn, with: make(chan *pair, 1)}
	f.mu.Lock()
	if f.open >= int(most.Get(f.state, f.node)) || len(f.waiting[name]) >= 2 {
		f.mu.Unlock()
		return false
	}
	f.open++
	f.waiting[name] = append(f.waiting[name], h)
	f.mu.Unlock()
	defer f.leave(name, h)
	if ready() != nil {
		return true
	}
	late := time.NewTimer(joinTime)
	defer late.Stop()
	select {
	case p := <-h.with:
		to := p.conns[0]
		if to == conn {
			to = p.conns[1]
		}
		f.carry(p, to, conn)
		p.both.Done()
		p.both.Wait()
	case <-late.C:
	}
	return true
}

func (f *Feature) leave(name string, h *half) {
	h.conn.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open--
	for i, other := range f.waiting[name] {
		if other == h {
			f.waiting[name] = append(f.waiting[name][:i], f.waiting[name][i+1:]...)
		}
	}
	if len(f.waiting[name]) == 0 {
		delete(f.waiting, name)
	}
}

// carry hands on what one client sends, until it has sent all, or one of them is gone.
func (f *Feature) carry(p *pair, to, from net.Conn) {
	buf := make([]byte, piece)
	for {
		_ = from.SetReadDeadline(time.Now().Add(idleTime)) // a connection that is closed shows it when it is read
		n, err := from.Read(buf)
		if n > 0 {
			p.last.Store(time.Now().UnixNano())
			_ = to.SetWriteDeadline(time.Now().Add(idleTime))
			if _, err := to.Write(buf[:n]); err != nil {
				from.Close()
				to.Close()
				return
			}
			f.carried.Add(int64(n))
		}
		var silent net.Error
		switch {
		case err == nil:
		case errors.As(err, &silent) && silent.Timeout() && time.Since(time.Unix(0, p.last.Load())) < idleTime: // the other one sends
		case err == io.EOF:
			if half, ok := to.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
				return // the other one may still answer
			}
			to.Close()
			return
		default:
			from.Close()
			to.Close()
			return
		}
	}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	f.mu.Lock()
	open := f.open
	f.mu.Unlock()
	return []metric.Sample{
		metric.Gauge("muster_bytestreams_connections", "Open SOCKS5 file transfer proxy connections.", float64(open)),
		metric.Counter("muster_bytestreams_joined_total", "SOCKS5 bytestreams activated.", float64(f.joined.Load())),
		metric.Counter("muster_bytestreams_bytes_total", "Bytes relayed by the SOCKS5 file transfer proxy.", float64(f.carried.Load())),
	}
}
