package sip

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/jid"
)

// hop returns the address that requests towards a peer go to. One that is not trusted gets
// them only where its own came from: its Contact may name anybody.
func (r *run) hop(f stack.Flow) string {
	connected := f.Transport != "UDP" && r.client.Connected(f.Transport, f.Source)
	if next := next(f); f.Trusted && !connected && next != "" && !namesTarget(next, f.Source) {
		return next
	}
	if f.Transport != "UDP" && !connected && !f.Trusted {
		return stack.Nowhere
	}
	return f.Source
}

// namesTarget reports whether a hop is the host name of a HOST@IP:PORT target. A dialog then stays at that IP address.
func namesTarget(hop, target string) bool {
	host, address := stack.SplitTarget(target)
	name, port, _ := net.SplitHostPort(hop)
	return address != target && strings.EqualFold(name, host) && (port == "0" || strings.HasSuffix(address, ":"+port))
}

// aim returns a dialog's request, addressed to the peer over the flow's transport.
func (s *service) aim(run *run, q dialog.Request, f stack.Flow) *sip.Request {
	r := q.Message()
	f.Contact, f.Routes = q.Target, q.Routes
	transport := f.Transport
	r.SetDestination(run.hop(f))
	r.SetTransport(transport)
	if run.datagrams != nil && transport == "UDP" {
		if at, ok := run.datagrams.LocalAddr().(*net.UDPAddr); ok {
			r.Laddr = sip.Addr{IP: at.IP, Port: at.Port} // phones behind a NAT get nothing from another port
		}
	}
	host, port := s.address(f, r.Destination())
	via := &sip.ViaHeader{ProtocolName: "SIP", ProtocolVersion: "2.0", Transport: transport, Host: host, Port: port}
	via.Params.Add("branch", sip.GenerateBranchN(16)+s.pending.mark)
	via.Params.Add("rport", "")
	r.PrependHeader(via)
	return r
}

// returned reports whether a request was sent by this cluster before: somebody forwards in a circle.
func (s *service) returned(r *sip.Request) bool {
	for _, via := range r.GetHeaders("Via") {
		if strings.Contains(via.Value(), s.pending.mark) {
			return true
		}
	}
	return false
}

// secure switches the flow to a trunk to TLS if its first hop asks for that (RFC 3263 section 4.1) and this node has a
// TLS listener to name in Via and Contact.
func (s *service) secure(f stack.Flow) stack.Flow {
	if !f.Trusted || f.Transport == "TLS" || s.Addresses[keyTLS] == "" && s.Addresses[keyMutual] == "" {
		return f
	}
	if u, ok := f.FirstHop(); ok {
		if transport, _ := u.UriParams.Get("transport"); strings.EqualFold(transport, "tls") || strings.EqualFold(u.Scheme, "sips") {
			f.Transport = "TLS"
		}
	}
	return f
}

// next is the address of the first hop that a peer asks for; "" if it names none. A name without a port has port 0: DNS says which.
func next(f stack.Flow) string {
	u, ok := f.FirstHop()
	if !ok {
		return ""
	}
	host, port := strings.Trim(u.Host, "[]"), u.Port
	if _, err := netip.ParseAddr(host); err == nil && port == 0 {
		port = sip.DefaultPort(f.Transport)
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// ask sends a request that aim has addressed as it is, and returns the answer; nil if there was none in time.
func (s *service) ask(r *sip.Request, limit time.Duration) *sip.Response {
	res, _ := s.try(r, limit)
	return res
}

// try is ask that also says why a request could not be sent. Without an answer and an error, the peer is silent.
func (s *service) try(r *sip.Request, limit time.Duration) (res *sip.Response, unsent error) {
	run := s.run.Load()
	if run == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(run.ctx, limit)
	defer cancel()
	return run.client.Do(ctx, r)
}

// contact is where this node wants a peer's requests about a user.
func (s *service) contact(u jid.JID, f stack.Flow, peer string) string {
	return "<sip:" + wire.EscapedLocal(u) + "@" + s.reached(f, peer) + ";transport=" + sip.NetworkToLower(f.Transport) + ">"
}

// dialogTo starts a dialog with a registered phone, along the Path of its registration.
func dialogTo(f stack.Flow, from, to jid.JID) dialog.Dialog {
	d := dialog.Start("<"+wire.URIOf(from)+">", "<"+wire.URIOf(to)+">")
	d.Target, d.Routes = f.Contact, f.Routes
	return d
}
