package sasl

import (
	"context"
	"slices"

	"muster/internal/security/fips"
	"muster/internal/security/scram"
)

// mechanism is one SASL mechanism. To add one, add a row to mechanisms and write its handlers.
type mechanism struct {
	name     string
	binding  string     // required channel binding type; "": none
	fast     bool       // uses a FAST token (XEP-0484): advertised separately and exempt from lockout
	optional bool       // advertised by the caller, if it is enabled
	hash     scram.Hash // selects the password verifier
	steps    []handler  // one for each client message
}

// handler processes one client message. The last one ends with Exchange.proved or a failure.
type handler func(e *Exchange, ctx context.Context, msg []byte) Step

// anyBinding lets the client choose the channel binding type.
const anyBinding = "*"

var (
	scramSteps = []handler{(*Exchange).scramFirst, (*Exchange).scramFinal}
	plainSteps = []handler{(*Exchange).checkPlain}
	tokenSteps = []handler{(*Exchange).checkToken}
)

// mechanisms is in the order of advertisement, the strongest first. The HT family is from
// draft-schmaus-kitten-sasl-ht, without UNIQ: TLS 1.3 has no tls-unique binding.
var mechanisms = []mechanism{
	{name: "SCRAM-SHA-256-PLUS", binding: anyBinding, hash: scram.SHA256, steps: scramSteps},
	{name: "SCRAM-SHA-1-PLUS", binding: anyBinding, hash: scram.SHA1, steps: scramSteps},
	{name: "SCRAM-SHA-256", hash: scram.SHA256, steps: scramSteps},
	{name: "SCRAM-SHA-1", hash: scram.SHA1, steps: scramSteps},
	{name: "PLAIN", hash: scram.SHA256, steps: plainSteps},
	{name: OAuthBearer, optional: true, steps: bearerSteps},
	{name: "HT-SHA-256-EXPR", binding: "tls-exporter", fast: true, steps: tokenSteps},
	{name: "HT-SHA-256-ENDP", binding: "tls-server-end-point", fast: true, steps: tokenSteps},
	{name: "HT-SHA-256-NONE", fast: true, steps: tokenSteps},
	{name: OneTimeMechanism, optional: true, steps: oneTimeSteps},
}

func mechanismNamed(name string) (mechanism, bool) {
	for _, m := range mechanisms {
		if m.name == name {
			return m, true
		}
	}
	return mechanism{}, false
}

// refusal returns why FIPS mode forbids the mechanism, or nil.
func (m mechanism) refusal() error {
	if m.hash != scram.SHA1 {
		return nil
	}
	return fips.Refuse(m.name, "SHA-1", "use SCRAM-SHA-256 or PLAIN")
}

// Mechanisms returns the names to offer to a peer, the strongest first.
func Mechanisms(p Peer) []string { return offered(p, false) }

// TokenMechanisms returns the names of the FAST mechanisms to offer to a peer, the strongest first.
func TokenMechanisms(p Peer) []string { return offered(p, true) }

func offered(p Peer, fast bool) []string {
	names := make([]string, 0, len(mechanisms))
	for _, m := range mechanisms {
		if m.fast == fast && !m.optional && m.refusal() == nil && p.binds(m.binding) {
			names = append(names, m.name)
		}
	}
	return names
}

// binds reports whether the peer's connection has the channel binding that a mechanism requires.
func (p Peer) binds(kind string) bool {
	return kind == "" || kind == anyBinding && len(p.Kinds) > 0 || slices.Contains(p.Kinds, kind)
}
