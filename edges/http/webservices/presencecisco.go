package webservices

import (
	"encoding/xml"
	"net"
	"net/url"
	"strconv"
	"strings"

	"muster/internal/format/xmltree"
	"muster/internal/model/pwsapi"
	"muster/internal/sip/pidf"
)

// ciscoNamespace is the namespace of the WSDL of Cisco IM and Presence. This file translates between that WSDL's
// elements and those of presence.xsd, which the operations use.
const ciscoNamespace = "urn:cisco:cup:presence:soap"

// fromCisco translates a request. key is the session key in the SOAP header; a login carries its key in the body instead.
func fromCisco(request *xmltree.Element, key string) (*xmltree.Element, string) {
	in := xmltree.New(request.Name, request.Children...)
	switch request.Name {
	case "login":
		in.Add(xmltree.Text("force", request.Attr("force")))
		if id := request.Value("app-session-id"); id != "" {
			key = id
		}
	case "setPresence":
		value := "basicPresence" // stubs may also send the other element, empty
		if strings.EqualFold(request.Value("presenceType"), richType) {
			value = "richPresence"
		}
		in.Add(request.Child("presenceInfo", value), request.Child("presenceInfo", "override"))
	case "unsubscribe":
		inner := request.Child("unsubscribeRequest")
		in.Add(inner.Child("subscriptionID"), inner.Child("contactsList"))
		if inner.Child("unsubscribeAll") != nil && inner.Child("contactsList") == nil {
			in.Add(xmltree.Text("unsubscribeAll", "true"))
		}
	}
	return in, key
}

// toCisco translates the content of the response to a request.
func toCisco(request *xmltree.Element, content []*xmltree.Element) []*xmltree.Element {
	result := xmltree.New("", content...)
	switch list := result.Child("presenceList"); {
	case len(content) == 0:
		return []*xmltree.Element{xmltree.Text("status", "SUCCESS")}
	case request.Name == "login":
		backup, _, _ := net.SplitHostPort(result.Value("backupServer")) // clients add their own port
		return []*xmltree.Element{xmltree.New("success", xmltree.Text(sessionHeader, result.Value("sessionKey"))).Set("backupServer", backup)}
	case list != nil:
		typ := strings.ToUpper(request.Value("presenceType"))
		return []*xmltree.Element{xmltree.New("presenceResponse", xmltree.Text("presenceType", typ), ciscoPresenceList(list, typ))}
	}
	return content
}

// ciscoRedirect returns the result of a login that belongs at another server. Clients add their own port.
func ciscoRedirect(address string) *xmltree.Element {
	return xmltree.New("redirect").Set("primaryServer", (&url.URL{Host: address}).Hostname())
}

// ciscoPresenceList returns nil for an empty list, which the schema does not allow.
func ciscoPresenceList(list *xmltree.Element, typ string) *xmltree.Element {
	if len(list.Children) == 0 {
		return nil
	}
	if typ == richType {
		var documents []byte
		for _, contact := range list.Children {
			documents = append(documents, contact.Child("richPresence").Embedded()[len(xml.Header):]...)
		}
		return xmltree.Embed("richPresenceList", documents)
	}
	out := xmltree.New("basicPresenceList")
	for _, contact := range list.Children {
		out.Add(xmltree.New("contact").Set("contactURI", contact.Attr("contactURI")).Set("presenceStatus", contact.Value("basicPresence")))
	}
	return out
}

// ciscoError returns the detail of a SOAP fault, which is also the body of a REST error.
func ciscoError(e *pwsapi.Error) *xmltree.Element {
	fix := "Correct the request."
	switch {
	case e.Code == pwsapi.NoSessionKey || e.Code == pwsapi.BadSessionKey:
		fix = "Log in, and send the session key with each request."
	case e.Code >= pwsapi.Overloaded:
		fix = "Retry later, or use the backup server."
	case e.Code >= pwsapi.Internal:
		fix = "Ask the administrator to check the server log."
	}
	return xmltree.New("description", xmltree.Text("code", strconv.Itoa(int(e.Code))), xmltree.Text("message", e.Text), xmltree.Text("fix", fix)).In(ciscoNamespace)
}

// qualifyPIDF adds the namespaces that Cisco's applications leave out of a presence document. An element without one
// has either none or that of the surrounding SOAP request.
func qualifyPIDF(e *xmltree.Element, inherited string) {
	if e.Space == "" || e.Space == ciscoNamespace || e.Space == pidf.Namespace {
		if e.Name == "activities" {
			e.Space = "urn:cisco:params:xml:ns:pidf:rpid"
		} else if e.Space != pidf.Namespace {
			e.Space = inherited
		}
	}
	for _, child := range e.Children {
		qualifyPIDF(child, e.Space)
	}
}
