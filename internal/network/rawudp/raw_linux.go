//go:build (amd64 || arm64) && !race

package rawudp

import (
	"encoding/binary"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"unsafe"

	"muster/internal/network/sockets"
)

// rawSocket uses raw system calls, for the reason given in package rawio. The race detector needs the ordinary ones.
type rawSocket struct {
	raw     syscall.RawConn
	in, out datagram
	writing sync.Mutex
}

// datagram is the state of one read or write, so that a call allocates nothing.
type datagram struct {
	try     func(fd uintptr) (done bool)
	buf     []byte
	address sockaddr
	n       uintptr
	errno   syscall.Errno
}

// sockaddr is a sockaddr_in or sockaddr_in6.
type sockaddr [syscall.SizeofSockaddrInet6]byte

func (a *sockaddr) get() netip.AddrPort {
	port := binary.BigEndian.Uint16(a[2:])
	if binary.NativeEndian.Uint16(a[:]) == syscall.AF_INET {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(a[4:])), port)
	}
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(a[8:])).Unmap(), port)
}

func sockaddrOf(to netip.AddrPort) (a sockaddr) {
	binary.BigEndian.PutUint16(a[2:], to.Port())
	if ip := to.Addr().As16(); to.Addr().Is4() {
		binary.NativeEndian.PutUint16(a[:], syscall.AF_INET)
		copy(a[4:], ip[12:])
	} else {
		binary.NativeEndian.PutUint16(a[:], syscall.AF_INET6)
		copy(a[8:], ip[:])
	}
	return a
}

// Wrap returns the socket of conn. Closing conn ends a Read.
func Wrap(conn sockets.UDPConn) Socket {
	udp, ok := conn.(*net.UDPConn)
	if !ok {
		return portableSocket{conn}
	}
	raw, _ := udp.SyscallConn() // fails only for nil
	s := &rawSocket{raw: raw}
	s.in.try, s.out.try = s.in.receive, s.out.send
	return s
}

func (d *datagram) receive(fd uintptr) bool {
	size := uint32(len(d.address))
	for d.errno = syscall.EINTR; d.errno == syscall.EINTR; {
		d.n, _, d.errno = syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(d.buf))), uintptr(len(d.buf)), 0,
			uintptr(unsafe.Pointer(&d.address)), uintptr(unsafe.Pointer(&size)))
	}
	return d.errno != syscall.EAGAIN
}

func (d *datagram) send(fd uintptr) bool {
	_, _, _ = syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(d.buf))), uintptr(len(d.buf)), 0,
		uintptr(unsafe.Pointer(&d.address)), uintptr(len(d.address)))
	return true
}

func (s *rawSocket) Read(b []byte) (int, netip.AddrPort, error) {
	s.in.buf = b
	if err := s.raw.Read(s.in.try); err != nil {
		return 0, netip.AddrPort{}, err
	}
	if s.in.errno != 0 {
		return 0, netip.AddrPort{}, s.in.errno
	}
	return int(s.in.n), s.in.address.get(), nil
}

// Write drops the packet on an error or a full buffer. Waiting for one unreachable peer would stall all UDP clients.
func (s *rawSocket) Write(b []byte, to netip.AddrPort) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.out.buf, s.out.address = b, sockaddrOf(to)
	_ = s.raw.Write(s.out.try)
}
