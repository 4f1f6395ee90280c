//go:build (crash || chaos) && linux

package crashtest

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/wire"
	stored "muster/feature/messaging/message/state"
)

// hall is a room in which devices talk. What was said is followed to each of them.
type hall struct {
	name   string
	people []*device
}

// entry is the presence with which a device enters. One that has to begin a new session asks for what it may have missed.
func (h *hall) entry(d *device) []byte {
	return fmt.Appendf(nil, `<presence to='%s/%s'><x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='500'/></x></presence>`, h.name, d.user.Local)
}

// roomsOfChaos is over how many rooms the devices are spread: each node has some.
const roomsOfChaos = 6

// halls makes rooms and gives each device one.
func (c *testCluster) halls(l *ledger.Ledger, devices []*device) []*hall {
	all := make([]*hall, roomsOfChaos)
	for i := range all {
		h := &hall{name: fmt.Sprintf("%s-%d@conference.%s", l.Tag(), i, domain)}
		c.nodes[0].must(http.MethodPost, "/operations/room.create", map[string]string{"room": h.name, "owner": devices[i].user.JID()}, nil)
		all[i] = h
	}
	for i, d := range devices {
		d.room = all[i%len(all)]
		d.room.people = append(d.room.people, d)
	}
	for _, h := range all {
		var occupants []string
		for _, d := range h.people {
			occupants = append(occupants, d.user.JID())
		}
		l.AddRoom(h.name, occupants, stored.NumberOf)
	}
	return all
}

// archived reads the ids of all messages of a room's archive.
func (d *device) archived(t *testing.T) map[string]bool {
	t.Helper()
	conn, err := client.Login(context.Background(), d.options(0, "archive"), d.user)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	ids := map[string]bool{}
	err = conn.Archive(time.Minute, d.room.name, "", "<max>100</max>", func(f []byte) {
		if origin := wire.Tag(f, "origin-id"); origin != nil {
			ids[string(wire.Attr(origin, "id"))] = true
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return ids
}
