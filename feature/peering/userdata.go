package peering

import (
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (*Feature) UserData() []userdata.Kind {
	return userdata.Stays("it lists the users of other clusters")
}
