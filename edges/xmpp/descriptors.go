package xmpp

import (
	"errors"
	"math"
	"net"
	"syscall"
)

// Clients leave a share of the file descriptors to the node's stores and links, because a store that cannot open its
// next file ends the process. The four stores keep up to 256 tables open each, and open most of them only under load.
const (
	minDescriptorReserve = 64
	maxDescriptorReserve = 1024 + minDescriptorReserve
	descriptorShare      = 32
)

func descriptorReserve(limit uint64) uint64 {
	return min(max(limit/descriptorShare, minDescriptorReserve), maxDescriptorReserve)
}

// descriptorLimit is how many file descriptors the process may have now.
func descriptorLimit() uint64 {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return math.MaxUint64
	}
	return l.Cur
}

// takesReserve reports whether a connection that was just accepted has one of the
// last descriptors. Their numbers tell: the system gives out the lowest free one.
func takesReserve(c net.Conn, limit uint64) bool {
	return hasDescriptorAmongLast(c, descriptorReserve(limit), limit)
}

// takesStoreReserve is takesReserve for HTTPS requests. They may use half of the reserve, so that a full node still
// answers probes.
func takesStoreReserve(c net.Conn, limit uint64) bool {
	return hasDescriptorAmongLast(c, descriptorReserve(limit)/2, limit)
}

func hasDescriptorAmongLast(c net.Conn, count, limit uint64) (has bool) {
	_ = withDescriptor(c, func(fd uintptr) { has = uint64(fd)+count >= limit })
	return has
}

var errNoDescriptor = errors.New("the connection has no file descriptor")

// withDescriptor calls fn with a connection's file descriptor.
func withDescriptor(c net.Conn, fn func(fd uintptr)) error {
	s, ok := c.(syscall.Conn)
	if !ok {
		return errNoDescriptor
	}

	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(fn)
}
