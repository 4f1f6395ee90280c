package scenarios_test

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"muster/feature/messaging/rooms/state"
)

const remoteJID = "dan@partner.example"

func (m *mucRig) inviteDirectly(who, to string) {
	m.send(who, "<message to='%s'><x xmlns='jabber:x:conference' jid='%s'/></message>", to, m.room)
}

func (m *mucRig) wantInvited(want ...string) {
	m.t.Helper()
	if stored, _ := state.Get(m.nodes[1].router.State(), m.room); !slices.Equal(stored.Invited, want) {
		m.t.Errorf("invited are %v, want %v", stored.Invited, want)
	}
}

func TestDirectInvitationKeepsItsPlace(t *testing.T) {
	withRoom(t, "between messages", "", func(m *mucRig) {
		for i := range 6 {
			invitation := ""
			if i%3 == 1 {
				invitation = "<x xmlns='jabber:x:conference' jid='" + m.room.String() + "'/>"
			}
			m.client("alice/pc").send(fmt.Sprintf("<message type='chat' to='%s'><body>%d</body>%s</message>", remoteJID, i, invitation))
		}

		var bodies []string
		for _, match := range regexp.MustCompile(`<body>(\d)<`).FindAllStringSubmatch(m.received(remoteUser), -1) {
			bodies = append(bodies, match[1])
		}
		if fmt.Sprint(bodies) != "[0 1 2 3 4 5]" {
			m.t.Errorf("the partner received %v", bodies)
		}
		m.wantInvited(remoteJID)
	})
}

func TestInvitationWithdrawnDuringFailover(t *testing.T) {
	withRoom(t, "the guest is removed", "", func(m *mucRig) {
		m.mediate("alice", "invite", remoteJID)
		m.has(m.join(remoteUser, ""), selfCode)
		time.Sleep(5 * time.Second)
		m.die(3)
		m.must(state.SetEntry(state.Change{Room: m.room, People: []state.Person{{JID: remoteJID, Affiliation: state.None}}}))
		m.down(3)
		time.Sleep(10 * time.Second)

		m.has(m.received(remoteUser), `code="321"`)
		m.wantInvited()
	})
}
