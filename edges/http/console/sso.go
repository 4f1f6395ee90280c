package console

import (
	"context"
	"encoding/json"
	"errors"
	nethttp "net/http"
	"net/url"
	"strings"

	"muster/auth"
	"muster/auth/sasl"
	"muster/edges"
	"muster/edges/http"
	"muster/internal/fault"
	"muster/internal/operation"
)

// The endpoints of SAML single sign-on, for the console and the web chat.

// SAML is the cluster's service provider; *sso.Feature documents it.
type SAML interface {
	Enabled() bool
	Recovery() bool
	Metadata() ([]byte, error)
	TestIntent(ticket string) (auth.SAMLIntent, error)
	Begin(host, query string, intent auth.SAMLIntent) (auth.SAMLStart, error)
	Finish(ctx context.Context, r auth.SAMLResponse) (auth.SAMLLogin, error)
	SessionRole(user, session string) operation.Role
	ChatIdentity(token string) (auth.Identity, error)
	Logout(ctx context.Context, user, session, relayState string) (string, error)
	LogoutByIdP(r *nethttp.Request) (string, error)
}

const (
	recoveryPath = Root + "recovery"
	chatPath     = "/chat/"

	chatCookie    = "__Host-muster-chat"
	requestCookie = "__Host-muster-saml-" // followed by the ID of the AuthnRequest

	maxRequestCookies = 4         // logins that one browser has under way
	maxNext           = 1024      // bytes of the page to open after a login, which must fit into a cookie
	maxSAMLForm       = 512 << 10 // bytes of a posted message: the largest XML, encoded twice
)

// ssoClients name the applications in the login history.
var ssoClients = map[string]string{auth.ForConsole: clientName, auth.ForChat: "web chat", auth.ForTest: "test login"}

func (c *Console) ssoEnabled() bool { return c.o.SAML != nil && c.o.SAML.Enabled() }

func (c *Console) ssoRoutes() []edges.Route {
	if c.o.SAML == nil {
		return nil
	}
	return []edges.Route{
		{Pattern: "GET " + auth.SAMLMetadataPath, Handler: c.open(serveSPMetadata)},
		{Pattern: "GET " + auth.SAMLLoginPath, Handler: c.open(beginSSO)},
		{Pattern: "POST " + auth.SAMLLoginPath, Handler: c.open(beginSSO)},
		{Pattern: "POST " + auth.SAMLACSPath, Handler: c.crossSite(finishSSO)},
		{Pattern: "GET " + auth.SAMLLogoutPath, Handler: c.crossSite(singleLogout)},
		{Pattern: "POST " + auth.SAMLLogoutPath, Handler: c.crossSite(singleLogout)},
		{Pattern: "POST /sso/chat/session", Handler: c.open(chatSession)},
		{Pattern: "POST /sso/chat/logout", Handler: c.open(chatLogout)},
		{Pattern: "GET " + recoveryPath, Handler: c.open(whileRecovery(showLogin))},
		{Pattern: "POST " + recoveryPath, Handler: c.open(whileRecovery(login))},
	}
}

func whileRecovery(do func(*request) error) func(*request) error {
	return func(q *request) error {
		switch {
		case !q.c.ssoEnabled():
			return q.leave(Root + "login")
		case !q.c.o.SAML.Recovery():
			return fault.New(fault.Forbidden, "console.login", "", q.texts.say("login.recoveryoff"))
		}
		return do(q)
	}
}

type ssoPage struct {
	Title   string // key of its text
	Problem string
	URL     string // where to go on
	Login   auth.SAMLLogin
}

// handOff sends the browser to the IdP. After a form, a redirect would violate the policy's form-action.
func (q *request) handOff(to string) error {
	if q.Method == nethttp.MethodGet {
		return q.leave(to)
	}
	q.who = session{}
	q.w.Header().Set("Refresh", "0; url="+to)
	q.show(nethttp.StatusOK, "sso", ssoPage{Title: "sso.redirect", URL: to})
	return nil
}

// loginPageOf returns where a login for an application begins.
func loginPageOf(application string) string {
	switch application {
	case auth.ForChat:
		return chatPath
	case auth.ForTest:
		return Root + ssoPagePath
	}
	return Root + "login"
}

func (q *request) ssoFailed(login auth.SAMLLogin, err error) error {
	if fault.Is(err, fault.Internal) {
		return err
	}
	page := ssoPage{Title: "sso.failed", Problem: fault.Public(err), URL: loginPageOf(login.For)}
	if login.For == auth.ForTest {
		page.Title, page.Login = "sso.testfailed", login
	}
	status := http.Status(fault.CodeOf(err))
	if status == nethttp.StatusUnauthorized || status == nethttp.StatusGone {
		status = nethttp.StatusForbidden
	}
	q.show(status, "sso", page)
	return nil
}

func serveSPMetadata(q *request) error {
	document, err := q.c.o.SAML.Metadata()
	if err != nil {
		return err
	}
	return q.sendMetadata(document)
}

func (q *request) sendMetadata(document []byte) error {
	q.w.Header().Set("Content-Type", "application/samlmetadata+xml")
	_, _ = q.w.Write(document) // the client went away
	return nil
}

func beginSSO(q *request) (err error) {
	intent := auth.SAMLIntent{For: q.FormValue("for")}
	switch intent.For {
	case auth.ForChat:
	case auth.ForTest:
		if intent, err = q.c.o.SAML.TestIntent(q.FormValue("ticket")); err != nil {
			return err
		}
	default:
		if q.noticeUnread() {
			return q.again(showLogin, fault.New(fault.BadRequest, "console.login", "", q.texts.say("login.unread")))
		}
		if intent = (auth.SAMLIntent{For: auth.ForConsole, Next: inside(q.FormValue("next"))}); len(intent.Next) > maxNext {
			intent.Next = Root
		}
	}
	query := url.Values{"for": {intent.For}, "next": {intent.Next}, "read": {q.FormValue("read")}, "ticket": {q.FormValue("ticket")}}
	start, err := q.c.o.SAML.Begin(q.Host, query.Encode(), intent)
	if err != nil {
		return q.ssoFailed(auth.SAMLLogin{SAMLIntent: intent}, err)
	}
	if start.Request != "" {
		var open []string
		for _, c := range q.Cookies() { // the oldest first
			if request, ok := strings.CutPrefix(c.Name, requestCookie); ok {
				open = append(open, request)
			}
		}
		for _, request := range open[:max(0, len(open)+1-maxRequestCookies)] {
			q.setRequestCookie(request, "", -1)
		}
		q.setRequestCookie(start.Request, start.State, int(auth.SAMLRequestLifetime.Seconds()))
	}
	return q.handOff(start.URL)
}

// setRequestCookie ties a login to this browser. SameSite is None because the IdP's page posts the response.
func (q *request) setRequestCookie(request, state string, age int) {
	nethttp.SetCookie(q.w, &nethttp.Cookie{Name: requestCookie + request, Value: state, Path: "/", MaxAge: age, Secure: true, HttpOnly: true, SameSite: nethttp.SameSiteNoneMode})
}

func (q *request) cookieValue(name string) string {
	if c, err := q.Cookie(name); err == nil {
		return c.Value
	}
	return ""
}

func (q *request) parseSAMLForm() error {
	q.Body = nethttp.MaxBytesReader(q.w, q.Body, maxSAMLForm)
	err := q.ParseForm()
	if _, large := errors.AsType[*nethttp.MaxBytesError](err); large {
		return fault.New(fault.TooLarge, "sso.read", "", "the SAML message is too large; configure the IdP to send fewer attributes")
	} else if err != nil {
		return fault.New(fault.BadRequest, "sso.read", "", "malformed SAML message")
	}
	return nil
}

// finishSSO is the assertion consumer service.
func finishSSO(q *request) error {
	const mechanism = "SAML"
	var (
		login   auth.SAMLLogin
		request string // whose cookie the browser sent
		people  = q.c.o.People
	)
	err := q.parseSAMLForm()
	if err == nil {
		login, err = q.c.o.SAML.Finish(q.Context(), auth.SAMLResponse{
			Host: q.Host, Response: q.PostForm.Get("SAMLResponse"), RelayState: q.PostForm.Get("RelayState"),
			State: func(id string) string {
				state := q.cookieValue(requestCookie + id)
				if state != "" {
					request = id
				}
				return state
			},
			Admit: func(l auth.SAMLLogin) error {
				if l.For == auth.ForConsole && l.Role == "" {
					return fault.New(fault.Forbidden, "console.login", l.User.String(), "the account has no administrative role, in Muster or from the IdP's attributes")
				}
				if l.For == auth.ForConsole && l.Unsolicited && q.noticeUnread() {
					return fault.New(fault.Forbidden, "console.login", l.User.String(), "the login banner must be acknowledged: start at the login page")
				}
				return nil
			},
		})
	}
	switch {
	case err != nil:
		err = people.RefuseSSO(q.Context(), login.User, q.from(), ssoClients[login.For], mechanism, err)
		if to, ok := errors.AsType[*sasl.Redirect](err); ok && login.For == auth.ForChat && to.HTTPS != "" {
			return q.handOff(chatLoginAt(to))
		}
		return q.ssoFailed(login, err)
	case login.Forward != "":
		nethttp.Redirect(q.w, q.Request, login.Forward, nethttp.StatusTemporaryRedirect)
		return nil
	}
	people.RecordSSO(login.User, q.from(), ssoClients[login.For], mechanism)
	q.setRequestCookie(request, "", -1)
	switch login.For {
	case auth.ForTest:
		q.show(nethttp.StatusOK, "sso", ssoPage{Title: "sso.passed", URL: loginPageOf(login.For), Login: login})
		return nil
	case auth.ForChat:
		q.cookie(chatCookie, login.Token, 0)
		return q.leave(chatPath)
	}
	s := newSession(login.User.String(), q.c.now())
	s.SSO = login.Session
	if err := q.startSession(s); err != nil {
		return err
	}
	return q.leave(inside(login.Next))
}

// chatLoginAt returns the URL at which a web chat login begins on a peer cluster.
func chatLoginAt(to *sasl.Redirect) string {
	if to.SAML {
		return "https://" + to.HTTPS + auth.SAMLLoginPath + "?for=" + auth.ForChat
	}
	return "https://" + to.HTTPS + chatPath
}

// browserSessions returns the single sign-on sessions of a user that this browser holds, for the console and the web chat.
func (q *request) browserSessions(user string) (all []string) {
	if s, ok := q.c.read(q.cookieValue(cookie)); ok && s.User == user && s.SSO != "" {
		all = append(all, s.SSO)
	}
	if who, err := q.c.o.SAML.ChatIdentity(q.cookieValue(chatCookie)); err == nil && who.User.String() == user {
		all = append(all, who.Session)
	}
	return all
}

// ssoLogout ends a single sign-on session and the user's other one in this browser, and returns the URL of the IdP's logout; "" if there is none.
// A cluster that takes no changes lets the session end by its cookie alone.
func (q *request) ssoLogout(user, session, application string) string {
	ctx, cancel := context.WithTimeout(q.Context(), endTime)
	defer cancel()
	held := q.browserSessions(user)
	to, err := q.c.o.SAML.Logout(ctx, user, session, application)
	for _, other := range held {
		if other != session {
			_, otherErr := q.c.o.SAML.Logout(ctx, user, other, application)
			err = errors.Join(err, otherErr)
		}
	}
	if err != nil {
		q.c.o.Logger.Warn("sso_session_not_ended", "user", user, "error", err)
	}
	return to
}

// singleLogout takes the IdP's logout request, or its response to ours. A response changes nothing, so it is not verified.
func singleLogout(q *request) error {
	if err := q.parseSAMLForm(); err != nil {
		return err
	}
	if !q.Form.Has("SAMLRequest") {
		return q.leave(loginPageOf(q.Form.Get("RelayState")))
	}
	to, err := q.c.o.SAML.LogoutByIdP(q.Request)
	switch {
	case err != nil:
		q.c.o.Logger.Warn("sso_logout_refused", "address", q.from().String(), "reason", fault.Public(err))
		return q.ssoFailed(auth.SAMLLogin{}, err)
	case to == "":
		to = Root + "login"
	}
	return q.leave(to)
}

func (q *request) sendJSON(fields map[string]string) error {
	q.w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(q.w).Encode(fields) // the browser went away
	return nil
}

// chatSession gives the web chat's script the token for OAUTHBEARER and the session ID for Web Push, if the browser has a session.
func chatSession(q *request) error {
	token := q.cookieValue(chatCookie)
	who, err := q.c.o.SAML.ChatIdentity(token)
	if err != nil {
		return q.sendJSON(map[string]string{})
	}
	return q.sendJSON(map[string]string{"jid": who.User.String(), "token": token, "session": who.Session})
}

func chatLogout(q *request) error {
	to := ""
	if who, err := q.c.o.SAML.ChatIdentity(q.cookieValue(chatCookie)); err == nil {
		to = q.ssoLogout(who.User.String(), who.Session, auth.ForChat)
	}
	q.cookie(chatCookie, "", -1)
	return q.sendJSON(map[string]string{"url": to})
}
