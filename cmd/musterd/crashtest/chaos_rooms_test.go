//go:build (crash || chaos) && linux

package crashtest

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"testing"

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
	conn, err := client.Login(context.Background(), client.Options{Address: d.places[0].address(), Transport: client.Direct, TLS: d.tls,
		Mechanism: d.mechanism, Source: d.source, Timeout: entryTime, Resource: "archive"}, d.user)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	out, after := map[string]bool{}, ""
	for {
		page := fmt.Sprintf(`<iq type='set' id='page' to='%s'><query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>100</max>%s</set></query></iq>`, d.room.name, after)
		if err := conn.Send([]byte(page)); err != nil {
			t.Fatal(err)
		}
		for {
			f, err := conn.Await(func(f []byte) bool { return wire.Named(f, "message") || string(wire.Attr(f, "id")) == "page" })
			if err != nil {
				t.Fatal(err)
			}
			if wire.Named(f, "iq") {
				last := wire.Text(f, "last")
				if len(last) == 0 || string(wire.Attr(f[bytes.Index(f, []byte("<fin")):], "complete")) == "true" {
					return out
				}
				after = "<after>" + string(last) + "</after>"
				break
			}
			if i := bytes.Index(f, []byte("<origin-id")); i > 0 {
				out[string(wire.Attr(f[i:], "id"))] = true
			}
		}
	}
}
