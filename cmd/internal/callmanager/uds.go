package callmanager

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/internal/format/xmltree"
)

const (
	udsRoot   = "/cucm-uds/"
	udsCookie = "JSESSIONID"
	udsDelay  = 30 * time.Second // of the fault uds-slow

	singleSignOn = `<SSOResult><Response><SingleSignOn version="15.0.1"><Status enabled="true"/></SingleSignOn></Response></SSOResult>`
)

// grant is what an access token stands for.
type grant struct {
	uuid    string
	expires time.Time
}

// IssueToken returns an access token of a user. That of an unknown user is not valid.
func (s *Simulation) IssueToken(userid string, lifetime time.Duration) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	encode := base64.RawURLEncoding.EncodeToString
	issued := encode([]byte(`{"alg":"RS256","typ":"JWT"}`)) + "." + encode([]byte(`{"private":"`+token(32)+`"}`)) + "." + token(32)
	if p, _ := s.find(userid); p != nil {
		s.grants[issued] = grant{p.uuid, time.Now().Add(lifetime)}
	}
	return issued
}

// serveUDS answers the user and version resources of the User Data Services (UDS).
func (s *Simulation) serveUDS(w http.ResponseWriter, r *http.Request, resource string) {
	if s.on("uds-slow") {
		select {
		case <-time.After(udsDelay):
		case <-r.Context().Done():
			return
		}
	}

	// The cookie takes precedence, which exposes a client that shares cookies between tokens.
	presented, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if c, err := r.Cookie(udsCookie); err == nil {
		presented = c.Value
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests["uds"]++

	userid, isUser := strings.CutPrefix(resource, "user/")
	g := s.grants[presented]
	switch p, _ := s.find(userid); {
	case s.faults["uds-busy"]:
		w.WriteHeader(http.StatusServiceUnavailable)
	case resource == "version":
		fmt.Fprint(w, "<versionInformation><version>15.0.1</version></versionInformation>")
	case !isUser:
		w.WriteHeader(http.StatusNotFound)
	case !time.Now().Before(g.expires):
		w.WriteHeader(http.StatusUnauthorized)
	case p == nil:
		w.WriteHeader(http.StatusNotFound)
	case p.uuid != g.uuid && !s.faults["uds-open"]:
		w.WriteHeader(http.StatusForbidden)
	default:
		http.SetCookie(w, &http.Cookie{Name: udsCookie, Value: presented, Path: "/cucm-uds", Secure: true})
		fmt.Fprintf(w, "<user><id>%s</id><userName>%s</userName></user>", p.uuid, xmltree.Escape(p.userid))
	}
}
