package state

import (
	peering "muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/user"
)

// DisplayName returns the display name of a user of this cluster or a peer; "" if there is none.
func DisplayName(r fsm.Reader, who string) string {
	if u, local := user.Get(r, who); local {
		return u.DisplayName
	}

	name, _ := peering.DisplayName(r, who)
	return name
}
