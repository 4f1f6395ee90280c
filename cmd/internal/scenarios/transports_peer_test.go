package scenarios_test

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/feature/peering"
	"muster/fsm/config"
	"muster/internal/admin/peeringapi"
	"muster/internal/jid"
	"muster/internal/network/peerlink"
	"muster/internal/operation"
	"muster/internal/testutil/simnet"
	"muster/router"
	"muster/router/stanza"
	codec "muster/router/wire"
)

// peerCluster is the far end of TestTransports for the peer link: a real cluster for pairing and the directory, whose
// router stream is simulated.
type peerCluster struct {
	far *farEnd

	mu    sync.Mutex
	up    bool
	conns []net.Conn
}

func peeringAt(n *node) *peering.Feature {
	for _, f := range n.features {
		if p, ok := f.(*peering.Feature); ok {
			return p
		}
	}
	panic("no peering feature")
}

func peerHost(id uint32, cluster string) string { return host(id) + "." + cluster + ".test" }

// onPeerNetwork has a node accept and dial peer connections.
func onPeerNetwork(t *testing.T, network *simnet.Net, name string) equipment {
	return func(n *node, env *router.Env) {
		identity, err := peerlink.NewIdentity([]byte(strings.Repeat(name, 32)), time.Now)
		if err != nil {
			t.Fatal(err)
		}
		f, self := peeringAt(n), network.Host(peerHost(n.id, name))
		env.Parts, n.leaderJobs = append(env.Parts, peering.Host{Identity: identity, Dial: self.Dial}), n.id == 1
		ln, err := self.Listen(peerHost(n.id, name) + ":1")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ln.Close() })
		config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return f.TLSConfig() }}
		go func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				go func() {
					if start := f.Admit(tls.Server(conn, config)); start != nil {
						start()
					} else {
						conn.Close()
					}
				}()
			}
		}()
	}
}

func newPeerWorld(t *testing.T, network *simnet.Net, name string, nodes uint32) *world {
	w := newCluster(t, nodes, onPeerNetwork(t, network, name))
	w.real = true
	(&office{world: w, t: t}).connected()
	t.Cleanup(w.close)
	return w
}

// pairWorlds peers the clusters a and b, and waits until a routes a user to b.
func pairWorlds(t *testing.T, a, b *world, user string) {
	for name, w := range map[string]*world{"a": a, "b": b} {
		for id := range w.nodes {
			w.must(config.SetEntry("peering.address", peerHost(id, name)+":1", id))
		}
	}
	token := peerOperation(t, b, "peer.invite", &peeringapi.Invite{LocalName: "b"}).(*peeringapi.Invitation)
	peerOperation(t, a, "peer.add", &peeringapi.Add{Address: token.Address, Token: token.Token, LocalName: "a"})
	for _, n := range a.nodes {
		for end := time.Now().Add(2 * time.Minute); !n.router.IsPeer(jid.MustParse(user + "@" + domain)); time.Sleep(5 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("the directory was not synchronized")
			}
		}
	}
}

func peerOperation(t *testing.T, w *world, name string, in any) any {
	all := peeringAt(w.node).Operations()
	out, err := all[slices.IndexFunc(all, func(op operation.Operation) bool { return op.Name == name })].Do(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func startPeer(t *testing.T, far *farEnd) transportRig {
	network, p := simnet.New(1), &peerCluster{far: far}
	near, other := newPeerWorld(t, network, "a", 2), newPeerWorld(t, network, "b", 1)
	peeringAt(other.node).HandleStream("router", p.serve)
	near.addUser("alice", false)
	other.addUser("bob", false)
	pairWorlds(t, near, other, "bob")
	return transportRig{near, "bob@" + domain, func(uint32) {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, conn := range p.conns {
			conn.Close()
		}
		p.up, p.conns = true, nil
	}}
}

// serve acknowledges each stanza as far decides.
func (p *peerCluster) serve(_ peering.Peer, conn net.Conn) {
	const accepted, deferred, refused = 0, 1, 2
	p.mu.Lock()
	up := p.up
	p.conns = append(p.conns, conn)
	p.mu.Unlock()
	write := func(kind byte, body []byte) { _, _ = conn.Write(codec.AppendText([]byte{kind}, body)) } // else the next read fails
	if !up {
		return
	}
	write('H', nil)
	var deferrals uint64
	for r := bufio.NewReader(conn); ; {
		kind, _ := r.ReadByte()
		size, err := binary.ReadUvarint(r)
		frame := codec.Reader{B: make([]byte, size)}
		if _, cut := io.ReadFull(r, frame.B); err != nil || cut != nil {
			return
		}
		if kind != 'S' {
			write('P', nil)
			continue
		}
		seq, known := frame.Uvarint(), frame.Uvarint()
		frame.Next(17) // the transfer ID and flags
		message, _ := stanza.ParsePacket(frame.B)
		body, _ := message.Child(stanza.NSClient, "body")
		reaction, outcome := refuseForNow, byte(accepted) // for those that were sent behind a deferred one
		if known == deferrals {
			reaction = p.far.react(message.Element(body).Text())
		}
		switch reaction {
		case goSilent:
			_, _ = io.Copy(io.Discard, r) // until it is closed
			return
		case refuseForNow:
			deferrals, outcome = deferrals+1, deferred
		case refuseForGood, refuseTooLarge:
			outcome = refused
		}
		write('A', append(binary.AppendUvarint(nil, seq), outcome))
	}
}
