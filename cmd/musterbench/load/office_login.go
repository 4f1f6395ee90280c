package load

import (
	"context"
	"fmt"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/target"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

const (
	roomsPerUser = 3
	roomSize     = 20 // occupants, on average
)

// Payloads of the requests of a login.
const (
	discoInfo = `<query xmlns='` + nsDiscoInfo + `'/>`
	lastPage  = `<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>5</max><before/></set></query>`
)

// loginPrefix starts the IDs of the requests that a login waits for.
const loginPrefix = "q"

// request is an IQ; to is empty for the user's own account.
type request struct{ kind, to, payload string }

// seat creates the desks and assigns their rooms. Founders are those who are the first in one of their rooms.
func (o *office) seat(users []target.User) (founders, others []*desk) {
	o.fleet = &fleet{conns: make([]*client.Conn, len(users))}
	roomsPerSet := max(len(users)/roomSize, 1)

	for i, user := range users {
		d := &desk{
			office:   o,
			index:    i,
			user:     user,
			answered: make(chan struct{}, maxLoginRequests),
			joined:   make(chan struct{}, roomsPerUser),
		}
		o.desks = append(o.desks, d)

		// One room is shared with neighbors, and two with users who are far apart.
		number, known := i+1, len(o.occupants)
		for set, room := range [roomsPerUser]int{number / roomSize, number, number * 7 / 3} {
			d.rooms[set] = fmt.Sprintf("team%d-%d@%s", set, room%roomsPerSet, o.Service)
			o.occupants[d.rooms[set]]++
		}

		if len(o.occupants) > known {
			founders = append(founders, d)
		} else {
			others = append(others, d)
		}
	}
	return founders, others
}

// logIn logs the founders in one at a time, so that no user meets a locked room, and measures the logins of the others.
func (o *office) logIn(ctx context.Context, founders, others []*desk, day *Workday) error {
	all := func(desks []*desk, workers int) error {
		if err := pace.Parallel(ctx, workers, len(desks), func(i int) error { return desks[i].logIn(ctx) }); err != nil {
			return err
		}
		return pause.For(ctx, settleTime)
	}
	if err := all(founders, 1); err != nil {
		return err
	}

	cost, err := o.cost(func() error { return all(others, o.env.Workers) })
	if err != nil {
		return err
	}
	day.LoginCPUMicros = cost.CPUSeconds * 1e6 / float64(len(others))
	o.env.Log.Info("sessions_open", "sessions", len(o.desks))
	return nil
}

// maxLoginRequests is the largest number of requests that a login sends together.
const maxLoginRequests = 9

// logIn connects, fetches the account's data, sends presence and joins the rooms.
func (d *desk) logIn(ctx context.Context) error {
	if err := d.connect(ctx); err != nil {
		return err
	}

	items := func(node string) request {
		return request{"get", "", `<pubsub xmlns='` + nsPubsub + `'><items node='` + node + `'/></pubsub>`}
	}
	err := d.ask(ctx,
		request{"get", d.user.Domain, discoInfo},
		request{"get", "", discoInfo},
		request{"set", "", `<enable xmlns='urn:xmpp:carbons:2'/>`},
		request{"get", "", client.RosterQuery},
		request{"get", "", `<blocklist xmlns='urn:xmpp:blocking'/>`},
		request{"get", "", `<vCard xmlns='vcard-temp'/>`},
		items("urn:xmpp:bookmarks:1"),
		items(nsPositions),
		request{"set", "", lastPage},
	)
	if err != nil {
		return err
	}

	presences := []string{`<presence>` + officeCaps.Element + `</presence>`}
	var afterJoins []request
	for _, room := range d.rooms {
		presences = append(presences, `<presence to='`+room+`/`+d.user.Local+`'>`+
			`<x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x>`+officeCaps.Element+`</presence>`)
		afterJoins = append(afterJoins, request{"get", room, discoInfo}, request{"set", room, lastPage})
	}
	d.send(presences...)
	if err := d.await(ctx, "a room join", d.joined, roomsPerUser); err != nil {
		return err
	}

	return d.ask(ctx, afterJoins...)
}

// connect opens a session with stream management (XEP-0198) and starts its reader.
func (d *desk) connect(ctx context.Context) error {
	options := d.office.env.options(d.index, nil)
	conn, _, err := client.ManagedLogin(ctx, options, d.user, "", 0)
	if err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Time{})

	d.conn = conn
	d.office.fleet.read(d.index, conn, d.receive)
	return nil
}

// ask sends requests together and waits for all answers.
func (d *desk) ask(ctx context.Context, requests ...request) error {
	var stanzas []string
	for _, r := range requests {
		stanzas = append(stanzas, string(client.IQ(r.kind, d.id(loginPrefix), r.to, r.payload)))
	}

	d.send(stanzas...)
	return d.await(ctx, "a login request", d.answered, len(requests))
}

// await waits for count signals, within the login timeout.
func (d *desk) await(ctx context.Context, what string, signals <-chan struct{}, count int) error {
	ctx, cancel := context.WithTimeout(ctx, d.office.env.Options.Timeout)
	defer cancel()

	for range count {
		select {
		case <-signals:
		case <-ctx.Done():
			return fault.New(fault.Timeout, "load.office", d.user.JID(), "the server did not confirm "+what)
		}
	}
	return nil
}
