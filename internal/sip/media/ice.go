package media

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pion/stun/v4"
)

// maxVerified bounds the addresses of a client: one per interface and TURN allocation, and new ones when it roams.
const maxVerified = 32

// answerCheck is a lite agent's part of ICE (RFC 8445 section 7.3). It ignores the client's half of the user name, so a
// client may restart ICE with new credentials.
func (c *Call) answerCheck(packet []byte, from netip.AddrPort, now time.Time) {
	l := &c.client
	request, integrity := &stun.Message{Raw: packet}, stun.NewShortTermIntegrity(l.local.password)
	var user stun.Username
	if request.Decode() != nil {
		c.bridge.invalid.Add(1)
		return
	}
	if request.Type != stun.BindingRequest {
		return // a keepalive
	}
	if user.GetFrom(request) != nil || !strings.HasPrefix(user.String(), l.local.ufrag+":") || integrity.Check(request) != nil {
		c.bridge.invalid.Add(1)
		return
	}
	respond := func(kind stun.MessageType, attribute stun.Setter) {
		if response, err := stun.Build(stun.NewTransactionIDSetter(request.TransactionID), kind, attribute, integrity, stun.Fingerprint); err == nil {
			l.rtp.socket.Write(response.Raw, from)
		}
	}
	// Jingle cannot announce ICE lite. The conflict makes the client the controlling agent, which it must be.
	if request.Contains(stun.AttrICEControlled) {
		respond(stun.BindingError, stun.CodeRoleConflict)
		return
	}
	respond(stun.BindingSuccess, &stun.XORMappedAddress{IP: from.Addr().AsSlice(), Port: int(from.Port())})

	l.heard = now
	l.verified = append(slices.DeleteFunc(l.verified, func(a netip.AddrPort) bool { return a == from }), from)
	if len(l.verified) > maxVerified {
		l.verified = slices.Delete(l.verified, 0, 1)
	}
	if request.Contains(stun.AttrUseCandidate) || !l.rtp.to.IsValid() {
		l.sendTo(from)
	}
	c.startHandshake()
}
