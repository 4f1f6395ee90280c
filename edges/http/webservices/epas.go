package webservices

import (
	"context"
	_ "embed"
	"errors"
	"net/http"
	"strings"

	"muster/auth/sasl"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/soap"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
)

const (
	epasRoot      = "/EPASSoap/"
	epasNamespace = "urn:cisco:epas:soap"
	sessionHeader = "session-key"
)

// epasVersions are the interface versions in the URL. All behave alike.
var epasVersions = []string{"v70", "v80", "v105", "latest"}

//go:embed epas.xsd
var epasSchema []byte

var epasService = soap.Service{Name: "EpasSoapService", Namespace: epasNamespace, Schema: epasSchema, Header: sessionHeader, Response: "-resp", Binding: "EpasSoapServiceBinding",
	Versions: []soap.Version{soap.V12}, Operations: strings.Fields(`login logout get-onetime-password get-all-config get-system-config
		get-user-config set-user-config get-federated-domains get-contact-info add-contact modify-contact delete-contact get-non-presence-aware-contacts
		add-non-presence-aware-contact modify-non-presence-aware-contact delete-non-presence-aware-contact`)}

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
	return s.guarded(setJabber, mux)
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
		f = &soap.Fault{Code: soap.VersionMismatch, Reason: "this service requires SOAP 1.2"}
	}
	if f != nil {
		invalid(f)
		return
	}
	content, err := s.answerEPAS(r, env)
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
	default:
		content = failure(fault.Public(err))
	}
	writeXML(w, status, soap.V12.ContentType(), soap.V12.Wrap(xmltree.New(env.Operation.Name+"-resp", content...).In(epasNamespace)))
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

func failure(reason string) []*xmltree.Element {
	return []*xmltree.Element{xmltree.New("failure", xmltree.Text("reason", reason))}
}

func success(children ...*xmltree.Element) []*xmltree.Element {
	return []*xmltree.Element{xmltree.New("success", children...)}
}

func (s *service) answerEPAS(r *http.Request, env soap.Envelope) ([]*xmltree.Element, error) {
	req, key := env.Operation, env.Header.Child(sessionHeader).Value()
	if !s.running.Load() {
		return nil, errStopped
	}
	if req.Name == "login" {
		return s.loginEPAS(r, req)
	}
	c, err := s.admit(key)
	switch {
	case err != nil:
		return nil, err
	case req.Name == "logout" && c.Application == "":
		return success(), s.logoutUser(r.Context(), c)
	case req.Name == "logout":
		return success(), s.pws.LogoutSession(r.Context(), c.Session)
	case c.User.IsZero():
		return nil, pwsapi.OnlyUsers.Err("this operation needs a user's session key")
	case req.Name != "get-onetime-password":
		return s.jabber.Answer(r.Context(), c.User, r.RemoteAddr, req)
	case c.Application != "": // it would give the application the user's messages and administrative rights
		return failure("a session opened by an application cannot get a one-time password"), nil
	}
	return success(xmltree.Text("password", s.oneTimePassword(c))), nil
}

// logoutUser ends the session key of a direct login, and the presence that the user set through the Presence Web Service.
func (s *service) logoutUser(ctx context.Context, c caller) error {
	err := s.jabber.Logout(ctx, c.ID, c.Expires)
	if err == nil && s.Live.Bool(setPWS) {
		_ = s.pws.WithdrawOwn(ctx, c.User) // else it ends with its expiry
	}
	return err
}

func (s *service) loginEPAS(r *http.Request, req *xmltree.Element) ([]*xmltree.Element, error) {
	key, u, err := s.openEPAS(r, req)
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
		return failure(s.asError(err).Text), nil
	}
	s.count.logins.Add(1)
	node := func(name string, n cluster.Node) *xmltree.Element {
		host, port := hostPort(n, "https")
		_, xmpp := hostPort(n, "client")
		if host == "" {
			return nil
		}
		return xmltree.Text(name, host).Set("node", n.Name).Set("https-port", port).Set("xmpp-port", xmpp)
	}
	primary, backup := s.nodesFor(u)
	versions := xmltree.New("service-versions")
	for _, v := range epasVersions {
		versions.Add(xmltree.Text("version", v))
	}
	return success(xmltree.Text(sessionHeader, key), node("primary-server", primary), node("backup-server", backup), versions), nil // clients expect the key first
}

var errOutdated = fault.New(fault.NotAcceptable, "jabber.login", "", "The client does not meet the minimal version requirement")

// openEPAS logs in a user, an application, or a user on behalf of an application.
func (s *service) openEPAS(r *http.Request, req *xmltree.Element) (key string, u jid.JID, err error) {
	name, clientType, version := req.Child("username").Value(), req.Attr("client-type"), req.Attr("client-version")
	force, _ := soap.Bool(req.Attr("force"))
	appKey, password := req.Child("app-session-id").Value(), req.Child("password")
	if s.Live.Bool(setPWS) && (appKey != "" || strings.EqualFold(clientType, "thirdpartyapp") && s.pws.IsApplication(strings.ToLower(name))) {
		var session pwsapi.Session
		if appKey != "" {
			session, err = s.loginOnBehalf(r, appKey, name, force)
		} else {
			session, err = s.loginApplication(r, name, password.Value(), "EPAS SOAP", force)
		}
		return s.sign(purposeSession, session, user.User{}), session.User, err
	}
	if u = s.resolve(r, name, "EPAS SOAP"); u.IsZero() || password == nil {
		return "", u, fault.New(fault.Unauthorized, "jabber.login", "", "wrong user name or password")
	}
	client := strings.TrimSpace("EPAS SOAP " + clientType[:min(len(clientType), 40)] + " " + version[:min(len(version), 40)])
	if minimum := minVersion(s.Live.String(setMinVersions), clientType); olderThan(version, minimum) {
		s.Auth.RecordFailure(visit(r, u.String(), client, "PLAIN"), sasl.Step{Failure: sasl.NotAuthorized, Reason: "the client is older than " + minimum + " (jabber.min_versions)"})
		return "", u, errOutdated
	}
	account, err := s.checkUser(r, u, password.Text, client)
	if err != nil {
		return "", u, err
	}
	if a, _ := cluster.AssignmentOf(s.State, u.String()); a.Home == 0 {
		return "", u, fault.New(fault.Forbidden, "jabber.login", u.String(), "the user is not assigned to a node: ask your administrator")
	}
	return s.userKey(u, account, clientType, force), u, nil
}
