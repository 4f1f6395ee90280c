package callmanager

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/internal/format/xmltree"
)

// element is a part of a request.
type element struct {
	space, name, text string
	attrs             map[string]string
	children          []*element
}

// child returns the first child of a name; an empty element if there is none.
func (e *element) child(name string) *element {
	for _, c := range e.children {
		if c.name == name {
			return c
		}
	}
	return &element{}
}

// has reports whether there is such a child.
func (e *element) has(name string) bool { return e.child(name).name != "" }

// parse reads an XML document.
func parse(r io.Reader) (*element, error) {
	root := &element{}
	open := []*element{root}
	for d := xml.NewDecoder(r); ; {
		token, err := d.Token()
		if err == io.EOF && len(open) == 1 && len(root.children) == 1 {
			return root.children[0], nil
		}
		if err != nil {
			return nil, err
		}
		top := open[len(open)-1]
		switch t := token.(type) {
		case xml.StartElement:
			e := &element{space: t.Name.Space, name: t.Name.Local, attrs: map[string]string{}}
			for _, a := range t.Attr {
				e.attrs[a.Name.Local] = a.Value
			}
			top.children = append(top.children, e)
			open = append(open, e)
		case xml.EndElement:
			open = open[:len(open)-1]
		case xml.CharData:
			top.text += string(t)
		}
	}
}

const (
	soapSpace = "http://schemas.xmlsoap.org/soap/envelope/"
	axlSpace  = "http://www.cisco.com/AXL/API/"
	cookie    = "JSESSIONIDSSO"
	noVersion = 599
)

// ServeHTTP implements http.Handler.
func (s *Simulation) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if order, ok := strings.CutPrefix(r.URL.Path, "/simulation/"); ok {
		s.control(w, r, order)
		return
	}
	if resource, ok := strings.CutPrefix(r.URL.Path, udsRoot); ok {
		s.serveUDS(w, r, resource)
		return
	}
	if r.URL.Path == "/ssosp/ws/public/singleSignOn" {
		fmt.Fprint(w, singleSignOn)
		return
	}
	if r.URL.Path != "/axl/" {
		http.NotFound(w, r)
		return
	}
	if s.on("slow") {
		select {
		case <-time.After(5 * time.Second):
		case <-r.Context().Done():
			return
		}
	}
	if status := s.enter(w, r); status != 0 {
		if status == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", `Basic realm="Cisco Web Services Realm"`)
		}
		http.Error(w, http.StatusText(status), status)
		return
	}
	if r.Method != http.MethodPost {
		fmt.Fprintln(w, "<html><body>The AXL Web Service is working and accepts requests.</body></html>")
		return
	}
	s.operate(w, r)
}

// enter checks who asks. It returns the status of a refusal, or 0.
func (s *Simulation) enter(w http.ResponseWriter, r *http.Request) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, err := r.Cookie(cookie); err == nil {
		if last, ok := s.sessions[c.Value]; !ok || time.Since(last) > sessionIdle {
			delete(s.sessions, c.Value)
			return http.StatusNotFound
		}
		s.sessions[c.Value] = time.Now()
	} else {
		user, password, ok := r.BasicAuth()
		if ok {
			s.requests["login"]++
		}
		if !ok || user != s.o.User || password != s.o.Password || s.faults["password"] {
			return http.StatusUnauthorized
		}
		id := strings.ToUpper(token(16))
		s.sessions[id] = time.Now()
		http.SetCookie(w, &http.Cookie{Name: cookie, Value: id, Path: "/", Secure: true, HttpOnly: true})
	}
	switch {
	case s.faults["role"]:
		return http.StatusForbidden
	case s.faults["busy"]:
		return http.StatusServiceUnavailable
	}
	return 0
}

// refused is a fault of the interface.
type refused struct {
	code int
	text string
}

func (f refused) Error() string { return f.text }

func (s *Simulation) operate(w http.ResponseWriter, r *http.Request) {
	envelope, err := parse(http.MaxBytesReader(w, r.Body, 1<<20))
	body := &element{}
	if err == nil {
		body = envelope.child("Body")
	}
	if err != nil || envelope.space != soapSpace || body.space != soapSpace || len(body.children) != 1 {
		s.answerFault(w, "", refused{5000, "the request is no SOAP envelope with one operation"})
		return
	}
	op := body.children[0]
	version, ok := strings.CutPrefix(op.space, axlSpace)
	action := strings.Trim(r.Header.Get("SOAPAction"), `"`)
	if action != "CUCM:DB ver="+version+" "+op.name || !ok || !slices.Contains(s.o.Versions, version) {
		http.Error(w, "the schema version is not offered", noVersion)
		return
	}
	want, known := requests[op.name]
	if !known {
		s.answerFault(w, op.name, refused{5000, "the operation " + op.name + " is not played"})
		return
	}
	if err := check(op, want); err != nil {
		s.answerFault(w, op.name, refused{5000, err.Error()})
		return
	}
	if reads := strings.HasPrefix(op.name, "get") || strings.HasPrefix(op.name, "list") || op.name == "executeSQLQuery"; !reads && s.on("readonly") {
		http.Error(w, http.StatusText(http.StatusUnauthorized), http.StatusUnauthorized)
		return
	}
	s.mu.Lock()
	s.requests[op.name]++
	content, err := s.do(op)
	s.mu.Unlock()
	if err != nil {
		s.answerFault(w, op.name, err)
		return
	}
	w.Header().Set("Content-Type", "text/xml;charset=UTF-8")
	sequence := ""
	if n := op.attrs["sequence"]; n != "" {
		sequence = ` sequence="` + xmltree.Escape(n) + `"`
	}
	fmt.Fprintf(w, `<?xml version='1.0' encoding='UTF-8'?><soapenv:Envelope xmlns:soapenv="%s"><soapenv:Body><ns:%sResponse xmlns:ns="%s"%s>%s</ns:%sResponse></soapenv:Body></soapenv:Envelope>`,
		soapSpace, op.name, op.space, sequence, content, op.name)
}

func (s *Simulation) answerFault(w http.ResponseWriter, operation string, err error) {
	f := refused{5000, err.Error()}
	errors.As(err, &f)
	w.Header().Set("Content-Type", "text/xml;charset=UTF-8")
	w.WriteHeader(http.StatusInternalServerError)
	fmt.Fprintf(w, `<?xml version='1.0' encoding='UTF-8'?><soapenv:Envelope xmlns:soapenv="%s"><soapenv:Body><soapenv:Fault><faultcode>soapenv:Server</faultcode><faultstring>%s</faultstring><detail><axlError><axlcode>%d</axlcode><axlmessage>%s</axlmessage><request>%s</request></axlError></detail></soapenv:Fault></soapenv:Body></soapenv:Envelope>`,
		soapSpace, xmltree.Escape(f.text), f.code, xmltree.Escape(f.text), xmltree.Escape(operation))
}
