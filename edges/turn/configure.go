package turn

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"muster/edges/turn/relay"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/model/turnnode"
	"muster/internal/network/netlist"
	"muster/internal/security/fips"
)

// configure starts, restarts or stops the server to match the settings.
func (s *service) configure(ctx context.Context) {
	before := s.status.Load()
	err := s.network.update(ctx, cluster.Nodes(s.n.State))
	if !s.network.updated.IsZero() {
		err = nil // the previous interfaces will do
	}
	status := turnnode.Status{ID: s.n.ID, State: turnnode.Stopped, Ephemeral: ephemeralPorts(), Interfaces: s.network.addresses()}
	if !setEnabled.Get(s.n.State, s.n.ID) {
		s.publishClosed(status)
		return
	}
	if refusal := fips.Refuse("the built-in TURN server", "MD5 and HMAC-SHA-1", "set turn.enabled to false, and use an external server (calls.servers)"); refusal != nil {
		err = errors.New(fault.Public(refusal))
	}
	if err == nil {
		err = s.listen(status)
	}
	if err != nil {
		status.State, status.Error = turnnode.Failed, err.Error()
		if status.Error != before.Error {
			s.n.Logger.Error("turn_listen_failed", "error", err)
		}
		s.publishClosed(status)
	}
}

func (s *service) listen(status turnnode.Status) (err error) {
	self, _ := cluster.NodeByID(s.n.State, s.n.ID)
	if status.Endpoint, err = s.endpoint(self); err != nil {
		return err
	}
	if err := s.tryTLSPort(status.Endpoint); err != nil {
		status.TLSPort, status.Error = 0, err.Error()
	}
	if s.server.Load() != nil && !reflect.DeepEqual(status.Endpoint, s.status.Load().Endpoint) {
		s.closeServer()
	}
	if s.server.Load() == nil {
		server, err := relay.Start(relay.Options{Endpoint: status.Endpoint, Credentials: s.issuer, Listen: s.n.Listen, Logger: s.n.Logger, Counters: &s.counters,
			TLS: s.n.Live.TLS().Server("turn", &tls.Config{GetCertificate: s.n.Certs.GetCertificate})}, s.policy(status))
		if err != nil {
			return err
		}
		s.server.Store(server)
		s.n.Logger.Info("turn_listening", "address", status.Addresses[0].Local, "port", status.Port)
	}
	host := setHost.Get(s.n.State, s.n.ID)
	for _, a := range status.Addresses {
		status.Hosts = slices.Compact(append(status.Hosts, cmp.Or(host, a.Public.String())))
	}
	status.State, status.TLSHost = turnnode.Listening, cmp.Or(host, publicHost(self))
	s.status.Store(&status)
	return nil
}

// tryTLSPort returns why the TLS port cannot be opened, in which case the server runs without it.
func (s *service) tryTLSPort(e turnnode.Endpoint) error {
	switch e.TLSPort {
	case e.Port:
		return errors.New("turn.tls_port and turn.port are the same")
	case 0, s.status.Load().TLSPort:
		return nil
	}
	for _, a := range e.Addresses {
		ln, err := s.n.Listen(netip.AddrPortFrom(a.Local, e.TLSPort).String())
		if err != nil {
			return err
		}
		_ = ln.Close()
	}
	return nil
}

func (s *service) closeServer() {
	s.publishClosed(turnnode.Status{State: turnnode.Stopped, Interfaces: s.network.addresses()})
}

// publishClosed stops reporting the server as listening, and then closes it.
func (s *service) publishClosed(status turnnode.Status) {
	s.status.Store(&status)
	if server := s.server.Swap(nil); server != nil {
		server.Close()
	}
}

// endpoint reads the settings whose change restarts the server. They were validated when they were set.
func (s *service) endpoint(self cluster.Node) (turnnode.Endpoint, error) {
	state, id := s.n.State, s.n.ID
	ports, _ := parseRange(setRelayPorts.Get(state, id))
	local, _ := parseAddresses(setAddresses.Get(state, id))
	external, _ := parseAddresses(setExternal.Get(state, id))
	e := turnnode.Endpoint{Port: uint16(setPort.Get(state, id)), TLSPort: uint16(setTLSPort.Get(state, id)), FirstPort: ports[0], LastPort: ports[1]}
	if len(local) == 0 {
		ip, ok := s.network.defaultAddress(self)
		if !ok {
			return e, errors.New("the node has no usable IP address")
		}
		local = append(local, ip)
	}
	for _, ip := range local {
		e.Addresses = append(e.Addresses, turnnode.Address{Local: ip, Public: ip})
	}
	for _, ip := range external {
		i := slices.IndexFunc(e.Addresses, func(a turnnode.Address) bool { return a.Local.Is4() == ip.Is4() })
		if i < 0 {
			return e, fmt.Errorf("the external address %s has no local address of the same family", ip)
		}
		e.Addresses[i].Public = ip
	}
	return e, nil
}

func (s *service) policy(own turnnode.Status) *relay.Policy {
	state, id := s.n.State, s.n.ID
	p := &relay.Policy{Guard: s.network.guard(cluster.Nodes(state), own, s.Known()),
		UserAllocations: int(setUserAllocations.Get(state, id)), NodeAllocations: int(setNodeAllocations.Get(state, id)),
		UserRate: int(setUserBandwidth.Get(state, id)) * bytesPerMbit, NodeRate: int(setNodeBandwidth.Get(state, id)) * bytesPerMbit}
	p.Softphone = s.network.softphonePorts(s.setting, cluster.Nodes(state), append([]turnnode.Status{own}, s.Known()...))
	p.Allowed, _ = netlist.Parse(setAllowed.Get(state, id))
	p.Denied, _ = netlist.Parse(setDenied.Get(state, id))
	return p
}
