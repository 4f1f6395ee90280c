// Package e2ee recognizes end-to-end encryption, and decides whether the cluster refuses it: the compliance record
// cannot read such messages. All features ask it, so that they agree on what is encrypted.
package e2ee

import (
	"bytes"
	"strings"

	"muster/router/stanza"
)

// Kind says how much of a message is encrypted.
type Kind uint8

// The kinds.
const (
	Plain       Kind = iota
	KeyExchange      // OMEMO without a payload: it has no text
	Encrypted
)

const nsEME = "urn:xmpp:eme:0" // XEP-0380 names the encryption, whichever it is

// Of recognizes OMEMO (XEP-0384), OpenPGP (XEP-0373, XEP-0027), OTR (XEP-0364) and whatever XEP-0380 announces.
func Of(p *stanza.Packet) Kind {
	kind, announced := Plain, false
	for _, ch := range p.Children {
		switch {
		case ch.Space == nsEME:
			announced = true
		case isOMEMO(ch.Space) && p.Element(ch).Find(ch.Space, "payload") == nil:
			kind = KeyExchange
		case IsEnvelope(ch.Space), ch.Local == "body" && isOTR(p.ChildBytes(ch)):
			return Encrypted
		}
	}
	if announced && kind == Plain {
		return Encrypted
	}
	return kind
}

// IsEnvelope reports whether the elements of a namespace hold ciphertext.
func IsEnvelope(space string) bool {
	return isOMEMO(space) || space == "urn:xmpp:openpgp:0" || space == "jabber:x:encrypted"
}

// IsKeyNode reports whether a PEP node holds device lists or public keys.
func IsKeyNode(node string) bool {
	return isOMEMO(node) || strings.HasPrefix(node, "urn:xmpp:openpgp:0:public-keys")
}

// isOMEMO matches the namespaces and node names of all versions.
func isOMEMO(name string) bool {
	return strings.HasPrefix(name, "eu.siacs.conversations.axolotl") || strings.HasPrefix(name, "urn:xmpp:omemo:")
}

// isOTR matches a body with an encoded OTR message or a fragment of one, but not the readable offer "?OTRv3?".
func isOTR(body []byte) bool {
	_, text, _ := bytes.Cut(body, []byte(">"))
	rest, ok := bytes.CutPrefix(text, []byte("?OTR"))
	return ok && len(rest) > 0 && strings.IndexByte(":|,", rest[0]) >= 0
}
