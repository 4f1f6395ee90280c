package tlspolicy

import (
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxLimited bounds the peers that a node remembers: a client for each user of a large cluster.
	maxLimited = 20_000
	// maxRefused bounds the refused clients separately, because one packet from anyone makes such an entry.
	maxRefused = 1000
	maxNames   = 3   // of one entry: users share an IP address behind NAT
	maxName    = 200 // bytes
	// Retention is how long a peer is listed after its last handshake.
	Retention = 30 * 24 * time.Hour
)

// LimitedPeer is a client or server that does not meet every profile.
type LimitedPeer struct {
	Service string    `json:"service,omitempty"` // the listener; empty for a server that this node connects to
	Address string    `json:"address"`           // a client's IP address, or a server's host and port
	Names   []string  `json:"names,omitempty"`   // who logged in
	Uses    string    `json:"uses"`              // the negotiated version and suite, or the version of a refused client
	Fails   []Profile `json:"fails"`
	Refused bool      `json:"refused,omitempty"` // by the profile that was in force, or by FIPS mode
	Seen    time.Time `json:"seen"`

	remote string // IP address and port of the last connection
}

type peerKey struct {
	service, address       string
	modern, fips, fipsMode bool // it fails that profile; always false for a server, whose last handshake alone counts
}

type limitedPeers struct {
	mu       sync.Mutex
	accepted map[peerKey]*LimitedPeer
	refused  map[peerKey]*LimitedPeer
	byRemote map[string]*LimitedPeer
}

func describe(s tls.ConnectionState) string {
	return tls.VersionName(s.Version) + " " + tls.CipherSuiteName(s.CipherSuite)
}

// noteClient records a handshake at a listener.
func (p *Policy) noteClient(raw net.Conn, peer LimitedPeer) {
	if p == nil || len(peer.Fails) == 0 {
		return
	}
	peer.remote = raw.RemoteAddr().String()
	peer.Address, _, _ = net.SplitHostPort(peer.remote)
	fails := func(profile Profile) bool { return slices.Contains(peer.Fails, profile) }
	p.limited.put(peerKey{peer.Service, peer.Address, fails(Modern), fails(FIPS), fails(FIPSMode)}, peer)
}

func newestVersion(hello *tls.ClientHelloInfo) (newest uint16) {
	for _, v := range hello.SupportedVersions {
		if v <= tls.VersionTLS13 { // higher values are GREASE (RFC 8701)
			newest = max(newest, v)
		}
	}
	return newest
}

// noteServer records a completed outbound handshake. A server reveals only its choice, not what else it supports.
func (p *Policy) noteServer(address string, s tls.ConnectionState) {
	if p == nil {
		return
	}
	peer := LimitedPeer{Address: address, Uses: describe(s),
		Fails: slices.DeleteFunc(slices.Clone(Strict), func(profile Profile) bool { return profile.allows(s) })}
	if !usedEMS(s) {
		peer.Fails = append(peer.Fails, FIPSMode)
	}
	p.limited.put(peerKey{address: peer.Address}, peer)
}

// put replaces an entry but keeps its names, or deletes it if the peer meets every profile.
func (l *limitedPeers) put(key peerKey, peer LimitedPeer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accepted == nil {
		l.accepted, l.refused, l.byRemote = map[peerKey]*LimitedPeer{}, map[peerKey]*LimitedPeer{}, map[string]*LimitedPeer{}
	}
	list, limit := l.accepted, maxLimited
	if peer.Refused {
		list, limit = l.refused, maxRefused
	}
	for _, from := range []map[peerKey]*LimitedPeer{l.accepted, l.refused} {
		if old := from[key]; old != nil {
			peer.Names = old.Names
			l.remove(from, key)
		}
	}
	if len(peer.Fails) == 0 {
		return
	}
	if len(list) >= limit {
		l.evict(list)
	}
	peer.Seen, list[key] = time.Now(), &peer
	if peer.remote != "" {
		l.byRemote[peer.remote] = &peer
	}
}

func (l *limitedPeers) remove(list map[peerKey]*LimitedPeer, key peerKey) {
	if old := list[key]; l.byRemote[old.remote] == old {
		delete(l.byRemote, old.remote)
	}
	delete(list, key)
}

// evict removes the oldest of a few arbitrary entries, so that a handshake never scans the list.
func (l *limitedPeers) evict(list map[peerKey]*LimitedPeer) {
	var oldest peerKey
	n := 0
	for key, peer := range list {
		if n == 0 || peer.Seen.Before(list[oldest].Seen) {
			oldest = key
		}
		if n++; n == 16 {
			break
		}
	}
	l.remove(list, oldest)
}

// Identify records who authenticated on the inbound connection from remote, an IP address and port.
func (p *Policy) Identify(remote, name string) {
	if p == nil {
		return
	}
	name = strings.ToValidUTF8(name[:min(len(name), maxName)], "")
	p.limited.mu.Lock()
	defer p.limited.mu.Unlock()
	if peer := p.limited.byRemote[remote]; peer != nil && !slices.Contains(peer.Names, name) {
		peer.Names = append([]string{name}, peer.Names[:min(len(peer.Names), maxNames-1)]...)
	}
}

// LimitedPeers returns the peers seen within Retention that do not meet every profile, in no order.
func (p *Policy) LimitedPeers() (all []LimitedPeer) {
	p.limited.mu.Lock()
	defer p.limited.mu.Unlock()
	for _, list := range []map[peerKey]*LimitedPeer{p.limited.accepted, p.limited.refused} {
		for _, peer := range list {
			if time.Since(peer.Seen) < Retention {
				all = append(all, *peer)
			}
		}
	}
	return all
}
