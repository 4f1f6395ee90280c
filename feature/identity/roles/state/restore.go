package state

import (
	"encoding/binary"
	"time"

	"muster/feature/identity/roles/state/rolespb"
	"muster/fsm"
	"muster/internal/operation"
)

// laterRevocation is fsm.Module.Revoked.
func laterRevocation(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	switch name := h.JID(string(c.Key)); {
	case c.Table == ended && c.After != nil:
		return fsm.Revokes("", "", EndEntry(c.Key[8:], time.Unix(int64(binary.BigEndian.Uint64(c.Key)), 0)))
	case c.Table == tokens && c.After == nil: // also with its owner's deletion, since a leaver may have a copy
		if _, restored := h.Restored.Get(tokens, c.Key); restored {
			t := decodeToken(c.Key, c.Before)
			return fsm.Revokes(t.Name, "the API token was revoked", RevokeEntry(t.Name))
		}
	case name == "":
	case c.Table == roles:
		switch had := Direct(h.Restored, name); had {
		case "":
		case operation.Role(c.After):
			if c.Before != nil || string(c.Key) == name { // else the row has only followed a rename
				return fsm.Revokes(name, "the role was given back", SetEntry(name, had))
			}
			return fsm.Revokes("", "", SetEntry(name, had))
		default:
			return fsm.Revokes(name, "the role "+string(had)+" was removed", SetEntry(name, ""))
		}
	case c.Table == TOTPTable && c.After != nil:
		var row rolespb.TOTPRow
		fsm.Decode(TOTPTable, c.After, &row)
		if row.Generation == DecodeTOTP(c.Before).Generation || row.Generation == TOTPOf(h.Restored, name).Generation {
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
