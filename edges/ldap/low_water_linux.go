package ldap

import (
	"net"
	"syscall"
)

// setLowWater makes the kernel report a connection as readable only once it has so many bytes. Otherwise each packet
// wakes Go's network poller, even while no goroutine reads.
func setLowWater(c net.Conn, bytes int) error {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}

	var refusal error
	err = raw.Control(func(fd uintptr) {
		refusal = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT, bytes)
	})
	if err != nil {
		return err
	}
	return refusal
}
