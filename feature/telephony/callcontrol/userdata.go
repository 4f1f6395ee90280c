package callcontrol

import (
	"muster/feature/telephony/callcontrol/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (*Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "call forwarding", Value: userdata.JSON(getLineData, putLineData)}}
}

// lineData takes effect where the user has the same line and the number patterns permit the destination.
type lineData struct{ LineSettings map[string]state.Settings }

func getLineData(r fsm.Reader, who jid.JID, _ userdata.MapJID) (lineData, bool) {
	all := map[string]state.Settings{}
	for key := range state.Forwarding.Keys(r, who.String()) {
		all[key.Line] = state.Of(r, who, key.Line)
	}
	for key := range state.DoNotDisturb.Keys(r, who.String()) {
		all[key.Line] = state.Of(r, who, key.Line)
	}
	return lineData{all}, len(all) > 0
}

func putLineData(who jid.JID, in lineData, _ userdata.MapJID) (entries []*log.Entry) {
	for line, s := range in.LineSettings {
		entries = append(entries, state.ForwardingEntry(who, line, s.Forward), state.DoNotDisturbEntry(who, line, s.DoNotDisturb))
	}
	return entries
}
