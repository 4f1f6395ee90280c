package state_test

import (
	"strings"
	"testing"

	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/log"
)

func TestRestoreRepeatsTheRemovalOfAGroup(t *testing.T) {
	add := func(id string) *log.Entry { return state.SetEntry(state.Change{Room: lobby, AddGroup: id}) }
	remove := func(id string) *log.Entry { return state.SetEntry(state.Change{Room: lobby, RemoveGroup: id}) }
	for name, tc := range map[string]struct {
		later []*log.Entry
		want  string
	}{
		"removed":        {[]*log.Entry{remove("ops")}, ""},
		"added again":    {[]*log.Entry{remove("ops"), add("ops")}, "ops"},
		"another added":  {[]*log.Entry{add("legal")}, "ops"},
		"room destroyed": {[]*log.Entry{state.DestroyEntry(lobby)}, "ops"},
	} {
		t.Run(name, func(t *testing.T) {
			restored, live := rig(t), rig(t)
			room := state.Change{Room: lobby, Config: &state.Config{MembersOnly: true}, AddGroup: "ops"}
			restored.Must(state.SetEntry(room))
			live.Must(state.SetEntry(room))

			var changes []fsm.Change
			var repeated []*log.Entry
			live.M.OnApply(func(_ uint64, applied []fsm.Change) { changes = applied })
			for _, e := range tc.later {
				live.Must(e)
				for _, c := range changes {
					r := state.Module().Revoked(fsm.History{Restored: restored.M, Later: live.M}, c)
					repeated = append(repeated, r.Entries...)
				}
			}

			for _, e := range repeated {
				restored.Must(e)
			}
			if got := strings.Join(state.GroupsOf(restored.M, lobby), " "); got != tc.want {
				t.Errorf("the room has the groups %q, want %q", got, tc.want)
			}
		})
	}
}
