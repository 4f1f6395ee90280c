package node

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
)

// newWalledRoom returns a lab with a room, and a wall between tom and tina on one side and rita on the other. Each author
// has written "by NAME" in the room, and left.
func newWalledRoom(t *testing.T, authors ...string) *lab {
	l := newLab(t, "local")
	for name := range strings.FieldsSeq("tom tina rita hanna") {
		l.createWithEmail(name+"@x.test", "")
	}
	l.operate("wall.add-members", `{"group":"Trading","users":["tom@x.test","tina@x.test"]}`)
	l.operate("wall.add-members", `{"group":"Research","users":["rita@x.test"]}`)
	l.operate("wall.set", `{"name":"deal","side_a":["group:Trading"],"side_b":["group:Research"]}`)
	l.operate("room.create", `{"room":"`+labRoom+`","owner":"bob@x.test"}`)

	for _, name := range authors {
		c := l.sessionOf(name, "desk")
		c.Exchange("<presence to='"+labRoom+"/"+name+"'><x xmlns='http://jabber.org/protocol/muc'/></presence>", "<subject")
		c.Exchange("<message type='groupchat' to='"+labRoom+"'><body>by "+name+"</body></message>", "by "+name)
		c.Exchange("<presence type='unavailable' to='"+labRoom+"/"+name+"'/>", "unavailable")
	}
	return l
}

func TestWallsJudgeDeletedAuthors(t *testing.T) { nodetest.Run(t, testWallsJudgeDeletedAuthors) }

func testWallsJudgeDeletedAuthors(t *testing.T) {
	l := newWalledRoom(t, "tom", "hanna")
	time.Sleep(time.Minute) // near a change of holder, a message counts as that of both

	expect := func(when, reader string, tom, hanna bool) {
		c := l.sessionOf(reader, "desk")
		defer c.Close()
		got := c.iq("type='set' to='"+labRoom+"'", "<query xmlns='urn:xmpp:mam:2'/>")
		if !strings.Contains(got, "<fin") || strings.Contains(got, "by tom") != tom || strings.Contains(got, "by hanna") != hanna {
			t.Errorf("after %s, %s reads %s", when, reader, got)
		}
	}
	expectSides := func(when string) {
		expect(when, "tina", true, true)
		expect(when, "rita", false, true)
	}

	l.commit(user.DeleteEntry(l.machine, "tom@x.test"), user.EraseEntry("hanna@x.test"))
	expectSides("the deletions")

	l.createWithEmail("tom@x.test", "")
	l.operate("wall.add-members", `{"group":"Research","users":["tom@x.test"]}`)
	expectSides("the reuse of the JID on the other side")

	l.operate("user.purge", `{"user":"tom@x.test"}`)
	expectSides("the purge")

	l.operate("wall.set", `{"name":"deal","side_a":["group:Trading"],"side_b":["domain:x.test"]}`)
	expect("a wall against the whole domain", "rita", false, true)
}

func TestWallsJudgeAnAuthorWhoIsRenamedAtOnce(t *testing.T) {
	nodetest.Run(t, testWallsJudgeAnAuthorWhoIsRenamedAtOnce)
}

func testWallsJudgeAnAuthorWhoIsRenamedAtOnce(t *testing.T) {
	l := newWalledRoom(t, "tom")
	l.operate("user.rename", `{"user":"tom@x.test","to":"thomas@x.test"}`)

	for reader, want := range map[string]bool{"tina": true, "rita": false} {
		got := l.sessionOf(reader, "desk").iq("type='set' to='"+labRoom+"'", "<query xmlns='urn:xmpp:mam:2'/>")
		if !strings.Contains(got, "<fin") || strings.Contains(got, "by tom") != want {
			t.Errorf("%s reads %s", reader, got)
		}
	}
}

func TestGroupHoldCoversDeletedMembers(t *testing.T) {
	nodetest.Run(t, testGroupHoldCoversDeletedMembers)
}

func testGroupHoldCoversDeletedMembers(t *testing.T) {
	l := newLab(t, "local")
	held := map[string]bool{"left@x.test": true, "replaced@x.test": true, "outsider@x.test": false}
	for name := range held {
		l.createWithEmail(name, "")
	}
	l.operate("usergroup.add", `{"group":"Desk","users":["left@x.test","replaced@x.test"]}`)
	for name := range held {
		l.commit(user.DeleteEntry(l.machine, name))
	}
	l.createWithEmail("replaced@x.test", "")

	l.operate("compliance.hold", `{"name":"case","group":"Desk"}`)
	ctx := operation.As(t.Context(), operation.Caller{Name: "test", Role: operation.Administrator})
	for name, want := range held {
		err := l.router.Executor().Call(ctx, "user.purge", map[string]string{"user": name}, nil)
		if fault.Is(err, fault.NotAllowed) != want || !want && err != nil {
			t.Errorf("purging %s: %v", name, err)
		}
	}
}
