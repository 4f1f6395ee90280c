package relay

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pion/logging"
	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"
	"golang.org/x/time/rate"

	"muster/internal/model/turnnode"
)

// realm is short, because every challenge carries it.
const realm = "muster"

var errTCPRelay = errors.New("TCP relaying (RFC 6062) is not supported")

// silent disables pion's log, which any sender could fill.
var silent = &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}

type credential struct{ username, owner, password string }

func (c credential) key() []byte { return turn.GenerateAuthKey(c.username, realm, c.password) }

// serve handles a link's messages until it ends.
func (s *Server) serve(conn endpoint, l link) {
	t := &transport{endpoint: conn, server: s, link: l, ended: make(chan struct{}), allocations: map[netip.AddrPort]*allocation{}}
	_, err := turn.NewServer(turn.ServerConfig{
		Realm: realm, LoggerFactory: silent, InboundMTU: maxPacket,
		AuthHandler: t.authenticate, QuotaHandler: t.withinQuota, EventHandler: t.events(),
		PacketConnConfigs: []turn.PacketConnConfig{{PacketConn: t, RelayAddressGenerator: t, PermissionHandler: t.permits}},
	})
	if err != nil {
		s.o.Logger.Error("turn_serve_failed", "error", err)
		return
	}
	<-t.ended
}

// authenticate returns the key with which pion verifies a request. Browsers cannot change the credential of an
// allocation, so that one stays valid for it after its expiry.
func (t *transport) authenticate(r *turn.RequestAttributes) (string, []byte, bool) {
	owner, password, expires := t.server.o.Credentials.Lookup(r.Username)
	t.credential = credential{r.Username, owner, password}
	a := t.allocationOf(t.client)
	continues := a != nil && a.credential == t.credential && r.Method != stun.MethodAllocate
	if password == "" || !continues && time.Now().After(expires) {
		t.server.o.Counters.BadCredentials.Add(1)
		return "", nil, false
	}
	return owner, t.credential.key(), true
}

// verified follows pion's integrity check. Pion ignores requests for an unknown allocation, as after a restart of the
// node. Error 437 saves the client the timeout (RFC 8656 section 5).
func (t *transport) verified(ok bool) {
	method := t.message.Type.Method
	if !ok {
		t.server.o.Counters.BadCredentials.Add(1)
	} else if method != stun.MethodAllocate && method != stun.MethodConnectionBind && t.allocationOf(t.client) == nil {
		m, err := stun.Build(&t.message, stun.NewType(method, stun.ClassErrorResponse), stun.CodeAllocMismatch, stun.MessageIntegrity(t.credential.key()))
		if err == nil {
			t.link.write(m.Raw, t.client)
		}
	}
}

func (t *transport) withinQuota(owner, _ string, _ net.Addr) bool {
	t.server.mu.Lock()
	defer t.server.mu.Unlock()
	return t.server.withinQuota(owner)
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

func (t *transport) permits(_ net.Addr, peer net.IP) bool {
	a, ip := t.allocationOf(t.client), addrOf(peer)
	if a == nil || !t.server.policy.Load().permits(ip) {
		t.server.o.Counters.Guarded.Add(1)
		return false
	}
	a.mu.RLock()
	defer a.mu.RUnlock()
	return len(a.peers) <= maxPeers && (a.permissions[ip] || len(a.permissions) < maxPeers)
}

func (t *transport) events() turn.EventHandler {
	update := func(client, relayed net.Addr, change func(*allocation)) {
		if a := t.allocationOf(addrPort(client)); a != nil && a.local.Port() == addrPort(relayed).Port() {
			a.mu.Lock()
			defer a.mu.Unlock()
			change(a)
		}
	}
	return turn.EventHandler{
		OnAuth: func(_, _ net.Addr, _, _, _, _ string, ok bool) { t.verified(ok) },
		OnPermissionCreated: func(client, _ net.Addr, _, _, _ string, relayed net.Addr, peer net.IP) {
			update(client, relayed, func(a *allocation) { a.permissions[addrOf(peer)] = true })
		},
		OnPermissionDeleted: func(client, _ net.Addr, _, _, _ string, relayed net.Addr, peer net.IP) {
			update(client, relayed, func(a *allocation) { delete(a.permissions, addrOf(peer)) })
		},
		OnChannelCreated: func(client, _ net.Addr, _, _, _ string, relayed, peer net.Addr, channel uint16) {
			update(client, relayed, func(a *allocation) { a.peers[channel], a.channels[addrPort(peer)] = addrPort(peer), channel })
		},
		OnChannelDeleted: func(client, _ net.Addr, _, _, _ string, relayed, peer net.Addr, channel uint16) {
			update(client, relayed, func(a *allocation) {
				delete(a.peers, channel)
				delete(a.channels, addrPort(peer))
			})
		},
	}
}

// AllocatePacketConn implements turn.RelayAddressGenerator.
func (t *transport) AllocatePacketConn(c turn.AllocateListenerConfig) (net.PacketConn, net.Addr, error) {
	s := t.server
	if c.UserID == "" { // pion is looking for a port for EVEN-PORT, and closes it at once
		conn, err := s.bind(s.o.Addresses[0].Local, func(port int) bool { return port%2 == 0 })
		if err != nil {
			return nil, nil, err
		}
		return conn, conn.LocalAddr(), nil
	}
	i := slices.IndexFunc(s.o.Addresses, func(a turnnode.Address) bool { return a.Local.Is4() == (c.Network == "udp4") })
	if i < 0 {
		return nil, nil, errRefused
	}
	a := &allocation{transport: t, client: t.client, credential: t.credential, requests: rate.NewLimiter(allocationRequests, 2*maxPeers),
		permissions: map[netip.Addr]bool{}, peers: map[uint16]netip.AddrPort{}, channels: map[netip.AddrPort]uint16{}}
	if err := s.register(a, s.o.Addresses[i].Local, c.RequestedPort); err != nil {
		return nil, nil, err
	}
	return a, net.UDPAddrFromAddrPort(netip.AddrPortFrom(s.o.Addresses[i].Public, a.local.Port())), nil
}

// AllocateListener implements turn.RelayAddressGenerator.
func (*transport) AllocateListener(turn.AllocateListenerConfig) (net.Listener, net.Addr, error) {
	return nil, nil, errTCPRelay
}

// AllocateConn implements turn.RelayAddressGenerator. Pion also calls it for a Connect request on a UDP allocation.
func (*transport) AllocateConn(turn.AllocateConnConfig) (net.Conn, error) { return nil, errTCPRelay }

// Validate implements turn.RelayAddressGenerator.
func (*transport) Validate() error { return nil }
