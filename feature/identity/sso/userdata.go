package sso

import (
	"muster/feature/identity/sso/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer. Sessions are credentials, and stay behind.
func (f *Feature) UserData() []userdata.Kind {
	type data struct {
		SSOBindings []*state.Binding `json:",omitempty"`
	}
	return []userdata.Kind{{Name: "single sign-on subjects", Value: userdata.JSON(
		func(r fsm.Reader, who jid.JID, _ userdata.MapJID) (data, bool) {
			all := state.Bindings(r, who.String())
			return data{all}, len(all) > 0
		},
		func(who jid.JID, in data, _ userdata.MapJID) []*log.Entry {
			if len(in.SSOBindings) == 0 {
				return nil
			}
			return []*log.Entry{state.BindEntry(who.String(), "", in.SSOBindings...)}
		})}}
}
