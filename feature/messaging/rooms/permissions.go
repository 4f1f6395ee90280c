package rooms

import (
	"slices"
	"strings"

	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/router/stanza"
)

// Values of Config.MentionAll and Config.Pin.
const (
	byModerators = iota
	byParticipants
	byNobody
)

var grantNames = []string{"moderators", "participants", "none"}

func (r role) granted(to uint32) bool {
	return to == byModerators && r == moderator || to == byParticipants && r >= participant
}

// permission is a room option that grants a right to a role.
type permission struct {
	field, label string
	value        *uint32
}

func permissions(cfg *state.Config) []permission {
	return []permission{
		{"mentions#channel", "Who may notify everybody with @all and @here", &cfg.MentionAll}, // the field of XEP-0513
		{"{urn:muster:rooms}pin", "Who may pin messages", &cfg.Pin},
	}
}

// storesPins reports whether the cluster version stores pins and permissions.
func storesPins(r fsm.Reader) bool {
	return cluster.AtLeast(r, state.PinsSince)
}

// setPermission changes a permission to one of grantNames. An empty name changes nothing.
func setPermission(r fsm.Reader, value *uint32, name string) error {
	switch i := slices.Index(grantNames, name); {
	case name == "" || i == int(*value):
	case i < 0:
		return fault.New(fault.NotAcceptable, "room.configure", name, "the permission must be one of "+strings.Join(grantNames, ", "))
	case !storesPins(r):
		return fault.New(fault.NotAcceptable, "room.configure", name, "this permission requires cluster version 6; run muster cluster version raise")
	default:
		*value = uint32(i)
	}
	return nil
}

// writePermissions adds the permissions to a form, with options if it can be submitted.
func writePermissions(b *stanza.Builder, cfg *state.Config, options ...string) {
	for _, p := range permissions(cfg) {
		choice(b, "list-single", p.field, p.label, options, grantNames[min(*p.value, byNobody)])
	}
}
