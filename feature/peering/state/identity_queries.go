package state

import (
	"time"

	"muster/fsm"
)

// Created returns when a local account was created, on this cluster or on one that it has moved from.
func Created(r fsm.Reader, name string) time.Time {
	return time.UnixMilli(int64(Identity(r, name) >> tagBits))
}

// ReportsIdentities reports whether a peer has listed the identity of any user, which releases without cluster version 6 never do.
func ReportsIdentities(r fsm.Reader, id string) (found bool) {
	r.Scan(listedIdentities, []byte(id), nil, func(_, _ []byte) bool { found = true; return false })
	return found
}
