//go:build !linux

package ldap

import "net"

// setLowWater has an effect only on Linux.
func setLowWater(net.Conn, int) error { return nil }
