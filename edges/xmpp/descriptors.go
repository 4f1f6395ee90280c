package xmpp

import (
	"errors"
	"net"
	"syscall"

	"muster/internal/process/openfiles"
)

// takesReserve reports whether a connection that was just accepted has one of the
// last descriptors. Their numbers tell: the system gives out the lowest free one.
func takesReserve(c net.Conn, limit uint64) bool {
	return hasDescriptorAmongLast(c, openfiles.Reserve(limit), limit)
}

// takesStoreReserve is takesReserve for HTTPS requests.
func takesStoreReserve(c net.Conn, limit uint64) bool {
	return hasDescriptorAmongLast(c, openfiles.StoreReserve(limit), limit)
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
