package main

import (
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
)

func TestShortNamesWithTwoDomains(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		s := r.shell()
		s.must("domain", "add", "second.test")
		for _, name := range []string{"alice@x.test", "alice@second.test", "bob@second.test"} {
			r.createUser(name, "")
		}

		contains(t, s.must("user", "show", "bob"), "bob@second.test")
		s.must("user", "disable", "bob")
		s.fails(fault.BadRequest, "alice@second.test", "user", "disable", "alice")
		s.fails(fault.BadRequest, "write name@domain", "user", "create", "carol")
	})
}
