package scenarios_test

import (
	"testing"
	"time"

	groups "muster/feature/identity/groups/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/internal/jid"
)

// ruleRoom sets rooms.for_groups, and makes the room with a local part the rig's.
func (m *mucRig) ruleRoom(rule, local string) rooms.Room {
	m.must(config.SetEntry("rooms.for_groups", rule, 0))
	time.Sleep(time.Second)
	m.settle()
	m.room = jid.MustParse(local + "@conference." + domain)
	room, _ := rooms.Get(m.living().machine, m.room)
	return room
}

func TestRoomsOfGroups(t *testing.T) {
	const joined = `code="110"`
	withRoom(t, "an LDAP group is renamed, goes and returns", "", func(m *mucRig) {
		ward := ldapGroup("Ward 1", "bob")
		m.change("x", false, ward, ldapGroup("Payroll", "carol"))
		if room := m.ruleRoom("ward *", "payroll"); room.Config != nil {
			m.t.Error("a group outside the rule has a room")
		}
		if room := m.ruleRoom("ward *", "ward-1"); room.Config.GetName() != "Ward 1" || room.Owners != 0 {
			m.t.Fatalf("%+v", room)
		}
		m.wantBookmark("bob", true)
		m.has(m.join("bob", ""), joined)
		m.has(m.join("carol", ""), "registration-required")
		m.post("bob", "1", bodyXML("handover"))
		m.affiliate(at("carol"), "member")
		m.has(m.join("carol", ""), joined)

		ward.Name = "Ward 1 East"
		m.change("x", false, ward)
		if room := m.ruleRoom("ward *", "ward-1"); room.Config.Name != ward.Name {
			m.t.Errorf("after the rename, the room is %s", room.Config.Name)
		}

		m.change("x", false)
		m.wantBookmark("bob", false)
		for _, who := range []string{"bob", "carol"} {
			m.has(m.received(who), `type="unavailable"`)
			m.has(m.join(who, ""), "this room is closed")
		}
		if _, kept := groups.Get(m.living().machine, ward.ID); kept {
			m.t.Error("the closed room keeps its deleted group")
		}

		m.change("x", false, ward)
		m.has(m.join("bob", ""), joined, "handover")
	})

	withRoom(t, "a new local group with the name gets no history", "", func(m *mucRig) {
		m.step("do usergroup.add group=Desk users=bob")
		m.ruleRoom("*", "desk")
		m.join("bob", "")
		m.post("bob", "1", bodyXML("secret"))
		m.step("do usergroup.delete group=Desk")
		m.step("do usergroup.add group=Desk users=carol")

		m.ruleRoom("*", "desk-2")
		got := m.join("carol", "")
		m.has(got, joined)
		m.lacks(got, "secret")
		m.ruleRoom("*", "desk")
		m.has(m.join("carol", ""), "this room is closed")

		m.step("do room.add-group group=Desk room=" + m.room.String())
		m.ruleRoom("*", "desk")
		m.has(m.join("carol", ""), "secret")
	})

	withRoom(t, "an existing room is not adopted", "", func(m *mucRig) {
		m.step("do usergroup.add group=" + m.room.Local + " users=bob")
		taken := m.room.Local
		if m.ruleRoom("*", taken).OwningGroup != nil || m.ruleRoom("*", taken+"-2").OwningGroup == nil {
			m.t.Error("the group must get a room of its own")
		}
	})

	withRoom(t, "members have places", "", func(m *mucRig) {
		m.must(config.SetEntry("rooms.max_occupants", "2", 0))
		m.join("root", "")
		m.step("do usergroup.add group=Desk users=bob")
		m.step(`do room.import rows={"room":"` + m.room.String() + `","members":"group:desk"}`)
		m.has(m.join("carol", ""), "the room is full")
		m.has(m.join("bob", ""), joined)
	})
}
