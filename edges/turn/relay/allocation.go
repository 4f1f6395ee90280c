package relay

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/internal/network/rawudp"
)

// minCharge is what a packet costs at least, in bytes, so that the bandwidth quotas also bound the packet rate.
const minCharge = 64

// allocation is a relay port. Pion uses it as a net.PacketConn for Send and Data indications.
type allocation struct {
	net.PacketConn
	socket        rawudp.Socket
	transport     *transport
	client, local netip.AddrPort
	credential    credential
	owner         *owner
	requests      *rate.Limiter
	deleted       atomic.Bool                     // by pion
	frame         [channelHeader + maxPacket]byte // read buffer

	// Copies of pion's tables, maintained by its events.
	mu          sync.RWMutex
	permissions map[netip.Addr]bool
	peers       map[uint16]netip.AddrPort
	channels    map[netip.AddrPort]uint16
}

// charge reports whether a payload is within the bandwidth quotas.
func (a *allocation) charge(size int) bool {
	s, now, cost := a.transport.server, time.Now(), max(size, minCharge)
	switch {
	case !a.owner.bandwidth.AllowN(now, cost):
		s.o.Counters.UserRate.Add(1)
	case !s.bandwidth.AllowN(now, cost):
		s.o.Counters.NodeRate.Add(1)
	default:
		s.o.Counters.Bytes.Add(uint64(size))
		return true
	}
	return false
}

func (a *allocation) sendToPeer(payload []byte, peer netip.AddrPort) {
	s := a.transport.server
	if to, _, ok := s.policy.Load().route(peer, s.allocated); !ok {
		s.o.Counters.Guarded.Add(1)
	} else if a.charge(len(payload)) {
		a.socket.Write(payload, to)
	}
}

func (a *allocation) sendOnChannel(channel uint16, payload []byte) {
	a.mu.RLock()
	peer, ok := a.peers[channel]
	a.mu.RUnlock()
	if ok {
		a.sendToPeer(payload, peer)
	}
}

// WriteTo implements net.PacketConn.
func (a *allocation) WriteTo(payload []byte, peer net.Addr) (int, error) {
	a.sendToPeer(payload, addrPort(peer))
	return len(payload), nil
}

// ReadFrom implements net.PacketConn. It forwards packets of peers that have a channel, and returns the others.
func (a *allocation) ReadFrom(b []byte) (int, net.Addr, error) {
	s, payload := a.transport.server, a.frame[channelHeader:]
	for {
		n, from, err := a.socket.Read(payload)
		if errors.Is(err, net.ErrClosed) && a.deleted.Load() {
			// On an error, pion deletes by client address, which by now may belong to the client's next allocation.
			runtime.Goexit()
		}
		if err != nil {
			return 0, nil, err
		}
		_, peer, ok := s.policy.Load().route(from, s.allocated)
		a.mu.RLock()
		channel, bound := a.channels[peer]
		permitted := bound || a.permissions[peer.Addr()]
		a.mu.RUnlock()
		if !ok || !permitted || n >= maxPacket || !a.charge(n) {
			continue
		}
		if !bound {
			return copy(b, payload[:n]), net.UDPAddrFromAddrPort(peer), nil
		}
		binary.BigEndian.PutUint32(a.frame[:], uint32(channel)<<16|uint32(n))
		clear(payload[n:padded(n)])
		a.transport.link.write(a.frame[:channelHeader+padded(n)], a.client)
	}
}

// Close implements net.PacketConn.
func (a *allocation) Close() error {
	a.deleted.Store(true)
	a.release()
	return nil
}
