package node

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/edges/turn/relay"
	"muster/fsm/user"
	"muster/internal/model/turnnode"
	"muster/monitor/health"
	"muster/replication/backup"
)

type turnService interface {
	turnnode.Cluster
	health.Checker
	health.Reporter
}

func (l *lab) turnStatus() turnnode.Status { return part[turnService](l.Node).Poll(l.t.Context())[0] }

func (l *lab) awaitTURN(state turnnode.State) {
	l.await("the TURN server is never "+string(state), func() bool {
		return slices.ContainsFunc(part[turnService](l.Node).Known(), func(s turnnode.Status) bool { return s.State == state })
	})
}

func (l *lab) enableTURN(address string) {
	host, port, _ := net.SplitHostPort(address)
	l.set("turn.addresses", host)
	l.set("turn.port", port)
	l.set("turn.enabled", "true")
}

func (l *lab) turnServices() string {
	c := l.session("turn")
	defer c.Close()
	return c.Exchange("<iq type='get' id='t' to='x.test'><services xmlns='urn:xmpp:extdisco:2'/></iq>", "(<iq.*</iq>)")
}

// turnGrant opens an allocation as lea. The probe reports whether it is open or its credentials still work.
func (l *lab) turnGrant() func() bool {
	if l.turnStatus().State == turnnode.Off {
		l.enableTURN(nodetest.Address(l.t))
	}
	l.awaitTURN(turnnode.Listening)
	services := l.turnServices()
	attribute := func(name string) string { return submatch(" "+name+`=['"](.*?)['"]`, services) }
	allocate := func() (*relay.Client, error) {
		return relay.Dial(l.t.Context(), "TCP", netip.MustParseAddrPort(attribute("host")+":"+attribute("port")), nil, attribute("username"), attribute("password"))
	}
	l.await("the TURN credentials never work", func() bool { _, err := allocate(); return err == nil })
	return func() bool {
		if l.turnStatus().Allocations > 0 {
			return true
		}
		_, err := allocate()
		return err == nil
	}
}

// TestRevocation covers the other triggers.
func TestTURNCredentialsEndWithRenameAndRestore(t *testing.T) {
	nodetest.Run(t, testTURNCredentialsEndWithRenameAndRestore)
}

func testTURNCredentialsEndWithRenameAndRestore(t *testing.T) {
	l := newLab(t, "local")
	advertised := func() bool {
		c := l.session("disco")
		defer c.Close()
		return strings.Contains(c.Exchange("<iq type='get' id='d' to='x.test'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>", "(<iq.*</iq>)"), "extdisco")
	}
	if advertised() {
		t.Error("XEP-0215 is advertised without a server")
	}
	works := l.turnGrant()
	l.await("XEP-0215 is not advertised", advertised)
	file, conf := l.download(adminapi.BackupRequest{Passphrase: labPassphrase}), l.o.Config
	l.Kill()
	l.check(os.RemoveAll(conf.Data))
	l.restore(conf, backup.Input{Path: file})
	l.awaitTURN(turnnode.Listening)
	if works() {
		t.Error("the credentials survive a restore")
	}

	works = l.turnGrant()
	l.commit(user.RenameEntry("lea@x.test", "leah@x.test"))
	l.await("the allocation survives a rename", func() bool { return !works() })
	l.await("the rename cannot be undone", func() bool {
		return l.router.Propose(t.Context(), user.RenameEntry("leah@x.test", "lea@x.test")) == nil
	})
	if works() {
		t.Error("the credentials work again after the rename is undone")
	}
}

func TestTURNIsAdvertisedOnlyWhileItListens(t *testing.T) {
	nodetest.Real(t, "it covers TURN on real sockets")
	t.Parallel()
	l := newLab(t, "local")
	s := part[turnService](l.Node)
	checked := func(want string) {
		l.await("the health check never reports: "+want, func() bool { return strings.Contains(fmt.Sprint(s.Checks()[0].Run(t.Context())), want) })
	}
	occupant, err := net.ListenPacket("udp", nodetest.Address(t))
	l.check(err)
	defer occupant.Close()
	l.enableTURN(occupant.LocalAddr().String())
	l.awaitTURN(turnnode.Failed)
	l.expect("services", l.turnServices(), "service-unavailable")
	l.expect("alarms", fmt.Sprint(s.Alarms()), "turn-listen")
	checked("address already in use")

	occupant.Close()
	l.awaitTURN(turnnode.Listening)
	l.set("calls.servers", "stun:external.test")
	l.await("a server is not advertised", func() bool { return strings.Count(l.turnServices(), "<service ") == 4 })
	if alarms := s.Alarms(); len(alarms) > 0 {
		t.Error(alarms)
	}

	tlsOccupant, err := net.Listen("tcp", nodetest.Address(t))
	l.check(err)
	defer tlsOccupant.Close()
	_, port, _ := net.SplitHostPort(tlsOccupant.Addr().String())
	l.set("turn.host", "other.test")
	l.set("turn.tls_port", port)
	checked("address already in use")
	l.expect("alarms", fmt.Sprint(s.Alarms()), "TURN over TLS cannot listen")
	l.await("UDP and TCP are not advertised", func() bool { return strings.Count(l.turnServices(), "other.test") == 3 })
	tlsOccupant.Close()
	l.await("TLS is not advertised", func() bool { return strings.Contains(l.turnServices(), "turns") })
	checked("not other.test")
	l.set("turn.host", "x.test")
	checked("relays packets")

	l.set("turn.enabled", "false")
	l.await("the server stays advertised", func() bool { return strings.Count(l.turnServices(), "<service ") == 1 })
}

// The built-in server serves as the external one. It does not know the shared secret.
func TestTURNExternalServersAreChecked(t *testing.T) {
	nodetest.Run(t, testTURNExternalServersAreChecked)
}

func testTURNExternalServersAreChecked(t *testing.T) {
	l, address := newLab(t, "local"), nodetest.Address(t)
	checked := func(server, want string) {
		l.set("calls.servers", server)
		l.await(server+" is never reported as: "+want, func() bool {
			return slices.ContainsFunc(part[turnService](l.Node).Checks(), func(c health.Check) bool {
				return c.Name == "turn-external" && strings.Contains(fmt.Sprint(c.Run(t.Context())), server+" "+want)
			})
		})
	}
	checked("stun:"+address+"?transport=tcp", "failed")
	l.enableTURN(address)
	checked("stun:"+address+"?transport=tcp", "accepts")
	checked("stun:"+address+"?transport=udp", "accepts")
	l.check(l.router.StoreSecret(t.Context(), "calls.turn", "another secret"))
	checked("turn:"+address+"?transport=udp", "failed")
}
