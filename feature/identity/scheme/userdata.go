package scheme

import (
	"muster/feature/identity/scheme/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (f *Feature) UserData() []userdata.Kind {
	type data struct {
		UserID string `json:",omitempty"`
	}
	return []userdata.Kind{{Name: "user-id", Value: userdata.JSON(
		func(r fsm.Reader, who jid.JID, _ userdata.MapJID) (data, bool) {
			if id := state.UserID(r, who); id != who {
				return data{id.String()}, true
			}
			return data{}, false
		},
		func(who jid.JID, in data, _ userdata.MapJID) []*log.Entry {
			if in.UserID == "" {
				return nil
			}
			return []*log.Entry{state.UserIDEntry(who, in.UserID)}
		})}}
}
