package acme

import "muster/internal/phrase"

var (
	textDirectory      = phrase.New("acme.directory", "cannot read the ACME directory %s (%s); check acme.directory, acme.authorities and the firewall")
	textTerms          = phrase.New("acme.terms", "the CA's terms of service are not accepted; read %s and set acme.accept_terms")
	textEABMissing     = phrase.New("acme.eab-missing", "external account binding is incomplete; set acme.eab_key_id, and its key with muster secret set acme")
	textBadEABKey      = phrase.New("acme.eab-invalid", "the EAB key is not base64url; copy the HMAC key as the CA provides it")
	textAccount        = phrase.New("acme.account", "the ACME account cannot be registered or used (%s); check acme.email, acme.eab_key_id and the EAB key")
	textOrder          = phrase.New("acme.order", "the CA did not complete the order (%s)")
	textNoHTTP01       = phrase.New("acme.no-http01", "the CA offers no HTTP-01 challenge for %s; enable that challenge at the CA, or omit the name from acme.names")
	textValidation     = phrase.New("acme.validation", "the CA could not validate %s (%s); its DNS record and port 80 must lead to a node, or its web server must redirect /.well-known/acme-challenge/ to one. Unless it is an IM domain, you can omit it from acme.names")
	textMissingDomains = phrase.New("acme.missing-domains", "acme.names lacks the IM domains %s, so clients would refuse the certificate; add them")
	textLacksNames     = phrase.New("acme.lacks-names", "it lacks the names %s")
	textRefused        = phrase.New("acme.refused", "the issued certificate was not installed (%s); check the CA's certificate template and this node's clock")
	textNoListener     = phrase.New("acme.no-listener", "no node listens for HTTP-01 challenges; check acme.listen")
	textListen         = phrase.New("acme.listen", "cannot listen on %s for ACME challenges (%s); free the port, grant CAP_NET_BIND_SERVICE, or change acme.listen")
	textNotListening   = phrase.New("acme.not-listening", "no listener")
	textSilent         = phrase.New("acme.silent", "the node is not responding")
	textTimeout        = phrase.New("acme.timeout", "the ACME server did not answer or finish in time")
	textInterrupted    = phrase.New("acme.interrupted", "the last order was interrupted by a restart, a failover or a change of settings")
	textLimited        = phrase.New("acme.limited", "orders are paused after %d certificates within an hour; if they expire that quickly, have the CA issue longer-lived ones")
	textUnconfirmed    = phrase.New("acme.unconfirmed", "this restored cluster orders no certificate until muster backup confirm-restore is run")

	textOff        = phrase.New("acme.off", "ACME is off. Set acme.directory.")
	textCurrent    = phrase.New("acme.current", "The ACME certificate is installed and renews automatically.")
	textManual     = phrase.New("acme.manual", "A manually installed certificate is in place. The next ACME order replaces it.")
	textOrdering   = phrase.New("acme.ordering", "An ACME order is pending.")
	textFailing    = phrase.New("acme.failing", "The ACME certificate cannot be ordered. The current certificate stays in use.")
	textPassed     = phrase.New("acme.test-passed", "The ACME directory is usable. Only an order tests the EAB key and the CA's connection to port 80.")
	textTestFailed = phrase.New("acme.test-failed", "The ACME test failed.")
	textRequested  = phrase.New("acme.requested", "A new certificate is requested. Follow the order with muster status acme.")
	textEABKeySet  = phrase.New("acme.eab-set", "The EAB key is set. It is used with acme.eab_key_id.")

	reasonFailed = phrase.New("alarm.acme-failed.reason", "the ACME certificate cannot be ordered: %s. The current certificate stays in use; see muster status acme")
)
