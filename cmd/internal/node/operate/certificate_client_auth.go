package operate

import (
	"crypto/x509"
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/phrase"
	"muster/internal/security/certs"
)

var textNoClientAuth = phrase.New("certificate.no-client-auth",
	"the certificate does not allow client authentication (clientAuth), so these links stop if the peer checks for it: %s. "+
		"Put a client certificate in certificates.folder on each node")

// mutualLinks are the links that present the server certificate as a client certificate, by the setting that
// configures each. XMPP federation is not among them, because XMPP servers accept a server certificate or dialback.
var mutualLinks = []struct {
	setting string
	tls     string // the setting that turns TLS on; empty: always on
}{
	{"siem.server", ""},
	{"sip.gateways", "sip.gateway_tls"},
	{"callcontrol.trunks", "sip.gateway_tls"},
	{"softphone.trunks", "sip.gateway_tls"},
	{"sip.trunk_names", ""},
	{"sipfederation.domains", ""},
	{"sipfederation.intradomain", ""},
}

// ClientAuthNotes names the configured links that have no suitable client certificate if leaf is the server
// certificate. Without a node, state and own are nil, and it names all links that need one.
func ClientAuthNotes(leaf *x509.Certificate, state fsm.Reader, own *certs.Set) []string {
	substituted := own != nil && len(own.ClientSubstitutes(leaf)) > 0
	if substituted || certs.ForClients(leaf) {
		return nil
	}

	value := func(setting string) string {
		text, _, _ := config.Effective(state, setting, 0)
		return strings.Join(strings.Fields(config.Normalize(setting, text)), " ")
	}
	var links []string
	for _, link := range mutualLinks {
		if state == nil {
			links = append(links, link.setting)
			continue
		}

		encrypted := link.tls == "" || value(link.tls) == "true"
		if peers := value(link.setting); encrypted && peers != "" {
			links = append(links, link.setting+" ("+peers+")")
		}
	}

	if links == nil {
		return nil
	}
	return []string{textNoClientAuth.Text(strings.Join(links, ", "))}
}
