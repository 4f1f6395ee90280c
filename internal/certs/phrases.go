package certs

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textCertificateBare            = phrase.New("certificate.bare", "%s has no BEGIN and END lines, which is supported")
	textCertificateDer             = phrase.New("certificate.der", "%s is in DER format, which is supported")
	textCertificateJoined          = phrase.New("certificate.joined", "%s has two PEM blocks without a line break between them; both were read")
	textCertificateOnlyCertificate = phrase.New("certificate.only-certificate", ", only a certificate: specify the key file that was generated with the certificate signing request")
	textCertificateOnlyKey         = phrase.New("certificate.only-key", ", only a private key: specify the certificate file issued by the CA")
	textCertificateOrder           = phrase.New("certificate.order", "the server certificate is not first in %s; clients receive the chain in the correct order")
	textCertificatePreviousInUse   = phrase.New("certificate.previous-in-use", "%s; the previous certificate stays in use and expires on %s")
	textCertificateSwapped         = phrase.New("certificate.swapped", "the files are swapped: %s contains the private key and %s the certificate; they are used accordingly")
	textCertificateUnrelated       = phrase.New("certificate.unrelated", "%s contains %d certificates that are not part of the server's chain (the first is for %s); they are not sent to clients")
)
