package state_test

import (
	"testing"

	"muster/feature/identity/groups/state"
	roles "muster/feature/identity/roles/state"
	"muster/fsm"
	"muster/internal/operation"
)

// TestRestoreRepeatsTheLossOfARole replays a later change on the earlier state, as a restore does.
func TestRestoreRepeatsTheLossOfARole(t *testing.T) {
	const id = "local:support"
	for table, later := range map[fsm.AnyTable]state.Update{
		state.Members: {ID: id, Remove: people[:1]},
		state.Groups:  {ID: id, Role: new(operation.Role)},
	} {
		restored, live := rig(t), rig(t)
		grant := state.Update{ID: id, Name: "support", Role: new(operation.HelpDesk), Put: state.Plain(people[0])}
		restored.Must(grant.Entry())
		live.Must(grant.Entry())
		c := fsm.Change{Table: table, Key: []byte(id)}
		if table == state.Members {
			c.Key = state.Members.EncodeKey(state.MemberKey{Group: id, JID: people[0]})
		}
		c.Before, _ = table.Bytes().Get(live.M, c.Key)
		live.Must(later.Entry())
		c.After, _ = table.Bytes().Get(live.M, c.Key)
		r := state.Module().Revoked(fsm.History{Restored: restored.M, Later: live.M, JID: func(name string) string { return name }}, c)
		if len(r.Entries) == 0 || roles.Get(restored.M, people[0]) != operation.HelpDesk {
			t.Fatalf("%s: %+v", table.Name(), r)
		}
		if restored.Must(r.Entries...); roles.Get(restored.M, people[0]) != "" {
			t.Errorf("%s: the restore revives the role", table.Name())
		}
	}
}
