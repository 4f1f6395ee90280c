package scenarios_test

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"muster/feature/messaging/rooms"
	"muster/fsm/config"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

const nsGavel = "urn:example:gavel"

// gavel lets moderators call a room to order, and refuses shouting.
func gavel(delivered *int, onDestroy *log.Entry) rooms.Extension {
	return rooms.Extension{
		Namespace: nsGavel,
		IQ: func(c *router.Ctx, r rooms.Room, iq *stanza.Packet, _ *stanza.Element) {
			if o, _ := r.Occupant(iq.From); o.Role != rooms.Moderator {
				r.Refuse(c, iq, stanza.NewError(stanza.Forbidden, "only moderators have the gavel"))
				return
			}

			body := stanza.NewBuilder("").TextElement("body", "", "Order!").Bytes()
			r.Notice(c, iq.From.Bare(), rand.Text(), body, func(err error) { r.ReplyWith(iq, stanza.NewBuilder(""))(c, err) })
		},
		RefuseMessage: func(_ *router.Ctx, _ rooms.Room, _ rooms.Occupant, p *stanza.Packet) *stanza.Error {
			if strings.Contains(string(p.Inner), "!!") {
				return stanza.NewError(stanza.NotAcceptable, "do not shout")
			}
			return nil
		},
		Delivered: func(*router.Ctx, rooms.Room, *stanza.Packet) { *delivered++ },
		Destroy:   func(*router.Ctx, rooms.Room) []*log.Entry { return []*log.Entry{onDestroy} },
	}
}

func TestRoomExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delivered := 0
		w := newCluster(t, 1, func(n *node) {
			featureOf[*rooms.Feature](n).Extend(gavel(&delivered, config.AddDomainEntry("destroyed.example")))
		})
		defer w.close()

		w.steps("users alice bob", "online alice/pc", "online bob/pc")
		m := &mucRig{world: w, t: t, room: roomAt(t, w, 1)}
		enter(w, m.room, "alice/pc", "bob/pc")

		m.has(m.iq("bob", "get", infoQuery), nsGavel)
		m.has(m.iq("bob", "set", "<strike xmlns='"+nsGavel+"'/>"), "only moderators have the gavel")
		m.has(m.iq("alice", "set", "<strike xmlns='"+nsGavel+"'/>"), iqAccepted)
		m.has(m.received("bob"), "Order!")
		m.has(m.post("bob", "1", "<body>No!!</body>"), "do not shout")
		m.has(m.post("bob", "2", "<body>Sorry.</body>"), "Sorry.")
		if delivered != 2 {
			t.Errorf("the extension saw %d messages, want the notice and one post", delivered)
		}

		destroyed := func() bool { return slices.Contains(config.Domains(w.machine), "destroyed.example") }
		m.leave("bob")
		if destroyed() {
			t.Error("the extension's entry is committed while the room exists")
		}
		m.leave("alice")
		if !destroyed() {
			t.Error("the extension's entry is not committed with the room's deletion")
		}
	})
}
