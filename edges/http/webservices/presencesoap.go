package webservices

import (
	_ "embed"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"muster/internal/format/soap"
	"muster/internal/format/xmltree"
	"muster/internal/model/pwsapi"
)

const (
	pwsRoot      = "/presence-service"
	pwsNamespace = "urn:cisco:cup:tpi:soap"
)

//go:embed presence.xsd
var pwsSchema []byte

func (s *service) presenceHandler() http.Handler {
	description := soap.Service{Name: "PresenceSoapService", Namespace: pwsNamespace, Schema: pwsSchema, Header: sessionHeader, Response: "Response", Fault: "error",
		Versions: []soap.Version{soap.V11, soap.V12}, Operations: append([]string{"login"}, slices.Sorted(maps.Keys(presenceOperations))...)}
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+pwsRoot+"/soap", s.servePresenceSOAP)
	mux.HandleFunc("GET "+pwsRoot+"/soap", func(w http.ResponseWriter, r *http.Request) {
		writeXML(w, http.StatusOK, xmlType, description.WSDL(baseURL(r)+r.URL.Path))
	})
	for _, route := range restRoutes {
		mux.HandleFunc(route.method+" "+pwsRoot+route.path, func(w http.ResponseWriter, r *http.Request) { s.serveREST(w, r, route) })
	}
	return s.guarded(setPWS, mux)
}

func errorElement(e *pwsapi.Error) *xmltree.Element {
	return xmltree.New("error", xmltree.Text("code", strconv.Itoa(int(e.Code))), xmltree.Text("message", e.Text))
}

// servePresenceSOAP sends faults with status 200, except under overload, as Cisco IM and Presence does.
// The request's namespace selects the elements: those of Cisco's WSDL, or those of presence.xsd.
func (s *service) servePresenceSOAP(w http.ResponseWriter, r *http.Request) {
	s.count.pwsRequests.Add(1)
	env, f := readEnvelope(r)
	cisco := f == nil && env.Operation.Space == ciscoNamespace
	var e *pwsapi.Error
	if f != nil {
		if e = (&pwsapi.Error{Code: pwsapi.BadXML, Text: f.Reason}); f.Code == soap.VersionMismatch {
			e.Code = pwsapi.BadRoot
		}
	} else {
		in, key, space := env.Operation, env.Header.Value(sessionHeader), pwsNamespace
		if cisco {
			in, key = fromCisco(in, key)
		}
		content, err := s.runPresence(r, key, "", in)
		if to := redirectTarget(err); to != "" && cisco { // presence.xsd has no redirect, so its clients get a fault
			writeXML(w, http.StatusOK, env.Version.ContentType(), env.Version.Wrap(xmltree.New("loginResponse", ciscoRedirect(to)).In(ciscoNamespace)))
			return
		}
		if err == nil {
			if cisco {
				content, space = toCisco(in, content), ciscoNamespace
			}
			writeXML(w, http.StatusOK, env.Version.ContentType(), env.Version.Wrap(xmltree.New(env.Operation.Name+"Response", content...).In(space)))
			return
		}
		e = s.asError(err)
		if f = (&soap.Fault{Code: soap.Sender, Reason: e.Text}); e.Code >= pwsapi.Internal {
			f.Code = soap.Receiver
		}
	}
	s.count.pwsErrors.Add(1)
	status := http.StatusOK
	if e.Code >= pwsapi.Overloaded {
		status = http.StatusServiceUnavailable
	}
	f.Detail = errorElement(e).In(pwsNamespace)
	if cisco {
		f.Detail = ciscoError(e)
	}
	writeXML(w, status, env.Version.ContentType(), env.Version.Fault(f))
}
