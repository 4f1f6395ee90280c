//go:build (crash || chaos) && linux

package crashtest

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/target"
)

// Times and bounds of a device.
const (
	entryTime = 15 * time.Second       // to dial, authenticate and bind
	patience  = 10 * time.Second       // for an answer to <r/>; then the connection counts as lost
	stuckTime = 25 * time.Second       // for <resumed/> or <failed/>; then the client is stuck
	backoff   = 100 * time.Millisecond // before the next node is tried; doubled up to patient
	patient   = 2 * time.Second
	window    = 40 // messages under way, per device
)

// place is where devices can connect.
type place struct {
	name    string
	address func() string // of direct TLS
}

// device is a client with stream management (XEP-0198). When its connection breaks, it resumes at the next place.
type device struct {
	*client.Session // of the current case; nil before the first
	user            target.User
	tls             *tls.Config
	mechanism       string
	source          net.IP
	places          []place
	blind           bool          // retransmits even a message that has bounced, as most libraries do
	seat            int           // place where it begins
	step            time.Duration // between its messages; 0: sayStep
	partners        []*device
	room            *hall // where it talks, in place of partners; nil: nowhere

	at    int           // place where it is, or was last
	delay time.Duration // before the next attempt
	turn  int
}

// begin brings the device online for a new case, and keeps it there until Stop.
func (d *device) begin(l *ledger.Ledger) {
	d.Session = &client.Session{Owner: d, JID: d.user.JID(), Ledger: l, DropBounced: !d.blind,
		SetupTimeout: entryTime, WriteTimeout: patience, AckTimeout: patience}
	d.again()
}

// again starts a new session in the same case.
func (d *device) again() {
	d.at, d.delay = d.seat, backoff
	d.Start(context.Background())
}

// Login implements client.Owner.
func (d *device) Login(ctx context.Context, id string, handled uint32) (*client.Conn, client.Managed, error) {
	return client.ManagedLogin(ctx, d.options(d.at, "phone"), d.user, id, handled)
}

func (d *device) options(place int, resource string) client.Options {
	return client.Options{Address: d.places[place].address(), Transport: client.Direct, TLS: d.tls, Mechanism: d.mechanism,
		Source: d.source, Resource: resource, Timeout: entryTime, ResumeTimeout: stuckTime}
}

// Server implements client.Owner.
func (d *device) Server() string { return d.places[d.at].name }

// NewSession implements client.Owner.
func (d *device) NewSession() [][]byte {
	first := [][]byte{[]byte(`<presence/>`)}
	if d.room != nil {
		first = append(first, d.room.entry(d))
	}
	return first
}

// Connected implements client.Owner.
func (d *device) Connected(bool) {
	d.delay = backoff
	d.SetOnline()
}

// Receive implements client.Owner.
func (*device) Receive([]byte) {}

// Disconnected implements client.Owner.
func (d *device) Disconnected(bool, error) (delay time.Duration) {
	d.at = (d.at + 1) % len(d.places)
	delay, d.delay = d.delay, min(2*d.delay, patient)
	return delay
}

// online reports whether the device has a session.
func (d *device) online() bool {
	d.Lock()
	defer d.Unlock()
	return d.Online()
}

// idle reports whether the device is online and everything it sent is acknowledged.
func (d *device) idle() bool {
	d.Lock()
	defer d.Unlock()
	return d.Online() && len(d.Unacknowledged()) == 0
}

// say sends a message to the room or to the next partner, unless too many are unacknowledged.
func (d *device) say() {
	d.Lock()
	defer d.Unlock()
	if !d.Online() || len(d.Unacknowledged()) >= window {
		return
	}
	if d.room != nil {
		d.SendMessage(d.room.name)
	} else {
		d.SendMessage(d.partners[d.turn%len(d.partners)].user.JID())
	}
	d.turn++
}

func (d *device) outages() []client.Outage {
	d.Lock()
	defer d.Unlock()
	return d.Outages()
}

// story describes the device's connections, for a failure message.
func (d *device) story() string { return fmt.Sprint(d.user.Local, " ", d.outages()) }
