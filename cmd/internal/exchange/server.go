package exchange

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/security/certs"
)

// Server is a calendar server that listens.
type Server struct {
	*Simulation
	Address          string // host:port
	Certificate, Key []byte // in PEM, with the authority that signed it

	http *http.Server
}

// Listen starts one with a new certificate.
func Listen(address string, o Options) (*Server, error) {
	ca, err := certs.NewCA("exchange", time.Now())
	if err != nil {
		return nil, err
	}
	cert, key, err := ca.Issue(time.Now(), "exchange.example.test")
	if err != nil {
		return nil, err
	}
	return ListenWith(address, o, append(cert, ca.PEM()...), key)
}

// ListenWith is Listen with a certificate that is there.
func ListenWith(address string, o Options, cert, key []byte) (*Server, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fault.Wrap(err, fault.BadRequest, "exchange.listen", "")
	}
	ln, err := sockets.Listen("tcp", address)
	if err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "exchange.listen", Subject: address, Text: "cannot listen on " + address + ": is muster demo calendar already running?", Err: err}
	}
	s := &Server{Simulation: New(o), Address: ln.Addr().String(), Certificate: cert, Key: key}
	s.http = &http.Server{Handler: s.Simulation.handler(), TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, ConnContext: withConnection,
		TLSNextProto:      map[string]func(*http.Server, *tls.Conn, http.Handler){}, // NTLM belongs to a connection of HTTP/1.1
		ReadHeaderTimeout: time.Minute, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	go func() { _ = s.http.ServeTLS(ln, "", "") }() // until Close
	return s, nil
}

// Close ends it with all connections.
func (s *Server) Close() error { return s.http.Close() }

func (s *Simulation) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/EWS/Exchange.asmx", s.serveSOAP)
	mux.HandleFunc("POST /{tenant}/oauth2/v2.0/token", s.serveToken)
	mux.HandleFunc("POST /v1.0/users/{user}/calendar/getSchedule", s.serveSchedule)
	mux.HandleFunc("GET /freebusy/{file}", s.servePublished)
	all := http.NewServeMux()
	all.HandleFunc("POST /simulation/{order}/{name}", s.control)
	all.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if s.on("slow") {
			select {
			case <-time.After(5 * time.Second):
			case <-r.Context().Done():
				return
			}
		}
		if s.on("broken") {
			http.Error(w, "Bad Gateway", http.StatusBadGateway)
			return
		}
		mux.ServeHTTP(w, r)
	})
	return all
}

// control carries an order out: a fault with on or off, or something about somebody's calendar.
func (s *Simulation) control(w http.ResponseWriter, r *http.Request) {
	order, name := r.PathValue("order"), r.PathValue("name")
	if (name == "on" || name == "off") && s.Set(order, name == "on") {
		fmt.Fprintln(w, order, "is", name)
		return
	}
	if !strings.Contains(name, "@") && len(s.o.Mailboxes) > 0 {
		name += s.o.Mailboxes[0][strings.Index(s.o.Mailboxes[0], "@"):]
	}
	minutes := func(key string, usual int) time.Duration {
		n, err := strconv.Atoi(r.FormValue(key))
		if err != nil {
			n = usual
		}
		return time.Duration(n) * time.Minute
	}
	switch order {
	case "meet":
		m := Meeting{Start: time.Now().Add(minutes("in", 0)).Truncate(time.Second), Status: r.FormValue("as"), Subject: "Something that is nobody's business"}
		m.End = m.Start.Add(minutes("for", 30))
		if !slices.Contains([]string{"Free", "Tentative", "Busy", "OOF", "WorkingElsewhere"}, m.Status) {
			m.Status = "Busy"
		}
		if s.Meet(name, m) {
			fmt.Fprintln(w, name, "is", m.Status, "from", m.Start.Format(time.TimeOnly), "to", m.End.Format(time.TimeOnly))
			return
		}
	case "clear":
		if s.Clear(name) {
			fmt.Fprintln(w, name, "has no entries")
			return
		}
	default:
		http.Error(w, "there is no order "+order, http.StatusBadRequest)
		return
	}
	http.Error(w, "there is no mailbox "+name, http.StatusNotFound)
}
