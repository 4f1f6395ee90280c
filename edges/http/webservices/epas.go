package webservices

import (
	"context"
	_ "embed"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"muster/auth"
	"muster/auth/sasl"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/soap"
	"muster/internal/format/xmltree"
	"muster/internal/model/pwsapi"
)

const (
	epasRoot      = "/EPASSoap/"
	epasNamespace = "urn:cisco:epas:soap"
	sessionHeader = "session-key"

	// cupVersion is the release of Cisco's server whose schema this service follows.
	cupVersion = "10.5.1"
)

// epasVersions are the interface versions in the URL. All behave alike.
var epasVersions = []string{"v70", "v80", "v105", "latest"}

//go:embed epas.xsd
var epasSchema []byte

var epasService = soap.Service{Name: "EpasSoapService", Namespace: epasNamespace, Schema: epasSchema, Header: sessionHeader, Response: "-resp", Binding: "EpasSoapServiceBinding",
	Versions: []soap.Version{soap.V12}, Operations: strings.Fields(`login logout get-onetime-password get-all-config get-system-config
		get-user-config set-user-config get-federated-domains get-contact-info add-contact modify-contact delete-contact get-non-presence-aware-contacts
		get-im-domains get-cluster-info modify-group set-contact-nickname modify-contact-info delete-contact-info
		lookup-contact search-profile get-user-login-info add-acl get-acl delete-acl get-privacy-policy set-privacy-policy
		get-calendaring set-calendaring get-phone-preference set-phone-preference
		add-non-presence-aware-contact modify-non-presence-aware-contact delete-non-presence-aware-contact`)}

// withFailure are the operations whose response can be a <failure/>. The others fail with a SOAP fault.
var withFailure = strings.Fields(`login logout get-onetime-password
	add-non-presence-aware-contact modify-non-presence-aware-contact delete-non-presence-aware-contact`)

// loginSteps are the operations that follow the SOAP login in Jabber's login sequence.
var loginSteps = map[string]auth.JabberStep{
	"get-all-config": auth.JabberConfiguration, "get-system-config": auth.JabberConfiguration,
	"get-onetime-password": auth.JabberOneTimePassword,
}

func (s *service) epasHandler() http.Handler {
	mux := http.NewServeMux()
	paths := []string{epasRoot + "service", epasRoot + "service/{$}"}
	for _, v := range epasVersions {
		paths = append(paths, epasRoot+"service/"+v)
	}
	for _, path := range paths {
		mux.HandleFunc("POST "+path, s.serveEPAS)
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			writeXML(w, http.StatusOK, xmlType, epasService.WSDL(baseURL(r)+r.URL.Path))
		})
	}
	mux.HandleFunc("GET "+epasRoot+"epas-soap-interface.xsd", func(w http.ResponseWriter, _ *http.Request) { writeXML(w, http.StatusOK, xmlType, epasSchema) })
	mux.HandleFunc("POST "+epasRoot+"service/{version}", func(w http.ResponseWriter, r *http.Request) {
		s.jabber.NoteUnsupported(soapVariant, r.URL.Path)
		http.NotFound(w, r)
	})
	return s.guarded(setJabber, mux)
}

// soapVariant is the kind of the unsupported requests that precede authentication.
const soapVariant = "SOAP variant"

// serveSingleSignOn tells Jabber, before it logs in, that this node takes the same credentials as CUCM.
func (s *service) serveSingleSignOn(w http.ResponseWriter, r *http.Request) {
	switch document, err := s.jabber.SingleSignOn(r.Context()); {
	case fault.Is(err, fault.NotFound):
		http.Error(w, fault.Public(err), http.StatusNotFound)
	case err != nil:
		http.Error(w, "CUCM's login methods cannot be read now: try again in a moment", http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Security-Policy", "sandbox") // another server's document on the console's origin
		writeXML(w, http.StatusOK, "application/xml", document)
	}
}

// serveEPAS dispatches by the body element: clients send various media types and action names, or none.
func (s *service) serveEPAS(w http.ResponseWriter, r *http.Request) {
	s.count.epasRequests.Add(1)
	invalid := func(f *soap.Fault) {
		f.Reason = "Invalid request: " + f.Reason
		writeXML(w, http.StatusOK, soap.V12.ContentType(), soap.V12.Fault(f))
	}
	env, f := readEnvelope(r)
	if f == nil && env.Version != soap.V12 {
		s.jabber.NoteUnsupported(soapVariant, "SOAP 1.1")
		f = &soap.Fault{Code: soap.VersionMismatch, Reason: "this service requires SOAP 1.2"}
	}
	if f != nil {
		invalid(f)
		return
	}
	name := env.Operation.Name
	res, err := s.answerEPAS(r, env)
	status := http.StatusOK
	if to := redirectTarget(err); to != "" { // the body is for clients that do not follow it
		status = http.StatusTemporaryRedirect
		w.Header().Set("Location", "https://"+to+r.URL.EscapedPath())
	}
	var refused *pwsapi.Error
	switch code := fault.CodeOf(err); {
	case err == nil:
	case errors.As(err, &refused) && refused.Code < pwsapi.Internal, code == fault.BadRequest, code == fault.NotSupported:
		invalid(&soap.Fault{Code: soap.Sender, Reason: s.asError(err).Text})
		return
	case code.Retryable() || code == fault.Internal: // includes the other pwsapi errors
		e := s.asError(err)
		writeXML(w, restStatus(e.Code), soap.V12.ContentType(), soap.V12.Fault(&soap.Fault{Code: soap.Receiver, Reason: e.Text}))
		return
	case slices.Contains(withFailure, name):
		primary, _, _ := net.SplitHostPort(redirectTarget(err))
		res = xmltree.New(name+"-resp", failure(fault.Public(err)).Set("server.primary", primary))
	default:
		invalid(&soap.Fault{Code: soap.Sender, Reason: fault.Public(err)})
		return
	}

	if name == "login" {
		res.Set("cup-version", cupVersion)
	}
	writeXML(w, status, soap.V12.ContentType(), soap.V12.Wrap(res.In(epasNamespace)))
}

// readEnvelope reads a SOAP request. With a fault, the envelope has only the version in which to answer.
func readEnvelope(r *http.Request) (env soap.Envelope, f *soap.Fault) {
	switch root, err := readBody(r); {
	case err != nil:
		f = &soap.Fault{Code: soap.Sender, Reason: fault.Public(err)}
	case root == nil:
		f = &soap.Fault{Code: soap.Sender, Reason: "the request body is empty"}
	default:
		env, f = soap.Open(root, sessionHeader)
	}
	if env.Version == "" {
		env.Version = soap.VersionOf(r.Header.Get("Content-Type"))
	}
	return env, f
}

func failure(reason string) *xmltree.Element {
	return xmltree.New("failure", xmltree.Text("reason", reason))
}

// success returns the response to a request that succeeded.
func success(req *xmltree.Element, children ...*xmltree.Element) *xmltree.Element {
	return xmltree.New(req.Name+"-resp", xmltree.New("success", children...))
}

func (s *service) answerEPAS(r *http.Request, env soap.Envelope) (*xmltree.Element, error) {
	req, key := env.Operation, env.Header.Child(sessionHeader).Value()
	if !s.running.Load() {
		return nil, errStopped
	}
	if req.Name == "login" {
		return s.loginEPAS(r, req)
	}

	c, err := s.admit(key)
	s.traceRequest(r, req.Name, key, err)
	switch {
	case err != nil:
		return nil, err
	case req.Name == "logout" && c.Application == "":
		return success(req), s.logoutUser(r.Context(), c)
	case req.Name == "logout":
		return success(req), s.pws.LogoutSession(r.Context(), c.Session)
	case c.User.IsZero():
		return nil, pwsapi.OnlyUsers.Err("this operation needs a user's session key")
	case req.Name != "get-onetime-password":
		return s.jabber.Answer(r.Context(), c.User, r.RemoteAddr, req)
	case c.Application != "": // it would give the application the user's messages and administrative rights
		return nil, fault.New(fault.Forbidden, "jabber.request", c.User.String(), "a session opened by an application cannot get a one-time password")
	}
	return success(req, xmltree.Text("password", s.oneTimePassword(c))), nil
}

// traceRequest records a step of the login sequence for the user whom the session key names.
func (s *service) traceRequest(r *http.Request, name, key string, refusal error) {
	step, isStep := loginSteps[name]
	session, _, _, ok := decodeToken(key)
	if !isStep || !ok || session.Application != "" {
		return
	}

	v := visit(r, session.User.String(), "", "")
	if refusal != nil {
		v.Reason = s.asError(refusal).Text
	}
	s.jabber.NoteStep(step, v)
}

// logoutUser ends the session key of a direct login, and the presence that the user set through the Presence Web Service.
func (s *service) logoutUser(ctx context.Context, c caller) error {
	err := s.jabber.Logout(ctx, c.ID, c.Expires)
	if err == nil && s.Live.Bool(setPWS) {
		_ = s.pws.WithdrawOwn(ctx, c.User) // else it ends with its expiry
	}
	return err
}

func (s *service) loginEPAS(r *http.Request, req *xmltree.Element) (*xmltree.Element, error) {
	key, err := s.openEPAS(r, req)
	if _, redirected := errors.AsType[*sasl.Redirect](err); redirected {
		return nil, err
	}
	if err != nil {
		if errors.Is(err, errOutdated) {
			s.count.outdated.Add(1)
		} else {
			s.count.refusedLogins.Add(1)
		}
		if fault.CodeOf(err).Retryable() { // a failure would make the client ask for another password
			return nil, err
		}
		return xmltree.New("login-resp", failure(s.asError(err).Text)), nil
	}
	s.count.logins.Add(1)

	versions := xmltree.New("service-versions")
	for _, v := range epasVersions {
		versions.Add(xmltree.Text("version", v))
	}
	return success(req, xmltree.Text(sessionHeader, key), versions), nil
}

var errOutdated = fault.New(fault.NotAcceptable, "jabber.login", "", "The client does not meet the minimal version requirement")

// openEPAS logs in a user, an application, or a user on behalf of an application.
func (s *service) openEPAS(r *http.Request, req *xmltree.Element) (key string, err error) {
	name, clientType, version := req.Child("username").Value(), req.Attr("client-type"), req.Attr("client-version")
	force, _ := soap.Bool(req.Attr("force"))
	appKey, password := req.Child("app-session-id").Value(), req.Child("password")
	if s.Live.Bool(setPWS) && (appKey != "" || strings.EqualFold(clientType, "thirdpartyapp") && s.pws.IsApplication(strings.ToLower(name))) {
		var session pwsapi.Session
		if appKey != "" {
			session, err = s.loginOnBehalf(r, appKey, name, force)
		} else {
			session, err = s.loginApplication(r, name, password.Value(), auth.SOAPClient, force)
		}
		return s.sign(purposeSession, session, user.User{}), err
	}
	u := s.resolve(r, name, auth.SOAPClient)
	if u.IsZero() || password == nil {
		return "", fault.New(fault.Unauthorized, "jabber.login", "", "wrong user name or password")
	}
	client := strings.TrimSpace(auth.SOAPClient + " " + clientType[:min(len(clientType), 40)] + " " + version[:min(len(version), 40)])
	if minimum := minVersion(s.Live.String(setMinVersions), clientType); olderThan(version, minimum) {
		s.Auth.RecordFailure(visit(r, u.String(), client, "PLAIN"), sasl.Step{Failure: sasl.NotAuthorized, Reason: "the client is older than " + minimum + " (jabber.min_versions)"})
		return "", errOutdated
	}

	isToken, doubts := s.readAuthType(req)
	account, err := s.checkUser(r, u, password.Text, client, isToken)
	if err != nil && len(doubts) > 0 {
		s.jabber.ExplainRefusal(u, strings.Join(doubts, "; "))
	}
	if err != nil {
		return "", err
	}
	if a, _ := cluster.AssignmentOf(s.State, u.String()); a.Home == 0 {
		v := visit(r, u.String(), client, "")
		v.Reason = "the user is not assigned to a node"
		s.jabber.NoteStep(auth.JabberSOAPLogin, v)
		return "", fault.New(fault.Forbidden, "jabber.login", u.String(), v.Reason+": ask your administrator")
	}
	return s.userKey(u, account, clientType, force), nil
}

// readAuthType reports whether a login declares its password to be an access token. If not, doubts are the signs
// that it may be something other than a password.
func (s *service) readAuthType(login *xmltree.Element) (isToken bool, doubts []string) {
	switch typ := login.Attr("auth-type"); typ {
	case "USERNAME_OAUTHTOKEN", "USERNAME_SSOTOKEN":
		return true, nil
	case "USERNAME_PASSWORD", "":
	default:
		s.jabber.NoteUnsupported(soapVariant, "auth-type "+typ)
		doubts = append(doubts, "unknown auth-type "+typ[:min(len(typ), 40)])
	}

	if secret := login.Value("password"); strings.HasPrefix(secret, "eyJ") && strings.Count(secret, ".") >= 2 {
		doubts = append(doubts, "the password looks like an access token, but auth-type does not declare one")
	}
	return false, doubts
}
