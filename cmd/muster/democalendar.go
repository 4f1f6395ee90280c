package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"muster/cmd/internal/demo"
	"muster/cmd/internal/exchange"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/security/certs"
)

type demoCalendarCmd struct {
	Dir    string `default:"run" help:"Directory of the demo cluster."`
	Listen string `placeholder:"HOST:PORT" help:"Listen address (default: 127.0.0.1, first node's console port + 4)."`
}

// What the calendar server that is played knows of who asks. The address is on this machine only.
const (
	calendarPassword = "calendar"
	calendarTenant   = "example.onmicrosoft.com"
)

// Run plays a calendar server beside a demo cluster, until it is interrupted.
func (c *demoCalendarCmd) Run(a *app) error {
	cluster, err := demo.Load(c.Dir)
	if err != nil {
		return err
	}
	address := c.Listen
	if address == "" {
		host, port, _ := net.SplitHostPort(cluster.Nodes[0].Addresses.HTTPS)
		n, _ := strconv.Atoi(port)
		address = net.JoinHostPort(host, strconv.Itoa(n+4))
	}
	o := exchange.Options{User: "muster", Password: calendarPassword, Tenant: calendarTenant}
	for _, u := range cluster.Users {
		o.Mailboxes = append(o.Mailboxes, u.JID)
	}
	if len(o.Mailboxes) == 0 {
		return fault.New(fault.NotFound, "demo.calendar", c.Dir, "the cluster in "+c.Dir+" has no users whose calendars could be simulated")
	}
	file := filepath.Join(c.Dir, "calendar.pem")
	s, err := c.listen(address, file, filepath.Join(c.Dir, "calendar.key"), o)
	if err != nil {
		return err
	}
	defer s.Close()
	c.describe(a, s, file, fmt.Sprintf("%s --data %s", os.Args[0], cluster.Nodes[0].Data), o)
	<-a.ctx.Done()
	fmt.Fprintln(a.out, "the calendar server has stopped")
	return nil
}

// listen starts the server with the certificate that it had last time: the cluster trusts that one.
func (c *demoCalendarCmd) listen(address, file, keyFile string, o exchange.Options) (*exchange.Server, error) {
	cert, err := os.ReadFile(file)
	key, err2 := os.ReadFile(keyFile)
	if err == nil && err2 == nil {
		return exchange.ListenWith(address, o, cert, key)
	}
	s, err := exchange.Listen(address, o)
	if err == nil {
		err = certs.WriteFiles(file, keyFile, s.Certificate, s.Key)
	}
	return s, err
}

func (c *demoCalendarCmd) describe(a *app, s *exchange.Server, file, muster string, o exchange.Options) {
	say := func(format string, args ...any) { fmt.Fprintf(a.out, format+"\n", args...) }
	say("An Exchange server with %s listens on %s. Its user muster has the password %s.", plural.Count(len(o.Mailboxes), "mailbox", "mailboxes"), s.Address, calendarPassword)
	say("\nThese commands connect the cluster to it:")
	say("  %s settings set calendar.certificate -- \"$(cat %s)\"", muster, file)
	say("  %s settings set calendar.servers %s", muster, s.Address)
	say("  %s settings set calendar.user muster", muster)
	say("  echo %s | %s calendar password", calendarPassword, muster)
	say("  %s settings set calendar.kind exchange", muster)
	user, _, _ := strings.Cut(o.Mailboxes[0], "@")
	say("  %s calendar test %s     shows each step", muster, user)
	say("  %s settings set calendar.streams 1     changes are seen within seconds", muster)
	say("\nIt also simulates Microsoft 365:")
	say("  %s settings set calendar.servers %s", muster, s.Address) // else the real one would be asked
	say("  %s settings set calendar.login %s", muster, s.Address)
	say("  %s settings set calendar.tenant %s", muster, calendarTenant)
	say("  %s settings set calendar.kind microsoft365", muster)
	say("Published free/busy information:")
	say("  %s settings set calendar.url 'https://%s/freebusy/{mailbox}.ifb'", muster, s.Address)
	say("  %s settings set calendar.kind icalendar", muster)
	order := "curl -k -X POST 'https://" + s.Address + "/simulation/"
	say("\nAdd calendar entries (in and for: minutes; as: Busy, OOF, Tentative, Free, WorkingElsewhere):")
	say("  %smeet/%s?in=0&for=30&as=Busy'", order, user)
	say("  %sclear/%s'", order, user)
	say("\nTurn faults on and off:")
	for _, f := range exchange.Faults {
		say("  %s%s/on'%s %s", order, f[0], strings.Repeat(" ", 10-len(f[0])), f[1])
	}
	say("Ctrl-C stops it.")
}
