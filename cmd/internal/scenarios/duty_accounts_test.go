package scenarios_test

import (
	"fmt"
	"testing"

	"muster/feature/operations/migration"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
)

const searchDesk = "<iq type='set' id='s' to='search." + domain + "'><query xmlns='jabber:iq:search'><nick>%s</nick><groups xmlns='" + nsGroups + "'/></query></iq>"

func TestDutyIsNoUser(t *testing.T) {
	withDuty(t, "in counts, lists and exports", func(m dutyRig) {
		state, listed := m.living().machine, 0
		user.Scan(state, "", "", func(u user.User) bool {
			m.lacks(u.Name, deskJID)
			listed++
			return true
		})
		if user.Count(state) != listed {
			m.t.Errorf("%d users are counted, and %d listed", user.Count(state), listed)
		}

		m.step("do duty.delete duty=" + deskJID)
		if user.Count(state) != listed {
			m.t.Errorf("%d users are counted after the duty's deletion, want %d", user.Count(state), listed)
		}
	})

	withDuty(t, "its domain cannot be removed", func(m dutyRig) {
		m.must(config.AddDomainEntry("branch.example"))
		m.step("do duty.create duty=desk@branch.example name=Branch group=Team")
		results, _ := m.Propose(m.t.Context(), config.RemoveDomainEntry("branch.example"))
		m.has(fmt.Sprint(results[0].Err), "the domain has the duty desk@branch.example")
	})

	withDuty(t, "it joins no room", func(m dutyRig) {
		const reason = "a duty cannot join a room"
		m.room = roomAt(m.t, m.world, 3)
		m.has(m.mediate("alice", "invite", deskJID), reason)
		m.has(m.admin("alice", "set", "jid='"+deskJID+"' affiliation='member'"), reason)
		m.has(m.send("alice", "<message to='%s'><x xmlns='jabber:x:conference' jid='%s'/></message>", deskJID, m.room), reason)
	})

	for name, deleted := range map[string]bool{"a duty's JID": false, "a deleted duty's JID": true} {
		withDuty(t, "no user gets "+name, func(m dutyRig) {
			const reason = "is or was the JID of a duty"
			if deleted {
				m.step("do duty.delete duty=" + deskJID)
			}

			for _, op := range []string{"user.import-check", "user.import"} {
				_, err := m.tryOperation(op, &migration.Piece{User: deskJID})
				m.has(fmt.Sprint(err), reason)
			}
			if results, _ := m.Propose(m.t.Context(), user.RenameEntry(at("erin"), deskJID)); !fault.Is(results[0].Err, fault.Conflict) {
				m.t.Errorf("a rename: %v", results[0].Err)
			}

			m.setLDAPUsers(ldapEntry("1", "desk"), ldapEntry("2", "pat"))
			m.wantAnswer("created: 1, updated: 0, renamed: 0, skipped: 1", "directory.sync-users")
			m.wantAnswer(reason, "directory.users")

			m.setLDAPUsers(ldapEntry("2", "desk"))
			m.wantAnswer("renamed: 0, skipped: 1", "directory.sync-users")
			m.wantAnswer(reason, "directory.users")
		})
	}
}

func TestDutyInSearch(t *testing.T) {
	withDuty(t, "users of every domain find it", func(m dutyRig) {
		m.must(config.AddDomainEntry("branch.example"))
		m.step("do duty.create duty=cardio@branch.example name=Cardiologist_on_call group=Team")
		m.has(m.send("alice", searchDesk, "desk"), deskJID)
		m.has(m.send("alice", searchDesk, "call cardiologist"), "cardio@branch.example")
		m.has(m.send("alice", "<message type='chat' id='1' to='cardio@branch.example'><body>first</body></message>"), "<invite")

		m.steps("do duty.set duty="+deskJID+" name=Reception", "do duty.delete duty="+deskJID)
		m.lacks(m.send("alice", searchDesk, "reception"), deskJID)
	})

	withDuty(t, "not behind a wall", func(m dutyRig) {
		m.wallBetween("alice", "carol")
		m.lacks(m.send("alice", searchDesk, "desk"), deskJID)
		m.has(m.send("erin", searchDesk, "desk"), deskJID)
	})

	withDuty(t, "its holders are no visible group", func(m dutyRig) {
		m.step("set search.groups *")
		m.has(m.send("alice", searchDesk, "team"), "<group ")
		m.lacks(m.send("alice", searchDesk, "holders"), "<group ")
		m.lacks(m.send("bob", "<iq type='get' id='g'><groups xmlns='%s'/></iq>", nsGroups), "holders", commandRefused)
	})
}
