package state

import (
	"time"

	"muster/fsm"
	"muster/internal/operation"
)

// laterRevocation is fsm.Module.Revoked.
func laterRevocation(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	switch {
	case c.Table == ended && c.After != nil:
		key := ended.KeyOf(c)
		return fsm.Revokes("", "", EndEntry(key.Session, time.Unix(key.Until, 0)))
	case c.Table == tokens && c.After == nil: // also with its owner's deletion, since a leaver may have a copy
		if row, _ := tokens.Before(c); tokens.Has(h.Restored, tokens.KeyOf(c)) {
			return fsm.Revokes(row.Token.GetName(), "the API token was revoked", RevokeEntry(row.Token.GetName()))
		}
	case c.Table == roles:
		name := h.JID(roles.KeyOf(c))
		role, _ := roles.After(c)
		switch had := Direct(h.Restored, name); {
		case name == "" || had == "":
		case had != operation.Role(role):
			return fsm.Revokes(name, "the role "+string(had)+" was removed", SetEntry(name, ""))
		case c.Before == nil && roles.KeyOf(c) != name: // the row has only followed a rename
			return fsm.Revokes("", "", SetEntry(name, had))
		default:
			return fsm.Revokes(name, "the role was given back", SetEntry(name, had))
		}
	case c.Table == TOTPTable && c.After != nil:
		name := h.JID(TOTPTable.KeyOf(c))
		before, _ := TOTPTable.Before(c)
		row, _ := TOTPTable.After(c)
		if name == "" || row.Generation == before.Generation || row.Generation == TOTPOf(h.Restored, name).Generation {
			return none
		}
		r := fsm.Revokes(name, "a TOTP second factor was enrolled or removed", RemoveTOTPEntry(name))
		if len(row.Seed) > 0 {
			r.Entries = append(r.Entries, EnrollEntry(name, row.Seed, row.LastStep))
		}
		return r
	}
	return none
}
