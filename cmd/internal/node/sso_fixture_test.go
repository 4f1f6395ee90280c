package node

import (
	"bytes"
	"compress/flate"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	nethttp "net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/beevik/etree"
	"github.com/go-jose/go-jose/v4"
	dsig "github.com/russellhaering/goxmldsig"

	"muster/cmd/internal/nodetest"
	"muster/internal/admin/ssoapi"
	"muster/internal/operation"
)

// labIdP simulates a SAML IdP and an OpenID Connect provider.
type labIdP struct {
	l        *lab
	server   *httptest.Server
	key      atomic.Pointer[labKey]
	audience string
	fetches  atomic.Int64 // of the key set
	down     atomic.Bool
}

type labKey struct {
	*ecdsa.PrivateKey
	id   string
	cert []byte
}

func (l *lab) newKey(life time.Duration) *labKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	l.check(err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "idp"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(life)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	l.check(err)
	return &labKey{key, rand.Text(), cert}
}

const year = 365 * 24 * time.Hour

// newIdP starts the simulator and configures the node for it, without enabling SAML.
func (l *lab) newIdP() *labIdP {
	p := &labIdP{l: l}
	p.key.Store(l.newKey(year))
	p.server = nodetest.HTTPSServer(l.t, nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		key := p.key.Load()
		switch {
		case p.down.Load():
			w.WriteHeader(nethttp.StatusServiceUnavailable)
		case r.URL.Path == "/metadata":
			fmt.Fprint(w, p.metadata(key))
		case r.URL.Path == "/keys":
			p.fetches.Add(1)
			_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: key.id}}})
		default:
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q,"access_token_issuer":%q}`, p.server.URL, p.server.URL+"/keys", adfsIssuer)
		}
	}))
	l.set("sso.authorities", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.server.Certificate().Raw})))
	l.set("sso.urls", "https://"+l.HTTPS())
	l.set("sso.oidc_issuer", p.server.URL)
	l.set("sso.oidc_audience", "chat")
	l.set("sso.oidc_user_claim", "preferred_username")
	l.do("sso.import", &ssoapi.Import{URL: p.server.URL + "/metadata"})
	p.audience = submatch(`"sp_entity_id": ?"(.*?)"`, l.admin("POST", "/operations/sso.status", "{}"))
	return p
}

// enable passes the test login and enables SAML.
func (p *labIdP) enable() *labIdP {
	var test ssoapi.TestLogin
	p.l.check(json.Unmarshal([]byte(p.l.admin("POST", "/operations/sso.test-login", "{}")), &test))
	b := p.browser()
	if _, page := b.finish(b.start(strings.TrimPrefix(test.URL, "https://"+p.l.HTTPS()), "bob")); !strings.Contains(page, "Test login passed") {
		p.l.t.Fatalf("the test login: %s", page)
	}
	p.l.do("sso.enable", &operation.None{})
	return p
}

func (p *labIdP) metadata(key *labKey) string {
	const redirect = `Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect"`
	return fmt.Sprintf(`<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="urn:test:idp"><IDPSSODescriptor>
<KeyDescriptor><KeyInfo><X509Data><X509Certificate>%s</X509Certificate></X509Data></KeyInfo></KeyDescriptor>
<SingleLogoutService %s Location="%s/logout"/><SingleSignOnService %[2]s Location="%[3]s/login"/></IDPSSODescriptor></EntityDescriptor>`,
		base64.StdEncoding.EncodeToString(key.cert), redirect, p.server.URL)
}

func (p *labIdP) sign(document string, key *labKey) string {
	doc := etree.NewDocument()
	p.l.check(doc.ReadFromString(document))
	signer, err := dsig.NewSigningContext(key.PrivateKey, [][]byte{key.cert})
	p.l.check(err)
	signer.Canonicalizer = dsig.MakeC14N10ExclusiveCanonicalizerWithPrefixList("")
	signed, err := signer.SignEnveloped(doc.Root())
	p.l.check(err)
	doc.SetRoot(signed)
	document, err = doc.WriteToString()
	p.l.check(err)
	return document
}

// token returns a JWT for lea, with other claims where given.
func (p *labIdP) token(key *labKey, other map[string]any) string {
	claims := map[string]any{"iss": p.server.URL, "aud": "chat", "preferred_username": "lea", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(claims, other)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key.PrivateKey, KeyID: key.id}}, nil)
	p.l.check(err)
	signed, err := signer.Sign([]byte(toJSON(claims)))
	p.l.check(err)
	token, err := signed.CompactSerialize()
	p.l.check(err)
	return token
}

// freshToken returns a token from after lea's last revocation, although iat counts whole seconds.
func (p *labIdP) freshToken() string {
	return p.token(p.key.Load(), map[string]any{"iat": time.Now().Unix() + 1})
}

func bearer(token string) string { return "n,,\x01auth=Bearer " + token + "\x01\x01" }

// bearerLogin returns the stream, and "" or the failure.
func (l *lab) bearerLogin(token string) (*labConn, string) {
	c := l.stream()
	got := c.Exchange(sasl2("OAUTHBEARER", bearer(token), ""), "<success.*?</stream:features>|</challenge>|<failure.*?</failure>")
	switch {
	case got == "</challenge>":
		return c, c.Exchange("<response xmlns='urn:xmpp:sasl:2'>AQ==</response>", "<failure.*?</failure>")
	case strings.HasPrefix(got, "<failure"):
		return c, got
	}
	return c, ""
}

func (l *lab) bearerWorks(token string) func() bool {
	return func() bool {
		c, failure := l.bearerLogin(token)
		c.Close()
		return failure == ""
	}
}

func (l *lab) bearerSession(token string) *labConn {
	c, failure := l.bearerLogin(token)
	if failure != "" {
		l.t.Fatal(failure)
	}
	c.Exchange("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "</jid>.*?</iq>")
	return c
}

// labBrowser holds cookies and follows no redirect.
type labBrowser struct {
	*labIdP
	cookies map[string]string
}

func (p *labIdP) browser() *labBrowser { return &labBrowser{p, map[string]string{}} }

func (b *labBrowser) send(method, path string, form url.Values) (*nethttp.Response, string) {
	var cookies []string
	for name, value := range b.cookies {
		cookies = append(cookies, name+"="+value)
	}
	res := b.l.https(method, path, form.Encode(), "Content-Type", "application/x-www-form-urlencoded", "Cookie", strings.Join(cookies, "; "))
	body, _ := io.ReadAll(res.Body)
	res.Body.Close()
	for _, c := range res.Cookies() {
		if b.cookies[c.Name] = c.Value; c.MaxAge < 0 {
			delete(b.cookies, c.Name)
		}
	}
	return res, string(body)
}

func (b *labBrowser) opens(path string) bool {
	res, _ := b.send("GET", path, nil)
	return res.StatusCode == nethttp.StatusOK
}

// labResponse is the IdP's answer to a request, before it is signed.
type labResponse struct {
	request, relayState, user, group, audience, acs, id string
	nameID                                              string // the element
	issued                                              time.Time
	loginAge                                            time.Duration       // of the session at the IdP
	key                                                 *labKey             // nil: unsigned
	alter                                               func(string) string // the signed assertion
}

func (b *labBrowser) start(path, user string) *labResponse {
	res, body := b.send("GET", path, nil)
	to, err := res.Location()
	if err != nil {
		b.l.t.Fatalf("GET %s: %s %s", path, res.Status, body)
	}
	deflated, _ := base64.StdEncoding.DecodeString(to.Query().Get("SAMLRequest"))
	request, _ := io.ReadAll(flate.NewReader(bytes.NewReader(deflated)))
	return &labResponse{request: submatch(` ID="(.*?)"`, string(request)), acs: submatch(`ServiceURL="(.*?)"`, string(request)), relayState: to.Query().Get("RelayState"),
		nameID: "<NameID>id-" + user + "</NameID>", user: user, audience: b.audience, id: "_" + rand.Text(), issued: time.Now(), key: b.key.Load(), alter: func(s string) string { return s }}
}

const samlNamespaces = `xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol" xmlns="urn:oasis:names:tc:SAML:2.0:assertion" Version="2.0"`

func (b *labBrowser) finish(r *labResponse) (*nethttp.Response, string) {
	now, until := r.issued.UTC().Format(time.RFC3339), r.issued.Add(5*time.Minute).UTC().Format(time.RFC3339)
	assertion := fmt.Sprintf(`<Assertion xmlns="urn:oasis:names:tc:SAML:2.0:assertion" Version="2.0" ID=%q IssueInstant=%q><Issuer>urn:test:idp</Issuer>
<Subject>%[10]s<SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer"><SubjectConfirmationData InResponseTo=%[4]q Recipient=%q NotOnOrAfter=%q/></SubjectConfirmation></Subject>
<Conditions NotBefore=%[2]q NotOnOrAfter=%[6]q><AudienceRestriction><Audience>%[7]s</Audience></AudienceRestriction></Conditions><AuthnStatement AuthnInstant=%[9]q SessionIndex=%[1]q/>
<AttributeStatement><Attribute Name="uid"><AttributeValue>%[3]s</AttributeValue></Attribute><Attribute Name="groups"><AttributeValue>%[8]s</AttributeValue></Attribute></AttributeStatement></Assertion>`,
		r.id, now, r.user, r.request, r.acs, until, r.audience, r.group, r.issued.Add(-r.loginAge).UTC().Format(time.RFC3339), r.nameID)
	if r.key != nil {
		assertion = b.sign(assertion, r.key)
	}
	response := fmt.Sprintf(`<p:Response %s ID="_r" InResponseTo=%q Destination=%q IssueInstant=%q><p:Status><p:StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></p:Status>%s</p:Response>`,
		samlNamespaces, r.request, r.acs, now, r.alter(assertion))
	return b.send("POST", "/sso/acs", url.Values{"SAMLResponse": {base64.StdEncoding.EncodeToString([]byte(response))}, "RelayState": {r.relayState}})
}

// logIn returns a browser that has logged in to the console or the chat.
func (p *labIdP) logIn(application, user, group string) *labBrowser {
	b := p.browser()
	r := b.start("/sso/login?for="+application, user)
	r.group = group
	if res, page := b.finish(r); res.StatusCode != nethttp.StatusSeeOther {
		p.l.t.Fatalf("%s cannot log in: %s", user, page)
	}
	return b
}

func (b *labBrowser) chatToken() string {
	_, body := b.send("POST", "/sso/chat/session", nil)
	return submatch(`"token":"(.*?)"`, body)
}
