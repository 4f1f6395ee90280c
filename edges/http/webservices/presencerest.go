package webservices

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/model/pwsapi"
)

// restRoute maps a REST request to an operation.
type restRoute struct {
	method, path string
	operation    string
	root         string // of the optional request body, and of the response body; "": the body is ignored
	id           string // the operation's element for {id}, or for the ID in the Location of a 201 response
}

var restRoutes = []restRoute{
	{"POST", "/users/{user}/sessions", "login", "session", ""},
	{"PUT", "/users/{user}/session", "login", "session", ""},
	{"DELETE", "/users/{user}/session", "logout", "", ""},
	{"POST", "/endpoints", "registerEndPoint", "endpoint", "endPointID"},
	{"PUT", "/endpoints/{id}", "registerEndPoint", "endpoint", "endPointID"},
	{"DELETE", "/endpoints/{id}", "unregisterEndPoint", "", "endPointID"},
	{"POST", "/users/{user}/subscriptions", "subscribe", "subscription", "subscriptionID"},
	{"PUT", "/users/{user}/subscriptions/{id}", "subscribe", "subscription", "subscriptionID"},
	{"DELETE", "/users/{user}/subscriptions/{id}", "unsubscribe", "subscription", "subscriptionID"},
	{"GET", "/users/{user}/presence/{type}/subscriptions/{id}", "getSubscribedPresence", "", "subscriptionID"},
	{"GET", "/users/{user}/presence/{type}/contacts/{contact}", "getPolledPresence", "", ""},
	{"GET", "/users/{user}/presence/{type}", "getPolledPresence", "", ""},
	{"POST", "/users/{user}/presence/{type}/contacts", "getPolledPresence", "contactsList", ""},
	{"PUT", "/users/{user}/presence/{type}", "setPresence", "presence", ""},
}

func restStatus(c pwsapi.Code) int {
	switch {
	case c == pwsapi.NoSessionKey || c == pwsapi.BadSessionKey:
		return http.StatusUnauthorized
	case c == pwsapi.BadUser:
		return http.StatusNotFound
	case c == pwsapi.LoggedIn:
		return http.StatusConflict
	case c >= pwsapi.Overloaded:
		return http.StatusServiceUnavailable
	case c >= pwsapi.Internal:
		return http.StatusInternalServerError
	}
	return http.StatusBadRequest
}

// restError returns Cisco's form of an error. It repeats the code and message without a namespace, as docs/formats.md
// promises.
func restError(e *pwsapi.Error) *xmltree.Element {
	out := ciscoError(e)
	for _, child := range errorElement(e).Children {
		child.Attrs = []xml.Attr{{Name: xml.Name{Local: "xmlns"}}}
		out.Add(child)
	}
	return out
}

// serveREST sends results without a namespace, which clients rely on.
func (s *service) serveREST(w http.ResponseWriter, r *http.Request, route restRoute) {
	s.count.pwsRequests.Add(1)
	key := strings.TrimSpace(r.Header.Get("Presence-Session-Key"))
	in, err := route.translate(r, key)
	var content []*xmltree.Element
	if err == nil {
		content, err = s.runPresence(r, key, r.PathValue("user"), in)
	}
	switch to := redirectTarget(err); {
	case to != "":
		w.Header().Set("Location", "https://"+to+r.URL.EscapedPath())
		writeXML(w, http.StatusTemporaryRedirect, xmlType, xmltree.New(route.root, ciscoRedirect(to)).Document())
	case err != nil:
		s.count.pwsErrors.Add(1)
		e := s.asError(err)
		writeXML(w, restStatus(e.Code), xmlType, restError(e).Document())
	case len(content) == 0:
		w.WriteHeader(http.StatusOK)
	case route.operation == "getPolledPresence" && r.Method == http.MethodGet:
		writeXML(w, http.StatusOK, xmlType, singlePresence(content[0].Child("contact").Children[0]))
	case content[0].Name == "presenceList":
		for _, contact := range content[0].Children {
			contact.Set("presenceStatus", contact.Value("basicPresence"))
		}
		writeXML(w, http.StatusOK, xmlType, content[0].Set("type", strings.ToLower(r.PathValue("type"))).Document())
	case r.Method == http.MethodPost || route.operation == "login":
		if route.id != "" {
			w.Header().Set("Location", baseURL(r)+r.URL.EscapedPath()+"/"+content[0].Text)
		}
		writeXML(w, http.StatusCreated, xmlType, xmltree.New(route.root, content...).Document())
	default:
		writeXML(w, http.StatusOK, xmlType, xmltree.New(route.root, content...).Document())
	}
}

// singlePresence returns one contact's presence in the form in which it is set: <presence>AWAY</presence>, or PIDF.
func singlePresence(value *xmltree.Element) []byte {
	if value.Name == "richPresence" {
		return value.Embedded()
	}
	return xmltree.Text("presence", value.Text).Document()
}

// translate returns the operation's element for a request. Values from the path and the headers precede those from the body,
// and so take precedence.
func (route restRoute) translate(r *http.Request, key string) (*xmltree.Element, error) {
	var body *xmltree.Element
	if route.root != "" {
		var err error
		if body, err = readBody(r); err != nil {
			return nil, pwsapi.BadXML.Err(fault.Public(err))
		} else if body != nil && body.Name != route.root {
			return nil, pwsapi.BadRoot.Err("the root element must be " + route.root)
		}
	}
	in, typ := xmltree.New(route.operation), strings.ToUpper(r.PathValue("type"))+"_PRESENCE"
	for name, value := range map[string]string{
		route.id: r.PathValue("id"), "username": r.PathValue("user"), "presenceType": typ,
		"expiration": r.Header.Get("Presence-Expiry"), "override": r.Header.Get("Presence-Override"),
	} {
		if value != "" {
			in.Add(xmltree.Text(name, value))
		}
	}
	switch route.operation {
	case "login":
		if r.Method == http.MethodPut {
			in.Add(xmltree.Text("force", "true"))
		}
	case "unsubscribe":
		if body == nil {
			in.Add(xmltree.Text("unsubscribeAll", "true"))
		}
	case "getPolledPresence":
		if r.Method != http.MethodPost {
			own, _, _, _ := decodeToken(key) // verified before it is used
			body = xmltree.New("contactsList", xmltree.New("contact").Set("contactURI", cmp.Or(r.PathValue("contact"), own.User.String())))
		}
		return in.Add(body), nil
	case "setPresence":
		switch {
		case !slices.Contains([]string{basicType, richType}, typ):
			return nil, pwsapi.BadPresenceType.Err("the presence type must be basic or rich")
		case body == nil:
			return nil, pwsapi.BadBody.Err("the request body is empty")
		case typ == richType:
			return in.Add(xmltree.New("richPresence", body)), nil
		}
		return in.Add(xmltree.Text("basicPresence", body.Text)), nil
	}
	if body != nil {
		in.Add(body.Children...)
	}
	return in, nil
}
