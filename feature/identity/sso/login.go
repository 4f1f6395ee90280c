package sso

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/crewjam/saml"

	"muster/auth"
	"muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/security/fips"
)

// A login is stored in the browser until the IdP has answered: a signed cookie holds the request's ID and intent.
// RelayState only names that cookie and its host, so it cannot redirect anywhere.

// Purposes of signed values.
const (
	signedRequest = "request"
	signedTest    = "test"
	signedChat    = "chat"
)

// maxSubject bounds the bytes of a NameID with its qualifiers and session index, which are stored for logout.
const maxSubject = 2048

// pending is a login that was started.
type pending struct {
	auth.SAMLIntent
	Request string    `json:"r,omitempty"`
	Begun   time.Time `json:"b"`
}

func (p pending) expired() bool { return time.Since(p.Begun) > auth.SAMLRequestLifetime }

// Enabled reports whether SAML logins are enabled.
func (f *Feature) Enabled() bool { return state.Config(f.router.State()).Enabled != 0 }

// RequiredForChat implements auth.Bearers.
func (f *Feature) RequiredForChat() bool { return f.router.Live().Bool(setRequired) && f.Enabled() }

// Recovery reports whether the recovery URL is switched on.
func (f *Feature) Recovery() bool { return state.Config(f.router.State()).Recovery }

// TestIntent returns the intent behind the ticket in a test login's URL.
func (f *Feature) TestIntent(ticket string) (auth.SAMLIntent, error) {
	var p pending
	if !f.open(signedTest, ticket, &p) || p.expired() {
		return auth.SAMLIntent{}, fault.New(fault.Gone, "sso.login", "", "the link for the test login is invalid or has expired: request another")
	}
	return p.SAMLIntent, nil
}

func hostTag(host string) string {
	sum := sha256.Sum256([]byte(host))
	return hex.EncodeToString(sum[:6])
}

// reachableHost returns a host of the SP that is not a failed node's; "" if there is none.
func (f *Feature) reachableHost() string {
	nodes := cluster.Nodes(f.router.State())
	for _, host := range f.hosts() {
		if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return !n.Up && canonicalHost(n.Addrs["https"]) == host }) {
			return host
		}
	}
	return ""
}

// Begin starts a login for a browser that requested host and query. It writes nothing.
func (f *Feature) Begin(host, query string, intent auth.SAMLIntent) (auth.SAMLStart, error) {
	c := state.Config(f.router.State())
	if c.Provider == nil || c.Enabled == 0 && intent.For != auth.ForTest {
		return auth.SAMLStart{}, fault.New(fault.NotFound, "sso.login", "", "single sign-on is disabled")
	}
	if host = canonicalHost(host); !slices.Contains(f.hosts(), host) { // the IdP would refuse its ACS URL
		known := f.reachableHost()
		if known == "" {
			return auth.SAMLStart{}, fault.New(fault.Unavailable, "sso.login", host, "this host name has no ACS URL: add it to sso.urls")
		}
		return auth.SAMLStart{URL: endpointURL(known, auth.SAMLLoginPath) + "?" + query}, nil
	}
	sp, err := f.serviceProvider(host, c.Provider)
	if err != nil {
		return auth.SAMLStart{}, err
	}
	request, err := sp.MakeAuthenticationRequest(c.Provider.LoginUrl, saml.HTTPRedirectBinding, saml.HTTPPostBinding)
	if err != nil {
		return auth.SAMLStart{}, err
	}
	to, err := request.Redirect(request.ID+"."+hostTag(host), sp)
	if err != nil {
		return auth.SAMLStart{}, err
	}
	return auth.SAMLStart{URL: to.String(), Request: request.ID, State: f.sign(signedRequest, pending{intent, request.ID, time.Now()})}, nil
}

// Finish verifies the IdP's response and starts a session, or records a passed test login.
func (f *Feature) Finish(ctx context.Context, r auth.SAMLResponse) (login auth.SAMLLogin, err error) {
	request, tag, _ := strings.Cut(r.RelayState, ".")
	var p pending
	started := f.open(signedRequest, r.State(request), &p) && p.Request == request
	if started {
		login.SAMLIntent = p.SAMLIntent
	} else if all := f.hosts(); slices.Contains(all, canonicalHost(r.Host)) { // behind a proxy that rewrites Host, this would loop
		for _, host := range all {
			if hostTag(host) == tag && host != canonicalHost(r.Host) {
				return auth.SAMLLogin{Forward: endpointURL(host, auth.SAMLACSPath)}, nil
			}
		}
	}
	assertion, err := f.verify(r, request, &login)
	if err != nil {
		return login, err
	}
	if login.Unsolicited {
		p, started = pending{SAMLIntent: login.SAMLIntent, Begun: assertion.IssueInstant}, true
	}
	live := f.router.Live()
	if started {
		login.Attributes = attributesOf(assertion)
	}
	names := valuesOf(assertion, live.String(setUserAttribute))
	if len(names) != 1 {
		return login, fault.New(fault.Forbidden, "sso.login", "", fmt.Sprintf("the assertion has %d values for the user attribute %s, not one: check sso.user_attribute", len(names), live.String(setUserAttribute)))
	}
	if login.User, err = f.mapUser(live.String(setUserAttribute), names[0], true); err != nil {
		return login, err
	}
	switch name := login.User.String(); {
	case state.Consumed(f.router.State(), name, assertion.ID):
		return login, fault.New(fault.Unauthorized, "sso.login", name, textReplay.Text())
	case !started:
		return login, fault.New(fault.Unauthorized, "sso.login", name, textNotStarted.Text())
	case p.expired():
		return login, fault.New(fault.Gone, "sso.login", name, "the login request has expired: log in again")
	}
	u, err := f.activeUser(login.User, p.Begun)
	if err != nil {
		return login, err
	}
	_, groups := f.mapRole(valuesOf(assertion, live.String(setRoleAttribute)))
	login.Role = f.effectiveRole(u.Name, groups)
	if err := r.Admit(login); err != nil {
		return login, err
	}
	if p.For == auth.ForTest {
		return login, f.passTest(ctx, login)
	}
	if err := f.bind(ctx, u, samlSubject(assertion, names[0])); err != nil {
		return login, err
	}
	session, err := newSession(assertion, groups, live.Duration(setLifetime))
	if err != nil {
		return login, err
	}
	replayUntil := assertion.IssueInstant.Add(replayWindow)
	if err := f.router.Propose(ctx, state.LoginEntry(u, assertion.ID, replayUntil, session)); err != nil {
		return login, err
	}
	f.logins.Add(1)
	login.Session = session.Id
	if p.For == auth.ForChat {
		login.Token = chatTokenPrefix + f.sign(signedChat, chatToken{u.Name, session.Id})
	}
	return login, nil
}

// verify returns the response's assertion. It notes the user that the response claims, for the record of a refusal.
func (f *Feature) verify(r auth.SAMLResponse, request string, login *auth.SAMLLogin) (*saml.Assertion, error) {
	refuse := func(text string) (*saml.Assertion, error) {
		return nil, fault.New(fault.Unauthorized, "sso.login", "", text)
	}
	idp := state.Config(f.router.State()).Provider
	if idp == nil {
		return nil, fault.New(fault.NotFound, "sso.login", "", "single sign-on is disabled")
	}
	document, err := base64.StdEncoding.DecodeString(r.Response)
	if err != nil {
		return nil, fault.New(fault.BadRequest, "sso.login", "", "malformed SAML response: it is not base64")
	}
	o, err := inspect(document, maxMessage)
	if err != nil {
		return nil, err
	}
	claimed := o.nameID
	if name := f.router.Live().String(setUserAttribute); !isNameID(name) {
		claimed = o.attributes[name]
	}
	login.User, _ = f.mapUser("", claimed, false) // zero if it names nobody
	switch {
	case o.comments: // signatures do not cover them
		return refuse("the response was altered: it contains an XML comment")
	case o.assertions > 1:
		return refuse("the response was altered: it contains more than one assertion (signature wrapping)")
	case o.assertions == 0 && o.status != "" && o.status != "Success":
		return nil, fault.New(fault.Forbidden, "sso.login", "", fmt.Sprintf("the IdP refused the login with status %.40q: see the IdP's log", o.status))
	case !o.signed:
		return refuse("the assertion is not signed")
	}
	sp, err := f.serviceProvider(f.addressedHost(o.destination, auth.SAMLACSPath, r.Host), idp)
	if err != nil {
		return nil, err
	}
	requests := []string{request}
	if !o.solicited { // the library then refuses an assertion that answers any request
		requests, sp.AllowIDPInitiated, login.Unsolicited = nil, true, true
		if login.SAMLIntent = (auth.SAMLIntent{For: auth.ForChat}); r.RelayState == auth.ForConsole {
			login.For = auth.ForConsole
		}
		if !f.router.Live().Bool(setUnsolicited) {
			return refuse("IdP-initiated login is off (sso.idp_initiated): start at the login page")
		}
	}
	assertion, err := fips.Call(fips.SAML, func() (*saml.Assertion, error) { return sp.ParseXMLResponse(document, requests, sp.AcsURL) })
	if err != nil {
		return nil, f.explain(err)
	}
	if assertion.ID == "" || assertion.Subject.NameID == nil {
		return refuse("the assertion has no ID or no NameID")
	}
	return assertion, f.checkAssertionTimes(assertion)
}

// refusals words the library's errors, the most specific first.
var refusals = []struct {
	err  error
	code fault.Code
	text string
}{
	{saml.ErrUntrustedCertificate, fault.Unauthorized, "the signature's certificate is not in the IdP metadata: import the current metadata"},
	{saml.ErrCertificateNotValidNow, fault.Unauthorized, "the IdP's signing certificate has expired or is not yet valid"},
	{saml.ErrUnsupported, fault.Unauthorized, "the message uses SHA-1 or another unsupported feature: sign with SHA-256"},
	{saml.ErrDecryptionFailed, fault.Unauthorized, "the assertion cannot be decrypted: import the SP metadata at the IdP again"},
	{saml.ErrInvalidSignature, fault.Unauthorized, "the signature is invalid: the message was altered, or is encrypted with AES-CBC in an unsigned response"},
	{saml.ErrExpired, fault.Gone, "the assertion has expired: log in again, and check the clocks of the IdP and the nodes"},
	{saml.ErrNotYetValid, fault.Gone, "the assertion is not yet valid: check the clocks of the IdP and the nodes"},
	{saml.ErrAudienceMismatch, fault.Unauthorized, "the assertion has the wrong audience: it must be this cluster's entity ID"},
	{saml.ErrIssuerMismatch, fault.Unauthorized, "the issuer is not the configured IdP"},
	{saml.ErrDestinationMismatch, fault.Unauthorized, "the destination or recipient is not a URL of this cluster's SP metadata"},
	{saml.ErrRequestIDMismatch, fault.Unauthorized, "the response does not answer this login request: log in again"},
}

func (f *Feature) explain(err error) error {
	if detailed, ok := errors.AsType[*saml.InvalidResponseError](err); ok {
		err = detailed.PrivateErr
	}
	f.router.Logger().Debug("saml_message_refused", "error", fmt.Sprintf("%.300v", err))
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return &fault.Error{Code: r.code, Op: "sso.verify", Text: r.text, Err: err}
		}
	}
	return &fault.Error{Code: fault.Unauthorized, Op: "sso.verify", Text: "the SAML message is malformed, or its assertion is not signed; configure the IdP to sign assertions", Err: err}
}

func isNameID(attribute string) bool {
	return attribute == "" || strings.EqualFold(attribute, "NameID")
}

func valuesOf(a *saml.Assertion, name string) (values []string) {
	if isNameID(name) {
		return []string{a.Subject.NameID.Value}
	}
	for _, statement := range a.AttributeStatements {
		for _, attribute := range statement.Attributes {
			if attribute.Name == name || attribute.FriendlyName == name {
				values = append(values, textsOf(attribute)...)
			}
		}
	}
	return values
}

func textsOf(attribute saml.Attribute) (texts []string) {
	for _, v := range attribute.Values {
		texts = append(texts, strings.TrimSpace(v.Value))
	}
	return texts
}

func attributesOf(a *saml.Assertion) []auth.SAMLAttribute {
	all := []auth.SAMLAttribute{{Name: "NameID", Values: []string{a.Subject.NameID.Value}}}
	for _, statement := range a.AttributeStatements {
		for _, attribute := range statement.Attributes {
			all = append(all, auth.SAMLAttribute{Name: attribute.Name, Values: textsOf(attribute)})
		}
	}
	return all
}

func newSession(a *saml.Assertion, groups []string, lifetime time.Duration) (*ssopb.Session, error) {
	id, authn, expires := a.Subject.NameID, a.AuthnStatements[0], time.Now().Add(lifetime)
	if end := authn.SessionNotOnOrAfter; end != nil && end.Before(expires) {
		expires = *end
	}
	switch {
	case !expires.After(time.Now()):
		return nil, fault.New(fault.Gone, "sso.login", "", "the session at the IdP has expired: log in again")
	case len(id.Value)+len(id.Format)+len(id.NameQualifier)+len(id.SPNameQualifier)+len(authn.SessionIndex) > maxSubject:
		return nil, fault.New(fault.TooLarge, "sso.login", "", "the assertion's NameID or SessionIndex is too long; configure a shorter NameID at the IdP")
	}
	return &ssopb.Session{Id: newSessionID(), Expires: expires.Unix(), Issued: a.IssueInstant.Unix(), Groups: groups, SessionIndex: authn.SessionIndex,
		Authenticated: max(authn.AuthnInstant.Unix(), 0),
		NameId:        id.Value, NameFormat: id.Format, NameQualifier: id.NameQualifier, SpNameQualifier: id.SPNameQualifier}, nil
}

// passTest records a test login. It must yield an administrator, or enabling would lock all of them out.
func (f *Feature) passTest(ctx context.Context, login auth.SAMLLogin) error {
	if login.Role != operation.Administrator {
		return fault.New(fault.Forbidden, "sso.test-login", login.User.String(), "the login works, but "+login.User.String()+" would not be an administrator: test as an administrator, or set sso.role_attribute and sso.administrator_groups")
	}
	c := state.Config(f.router.State())
	fingerprint := f.fingerprint(c.Provider)
	if slices.Equal(c.Tested, fingerprint) {
		return nil
	}
	ctx = operation.As(ctx, operation.Caller{Name: login.Tester, Surface: "web"})
	ctx, done := f.router.Executor().Attach(ctx, "sso.test-passed", login.User.String())
	err := f.router.Propose(ctx, state.ConfigureEntry(&ssopb.Configure{Tested: fingerprint}))
	done(err)
	return err
}

// fingerprint covers everything that decides whether an administrator can log in.
func (f *Feature) fingerprint(idp *ssopb.Provider) []byte {
	live, h := f.router.Live(), sha256.New()
	fmt.Fprintf(h, "%q %q %x %q", idp.GetEntityId(), idp.GetLoginUrl(), idp.GetCertificates(), []string{live.String(setEntityID), live.String(setUserAttribute),
		live.String(setDomain), live.String(setSuffixes), live.String(setRoleAttribute), live.String(roleGroups[0].groups)})
	return h.Sum(nil)
}

// testPath returns the path and query at which a browser starts a test login.
func (f *Feature) testPath(tester string) string {
	ticket := f.sign(signedTest, pending{For: auth.ForTest, Tester: tester, Begun: time.Now()})
	return auth.SAMLLoginPath + "?" + url.Values{"for": {auth.ForTest}, "ticket": {ticket}}.Encode()
}
