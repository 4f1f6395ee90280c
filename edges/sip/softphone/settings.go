package softphone

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"

	"muster/edges/sip/stack"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/sip/csta"
	"muster/internal/sip/media"
)

var (
	setTrunks = config.String("softphone.trunks", "", stack.CheckGateways, config.Cluster,
		"SIP trunk destinations (CUCM or another PBX) for softphone calls, in failover order: HOST, HOST:PORT or HOST:PORT/udp. With sip.gateway_tls, calls use TLS and SRTP. Empty: use sip.gateways.").List(config.Spaces)
	setLinePrefix = config.String("softphone.line_prefix", "", checkLinePrefix, config.Cluster,
		"Digits that the PBX puts before a line's number to ring the user's softphone instead of the desk phone. Required for incoming calls if callcontrol.inbound is on. Empty: none.")
	setCallWithPrefix = config.Bool("softphone.call_with_prefix", false, config.Cluster,
		"Place calls from softphone.line_prefix followed by the line's digits, such as 778001, so that CUCM recognizes the user's remote destination. Emergency calls always use the line's own number.")
	setPorts = config.String("softphone.media_ports", "16384-32767", checkPorts, config.Node,
		"UDP port range for the audio of softphone calls, as FIRST-LAST. Each call uses four ports.")
	setAddress = config.String("softphone.media_address", "", checkAddress, config.Node,
		"Local IP address at which a node exchanges softphone audio with clients. Empty: the address by which the node reaches the SIP trunk.")
	setExternal = config.String("softphone.external_address", "", checkAddress, config.Node,
		"Public IP address of a node's softphone audio behind NAT, which is also offered to clients. The NAT must preserve port numbers. Empty: no NAT.")
)

func checkLinePrefix(text string) error {
	if number, _ := csta.ParseNumber(text); number != text {
		return errors.New("must consist of digits, * and #")
	}
	return nil
}

func checkPorts(text string) error {
	_, err := media.ParsePorts(text)
	return err
}

func checkAddress(text string) error {
	if ip, err := netip.ParseAddr(text); text != "" && (err != nil || ip.IsUnspecified() || ip.IsMulticast()) {
		return errors.New("must be a unicast IP address")
	}
	return nil
}

func trunkSetting(live *config.Live) string {
	return cmp.Or(live.String(setTrunks), live.String(stack.SetGateways))
}

// mediaOptions returns the addresses and the encryption of a call over a trunk.
func (g *Gateway) mediaOptions(ctx context.Context, live *config.Live, trunk stack.Flow) (o media.Options, err error) {
	o.SRTP, o.TrunkTimeout = trunk.Transport == "TLS", trunkSilence
	o.Ports, _ = media.ParsePorts(live.String(setPorts)) // validated when they were set
	o.Local, _ = netip.ParseAddr(live.String(setAddress))
	o.Public, _ = netip.ParseAddr(live.String(setExternal))
	host := g.host.LocalHost(trunk)
	if o.Trunk, err = netip.ParseAddr(host); err != nil {
		found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			return o, &fault.Error{Code: fault.Unavailable, Op: "softphone.media", Subject: host, Err: err, Text: "cannot resolve this node's SIP address " + host + "; use an IP address in sip.listen"}
		}
		o.Trunk = found[0].Unmap()
	}
	o.Local = cmp.Or(o.Local, o.Trunk)
	return o, nil
}
