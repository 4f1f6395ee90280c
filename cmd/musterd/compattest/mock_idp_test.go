//go:build compat

package compattest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/xml"
	"log/slog"
	"math/big"
	"net/http"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/crewjam/saml"
	"github.com/go-jose/go-jose/v4"
	dsig "github.com/russellhaering/goxmldsig"
)

// identityProvider serves SAML, where it logs in every browser as alice, and OpenID Connect discovery.
func identityProvider(t *testing.T, dir string) http.Handler {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	template.Subject.CommonName = "idp.example.com"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	cert, err := x509.ParseCertificate(der)
	must(t, err)
	issuer := &url.URL{Scheme: "https", Host: "idp.example.com", Path: "/realms/corp"}
	corp := realm{dir + "/muster-sp.xml"}
	idp := &saml.IdentityProvider{Key: key, Certificate: cert, Logger: slog.NewLogLogger(slog.Default().Handler(), slog.LevelError), SignatureMethod: dsig.RSASHA256SignatureMethod,
		MetadataURL: *issuer.JoinPath("protocol/saml/descriptor"), SSOURL: *issuer.JoinPath("protocol/saml"),
		ServiceProviderProvider: corp, SessionProvider: corp}
	mux := http.NewServeMux()
	mux.Handle("/", idp.Handler())
	for path, document := range map[string]any{
		"/.well-known/openid-configuration": map[string]string{"issuer": issuer.String(), "jwks_uri": issuer.String() + "/keys"},
		"/keys":                             jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "1", Use: "sig"}}},
	} {
		mux.HandleFunc(issuer.Path+path, func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(document) })
	}
	return mux
}

type realm struct{ metadataFile string }

func (r realm) GetServiceProvider(*http.Request, string) (*saml.EntityDescriptor, error) {
	metadata, err := os.ReadFile(r.metadataFile)
	if err != nil {
		return nil, err
	}
	sp := &saml.EntityDescriptor{}
	return sp, xml.Unmarshal(metadata, sp)
}

func (realm) GetSession(http.ResponseWriter, *http.Request, *saml.IdpAuthnRequest) *saml.Session {
	return &saml.Session{CreateTime: time.Now(), Index: "1", NameID: "alice", CustomAttributes: []saml.Attribute{
		{Name: "uid", Values: []saml.AttributeValue{{Type: "xs:string", Value: "alice"}}},
		{Name: "groups", Values: []saml.AttributeValue{{Type: "xs:string", Value: "IM Admins"}}},
	}}
}
