// Package openfiles divides a node's limit on open files between its clients and its stores.
//
// Invariant: clients never get the last descriptors, because a store that cannot open its next file ends the process.
package openfiles

import (
	"math"
	"syscall"
)

const (
	minReserve   = 64
	storeFiles   = 4*256 + minReserve/2 // four stores with up to 256 open tables each, most of them only under load
	reserveShare = 32
)

// Limit returns how many file descriptors the process may have now.
func Limit() uint64 {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return math.MaxUint64
	}
	return l.Cur
}

// Reserve returns how many descriptors XMPP clients must leave.
func Reserve(limit uint64) uint64 { return 2 * StoreReserve(limit) }

// StoreReserve returns how many descriptors HTTPS requests must leave. They may use the rest of Reserve, so that a full
// node still answers probes.
func StoreReserve(limit uint64) uint64 {
	return min(max(limit/reserveShare, minReserve)/2, storeFiles)
}
