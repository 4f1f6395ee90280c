package media

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"muster/internal/fault"
	"muster/internal/network/rawudp"
	"muster/internal/network/sockets"
)

// PortsPerCall is the size of a call's block of ports: RTP and RTCP for the trunk, one port for the client, and one
// that keeps RTP ports even.
const PortsPerCall = 4

// Offsets within a block.
const (
	trunkRTP = iota
	trunkRTCP
	clientPort
	socketsPerCall
)

// Ports is an inclusive range of UDP ports.
type Ports struct{ First, Last uint16 }

// ParsePorts reads a range of the form FIRST-LAST that has room for at least one call.
func ParsePorts(text string) (Ports, error) {
	from, to, _ := strings.Cut(text, "-")
	first, firstErr := strconv.ParseUint(strings.TrimSpace(from), 10, 16)
	last, lastErr := strconv.ParseUint(strings.TrimSpace(to), 10, 16)
	p := Ports{uint16(first), uint16(last)}
	if firstErr != nil || lastErr != nil || first < minPort || p.Calls() == 0 {
		return Ports{}, fmt.Errorf("enter a range of ports from %d to 65535 with %d ports per call, such as 16384-20383", minPort, PortsPerCall)
	}
	return p, nil
}

func (p Ports) base() int { return (int(p.First) + 1) &^ 1 }

// Calls returns the number of concurrent calls that fit in the range.
func (p Ports) Calls() int { return max(0, int(p.Last)+1-p.base()) / PortsPerCall }

// ForClients reports whether calls use a port for their client leg.
func (p Ports) ForClients(port uint16) bool {
	offset := int(port) - p.base()
	return offset >= 0 && offset/PortsPerCall < p.Calls() && offset%PortsPerCall == clientPort
}

// socket is a bound UDP port.
type socket struct {
	rawudp.Socket
	conn    sockets.UDPConn
	address netip.AddrPort
}

// block holds the sockets of a call, by offset.
type block [socketsPerCall]socket

func (k *block) close() {
	for _, s := range k {
		if s.conn != nil {
			s.conn.Close()
		}
	}
}

func bindBlock(o Options, first int) (k block, _ error) {
	trunk := cmp.Or(o.Trunk, o.Local)
	for i, ip := range [...]netip.Addr{trunkRTP: trunk, trunkRTCP: trunk, clientPort: o.Local} {
		address := netip.AddrPortFrom(ip.Unmap(), uint16(first+i))
		conn, err := sockets.ListenUDP(address.String())
		if err != nil {
			k.close()
			return block{}, err
		}
		markAsVoice(conn, ip)
		k[i] = socket{rawudp.Wrap(conn), conn, address}
	}
	return k, nil
}

// markAsVoice sets DSCP 46 (expedited forwarding, RFC 4594 section 4.1), as phones do. A call also works without it.
func markAsVoice(conn sockets.UDPConn, ip netip.Addr) {
	const trafficClass = 46 << 2
	switch udp, ok := conn.(*net.UDPConn); {
	case ok && ip.Unmap().Is4():
		_ = ipv4.NewConn(udp).SetTOS(trafficClass)
	case ok:
		_ = ipv6.NewConn(udp).SetTrafficClass(trafficClass)
	}
}

// allocate binds the next free block. The kernel is the only record of which ports are in use.
func (b *Bridge) allocate(o Options) (block, error) {
	if !o.Local.IsValid() || o.Local.IsUnspecified() || o.Trunk.IsUnspecified() {
		return block{}, failure(nil, fault.Unavailable, "the node has no IP address for media")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for range o.Ports.Calls() {
		index := b.next % o.Ports.Calls()
		b.next = index + 1
		k, err := bindBlock(o, o.Ports.base()+index*PortsPerCall)
		if err == nil {
			return k, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return k, failure(err, fault.Unavailable, "the node cannot open a media port")
		}
	}
	return block{}, failure(ErrNoPorts, fault.Overloaded, "all media ports of the node are in use")
}

// Probe reports why a call with these options could not be opened.
func Probe(o Options) error {
	k, err := new(Bridge).allocate(o)
	k.close()
	return err
}
