package sso

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"encoding/xml"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/crewjam/saml"

	"muster/auth"
	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm/cluster"
	"muster/internal/fault"
)

const (
	keySecret       = "sso.key" // the SP's certificate and private key, as PEM
	keyBits         = 2048
	keyYears        = 20 // IdPs pin the certificate
	signatureMethod = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"
)

// identity is the SP's key pair. The certificate's common name is the default entity ID.
type identity struct {
	stored string
	key    *rsa.PrivateKey
	cert   *x509.Certificate
}

func (f *Feature) loadIdentity() (*identity, error) {
	stored, err := f.vault.Open(keySecret)
	if err != nil {
		return nil, err
	}
	if cached := f.identity.Load(); cached != nil && cached.stored == stored {
		return cached, nil
	}
	certBlock, rest := pem.Decode([]byte(stored))
	keyBlock, _ := pem.Decode(rest)
	if certBlock == nil || keyBlock == nil {
		return nil, fault.New(fault.NotFound, "sso.key", "", "SAML is not configured: run muster sso metadata")
	}
	id := &identity{stored: stored}
	if id.cert, err = x509.ParseCertificate(certBlock.Bytes); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "sso.key", "certificate")
	}
	if id.key, err = x509.ParsePKCS1PrivateKey(keyBlock.Bytes); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "sso.key", "private key")
	}
	f.identity.Store(id)
	return id, nil
}

// ensureIdentity creates the SP's key pair if the cluster has none.
func (f *Feature) ensureIdentity(ctx context.Context) error {
	f.creating.Lock()
	defer f.creating.Unlock()
	if _, err := f.loadIdentity(); !fault.Is(err, fault.NotFound) {
		return err
	}
	key, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return err
	}
	now := time.Now()
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "urn:muster:sp:" + strings.ToLower(rand.Text()[:12])},
		NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(keyYears, 0, 0), KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return err
	}
	stored := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	return f.router.StoreSecret(ctx, keySecret, string(stored))
}

func (f *Feature) entityID(id *identity) string {
	if set := strings.TrimSpace(f.router.Live().String(setEntityID)); set != "" {
		return set
	}
	return id.cert.Subject.CommonName
}

// canonicalHost returns a host and port as browsers send them.
func canonicalHost(host string) string { return strings.TrimSuffix(strings.ToLower(host), ":443") }

// hosts returns the hosts of the SP's endpoints: those of sso.urls, then the nodes'.
func (f *Feature) hosts() (all []string) {
	add := func(host string) {
		if host = canonicalHost(host); host != "" && !slices.Contains(all, host) {
			all = append(all, host)
		}
	}
	for base := range strings.FieldsSeq(f.router.Live().String(setURLs)) {
		add(strings.TrimSuffix(strings.TrimPrefix(strings.ToLower(base), "https://"), "/"))
	}
	for _, n := range cluster.Nodes(f.router.State()) {
		if !n.Witness {
			add(n.Addrs["https"])
		}
	}
	return all
}

func endpoint(host, path string) url.URL { return url.URL{Scheme: "https", Host: host, Path: path} }

func endpointURL(host, path string) string { return "https://" + host + path }

// addressedHost returns the SP's host that a message is addressed to. Any node takes a message for any of them.
// Without a match it returns one that the library will refuse the message for.
func (f *Feature) addressedHost(destination, path, requestHost string) string {
	all := f.hosts()
	for _, host := range all {
		if endpointURL(host, path) == destination {
			return host
		}
	}
	if requestHost = canonicalHost(requestHost); slices.Contains(all, requestHost) || len(all) == 0 {
		return requestHost
	}
	return all[0]
}

// serviceProvider returns the SP as it appears at a host. idp may be nil for metadata.
func (f *Feature) serviceProvider(host string, idp *ssopb.Provider) (*saml.ServiceProvider, error) {
	id, err := f.loadIdentity()
	if err != nil {
		return nil, err
	}
	var keys []saml.KeyDescriptor
	for _, der := range idp.GetCertificates() {
		key := saml.KeyDescriptor{Use: "signing"}
		key.KeyInfo.X509Data.X509Certificates = []saml.X509Certificate{{Data: base64.StdEncoding.EncodeToString(der)}}
		keys = append(keys, key)
	}
	var role saml.IDPSSODescriptor
	role.KeyDescriptors = keys
	role.SingleLogoutServices = []saml.Endpoint{{Binding: saml.HTTPRedirectBinding, Location: idp.GetLogoutResponseUrl()}} // requests name their own
	return &saml.ServiceProvider{
		EntityID: f.entityID(id), Key: id.key, Certificate: id.cert, SignatureMethod: signatureMethod,
		AcsURL: endpoint(host, auth.SAMLACSPath), SloURL: endpoint(host, auth.SAMLLogoutPath),
		IDPMetadata:       &saml.EntityDescriptor{EntityID: idp.GetEntityId(), IDPSSODescriptors: []saml.IDPSSODescriptor{role}},
		AuthnNameIDFormat: saml.UnspecifiedNameIDFormat, MetadataOmitValidUntil: true,
		RejectSHA1Signatures: true, RequireSignedResponseForCBC: true,
	}, nil
}

// Metadata returns the SP metadata of the cluster, with endpoints for every host.
func (f *Feature) Metadata() ([]byte, error) {
	sp, err := f.serviceProvider("", nil)
	if err != nil {
		return nil, err
	}
	entity := sp.Metadata()
	role := &entity.SPSSODescriptors[0]
	role.AssertionConsumerServices, role.SingleLogoutServices, role.NameIDFormats = nil, nil, nil
	for i, host := range f.hosts() {
		role.AssertionConsumerServices = append(role.AssertionConsumerServices, saml.IndexedEndpoint{Binding: saml.HTTPPostBinding, Location: endpointURL(host, auth.SAMLACSPath), Index: i})
		role.SingleLogoutServices = append(role.SingleLogoutServices, saml.Endpoint{Binding: saml.HTTPRedirectBinding, Location: endpointURL(host, auth.SAMLLogoutPath)})
	}
	return xml.MarshalIndent(entity, "", "  ") // no XML declaration: it is invalid after the blank line that the CLI prints first
}
