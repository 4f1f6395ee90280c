package certs

import (
	"strings"

	"muster/internal/phrase"
)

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
	textCertificateEmpty           = phrase.New("certificate.empty", "%s is empty")
	textCertificateTooLarge        = phrase.New("certificate.too-large", "%s is too large for a certificate or key: check that it is the right file")
	textCertificateUnknownFormat   = phrase.New("certificate.unknown-format", "%s is neither PEM nor DER: it holds no certificate and no private key")
	textCertificateTruncated       = phrase.New("certificate.truncated", "%s is truncated or damaged: it has %d BEGIN lines but %d complete blocks; copy or download it again")
	textCertificateEncrypted       = phrase.New("certificate.encrypted", "%s is encrypted: enter its passphrase")
	textCertificateWrongPassphrase = phrase.New("certificate.wrong-passphrase", "%s is encrypted, and the passphrase does not open it")
	textCertificateHoldsKey        = phrase.New("certificate.holds-key", "%s contains a private key, which every role could read: give only the certificates")
	textCertificateNone            = phrase.New("certificate.none", "%s holds no certificate%s")
	textCertificateNoKey           = phrase.New("certificate.no-key", "%s holds no private key%s")
	textCertificateKeyMismatch     = phrase.New("certificate.key-mismatch", "%s holds a private key that belongs to no certificate in %s (%s): use the key from the certificate's signing request, or request a certificate for this key")
	textCertificateInstead         = phrase.New("certificate.instead", ", but %s")
	textCertificateRequest         = phrase.New("certificate.request", "a certificate signing request (CSR): submit it to your CA to obtain the certificate")
	textCertificatePublicKey       = phrase.New("certificate.public-key", "a public key")
	textCertificateCRL             = phrase.New("certificate.crl", "a certificate revocation list (CRL)")
	textTrustInstead               = phrase.New("certificate.trust-instead", "%s contains %s and no certificate: give the CA's certificate")
	textTrustRequest               = phrase.New("certificate.trust-request", "a certificate signing request (CSR)")
	textTrustExcluded              = phrase.New("certificate.trust-excluded", "%s has a certificate whose OpenSSL trust settings are damaged or exclude TLS servers: remove it, or convert it with openssl x509")
	textTrustStore                 = phrase.New("certificate.trust-store", "%s is a PKCS#12 (.pfx) file, which can include a private key: export only the certificates, as PEM or .p7b")
	textTrustNoBegin               = phrase.New("certificate.trust-no-begin", "%s has a PEM block whose BEGIN line is missing or damaged: copy or download it again")
	textTrustPath                  = phrase.New("certificate.trust-path", "%s contains a file name instead of certificates: give the file's content, for example with muster settings set --file")
	textTrustUnknownFormat         = phrase.New("certificate.trust-unknown-format", "%s is damaged, or neither PEM nor DER: give the CA's certificate as PEM, DER or .p7b")
	textCertificateOneDay          = phrase.New("certificate.one-day", "1 day")
	textCertificateDays            = phrase.New("certificate.days", "%d days")
)

// afterName formats a phrase that starts with a file name without that name, which unusable adds.
func afterName(p phrase.Phrase, args ...any) string {
	return strings.TrimPrefix(p.Text(append([]any{""}, args...)...), " ")
}
