package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/feature/messaging/bots"
	"muster/feature/messaging/rooms"
	"muster/fsm/user"
	"muster/internal/admin/roomsapi"
	"muster/monitor/health"
)

// wantAlarm waits for the jobs, and expects an alarm with a text from a feature on every node; with "", none.
func wantAlarm[F health.Reporter](m *mucRig, text string) {
	m.t.Helper()
	time.Sleep(2 * time.Minute)
	m.settle()
	for _, n := range m.nodes {
		got := featureOf[F](n).Alarms()
		if (len(got) == 0) != (text == "") || !strings.Contains(fmt.Sprint(got), text) {
			m.t.Errorf("node %d has the alarms %v, want %q", n.id, got, text)
		}
	}
}

func TestRoomWithoutOwner(t *testing.T) {
	withRoom(t, "the only owner is deleted", "", func(m *mucRig) {
		m.must(user.DeleteEntry(m.living().machine, at("alice")))
		m.settle()
		defer m.runNodeJobs()() // as after a restart
		reason := "without an owner: 1 (" + m.room.String() + ")"
		wantAlarm[*rooms.Feature](m, reason)
		if got := m.do("room.list", []string{"ownerless=true"}).(*roomsapi.RoomList); len(got.Rooms) != 1 {
			m.t.Errorf("the list is %+v", got)
		}

		m.do("room.affiliation", []string{"room=" + m.room.String(), "jid=" + at("bob"), "affiliation=owner"})
		wantAlarm[*rooms.Feature](m, "")
		if got := m.do("room.list", []string{"ownerless=true"}).(*roomsapi.RoomList); len(got.Rooms) != 0 {
			m.t.Errorf("the list is %+v", got)
		}

		m.must(user.DeleteEntry(m.living().machine, at("bob")))
		wantAlarm[*rooms.Feature](m, reason)
		m.do("room.destroy", []string{"room=" + m.room.String()})
		wantAlarm[*rooms.Feature](m, "")
	})
	withRoom(t, "rooms of groups need none", "", func(m *mucRig) {
		defer m.runNodeJobs()()
		m.change("x", false, ldapGroup("Ward 1", "bob"), ldapGroup("desk", "carol"))
		m.ruleRoom("ward *", "ward-1")
		imported := "desk@" + m.room.Domain
		m.step(`do room.import rows={"room":"` + imported + `","members":"group:desk"}`)
		wantAlarm[*rooms.Feature](m, "")

		m.do("room.remove-group", []string{"room=" + imported, "group=desk"})
		wantAlarm[*rooms.Feature](m, "1 ("+imported+")")
	})
}

func TestWebhookThatItsRoomRefuses(t *testing.T) {
	withBot(t, "members only", func(b *botRig) {
		defer b.runNodeJobs()()
		hook := b.botHook(b.room.String())
		wantAlarm[*bots.Feature](b.mucRig, "")

		b.configure("alice", "membersonly=1")
		wantAlarm[*bots.Feature](b.mucRig, ciBot+" may not post in "+b.room.String())
		b.has(b.operate("webhook.list").(*bots.WebhookList).Webhooks[0].LastError, "may not post")

		b.affiliate(ciBot, "member")
		wantAlarm[*bots.Feature](b.mucRig, "")
		b.hook(200, hook, "")

		b.affiliate(ciBot, "outcast")
		for range 3 {
			b.hook(403, hook, "")
		}
		wantAlarm[*bots.Feature](b.mucRig, "refused: 1,")
		b.operate("webhook.revoke", "id="+hook)
		wantAlarm[*bots.Feature](b.mucRig, "")
	})
	withBot(t, "closed room", func(b *botRig) {
		defer b.runNodeJobs()()
		b.change("x", false, ldapGroup("Ward 1", "bob"))
		b.ruleRoom("ward *", "ward-1")
		b.operate("room.affiliation", "room="+b.room.String(), "jid="+ciBot, "affiliation=member")
		hook := b.botHook(b.room.String())

		b.change("x", false)
		wantAlarm[*bots.Feature](b.mucRig, "is closed")
		b.hook(403, hook, "")
	})
}
