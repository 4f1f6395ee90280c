//go:build compat

package compattest

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/textproto"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/exchange"
	"muster/cmd/internal/slapd"
	"muster/internal/security/certs"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/storage/fileserver/fileservertest"
)

// startMocks serves the external systems at the addresses in testdata/transcripts/hosts. They and the nodes share the
// certificate fullchain.pem. functions.sh controls them through http://localhost.
func startMocks(t *testing.T, dir string) {
	ca, err := certs.NewCA("Example CA", time.Now())
	must(t, err)
	cert, key, err := ca.Issue(time.Now(), "example.com", "*.example.com", "*.berlin.example.com", "partner.example", "push.vendor.example", "lync.example", "127.0.0.11")
	must(t, err)
	must(t, certs.WriteFiles(dir+"/fullchain.pem", dir+"/key.pem", cert, key))
	write(t, dir+"/ca.pem", string(ca.PEM()))
	pair, err := tls.X509KeyPair(cert, key)
	must(t, err)
	secure := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: ca.Pool(), ServerName: "example.com"}

	for address, prefix := range map[string]string{"127.0.0.1:8443": "", "127.0.0.2:8443": "berlin"} {
		_, err = callmanager.ListenWith(address, callmanager.Options{People: 3, Prefix: prefix, Password: "secret", Servers: []string{"node1"}}, cert, key)
		must(t, err)
	}
	for address, user := range map[string]string{"127.0.0.2:443": "muster", "127.0.0.3:443": "11111111-2222-3333-4444-555555555555"} {
		_, err = exchange.ListenWith(address, exchange.Options{Mailboxes: []string{"alice@example.com", "bob@example.com", "carol@example.com"},
			User: user, Password: "secret", Tenant: "example.onmicrosoft.com"}, cert, key)
		must(t, err)
	}
	bucket := buckettest.New(t)
	bucket.Key = "AKIAEXAMPLE"

	web := http.NewServeMux()
	web.HandleFunc("s3.example.com/{bucket}/{key...}", func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = "/files/" + r.PathValue("key") // the store's only bucket
		bucket.ServeHTTP(w, r)
	})
	web.Handle("idp.example.com/", identityProvider(t, dir))
	web.HandleFunc("scanner.example.com/", func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "virus") {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	web.HandleFunc("crm.example.com/", func(_ http.ResponseWriter, r *http.Request) {
		_ = os.WriteFile(dir+"/callback", []byte(r.Method+" "+r.RequestURI), 0o600) // a step waits for the file
	})
	web.Handle("localhost/xmpp/{user}", &xmppClients{config: secure, streams: map[string]*stream{}})
	web.HandleFunc("localhost/component", connectComponent)
	web.HandleFunc("localhost/ldap", func(w http.ResponseWriter, r *http.Request) {
		d := slapd.Directory{Suffix: "dc=example,dc=com", Teams: map[string][]string{"team-sales": {"alice", "bob"}, "Traders": {"bob"}}}
		if group := r.FormValue("group"); group != "" {
			d.Teams[group] = []string{"alice", "user00001"}
		}
		for _, id := range []string{"alice", "bob", "user00001"} {
			d.People = append(d.People, slapd.Person{UserID: id, Name: id, Last: id, Mail: id + "@example.com", Department: "Sales", Phone: "8001"})
		}
		if _, err := slapd.Start(t.Context(), dir+"/slapd", "127.0.0.1:389", ca, d); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	ssh := listen(t, "127.0.0.1:22")
	web.HandleFunc("localhost/sftp", func(w http.ResponseWriter, r *http.Request) {
		server := fileservertest.New(t, r.FormValue("key"))
		go accept(ssh, func(c net.Conn) { forward(c, server.Address) })
		fmt.Fprint(w, server.Key)
	})
	for _, l := range []net.Listener{listen(t, "127.0.0.1:80"), tls.NewListener(listen(t, "127.0.0.1:443"), secure)} {
		go (&http.Server{Handler: web, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}).Serve(l)
	}
	for _, address := range []string{"127.0.0.1:25", "127.0.0.2:25", "127.0.0.2:587"} {
		go accept(listen(t, address), func(c net.Conn) { serveSMTP(c, secure) })
	}
	for _, address := range []string{"127.0.0.1:5060", "127.0.2.7:5060", "127.0.2.8:5060"} {
		go accept(listen(t, address), serveSIP)
	}
	go accept(tls.NewListener(listen(t, "127.0.0.1:5061"), secure), serveSIP)
	go accept(tls.NewListener(listen(t, "127.0.0.1:6514"), secure), func(c net.Conn) { io.Copy(io.Discard, c) }) // a SIEM
	dns, err := net.ListenPacket("udp", "127.0.0.1:53")
	must(t, err)
	go serveDNS(dns)
}

func listen(t *testing.T, address string) net.Listener {
	l, err := net.Listen("tcp", address)
	must(t, err)
	return l
}

func accept(l net.Listener, serve func(net.Conn)) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			serve(c)
		}()
	}
}

func forward(c net.Conn, address string) {
	if server, err := net.Dial("tcp", address); err == nil {
		defer server.Close()
		go io.Copy(c, server)
		io.Copy(server, c)
	}
}

// serveDNS answers every query with NXDOMAIN.
func serveDNS(c net.PacketConn) {
	buffer := make([]byte, 1500)
	for {
		n, from, err := c.ReadFrom(buffer)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(buffer[:n]) == nil {
			m.Response, m.Authoritative, m.RCode = true, true, dnsmessage.RCodeNameError
			response, _ := m.Pack()
			c.WriteTo(response, from)
		}
	}
}

// serveSMTP accepts and discards every email.
func serveSMTP(c net.Conn, secure *tls.Config) {
	text := textproto.NewConn(c)
	text.PrintfLine("220 mail.example.com")
	for {
		line, err := text.ReadLine()
		if err != nil {
			return
		}
		switch verb, _, _ := strings.Cut(line, " "); verb {
		case "EHLO":
			text.PrintfLine("250-mail.example.com\r\n250-STARTTLS\r\n250 AUTH PLAIN")
		case "STARTTLS":
			text.PrintfLine("220 ready")
			text = textproto.NewConn(tls.Server(c, secure))
		case "AUTH":
			text.PrintfLine("235 ok")
		case "DATA":
			text.PrintfLine("354 continue")
			text.ReadDotBytes()
			text.PrintfLine("250 ok")
		case "QUIT":
			text.PrintfLine("221 bye")
		default:
			text.PrintfLine("250 ok")
		}
	}
}

// serveSIP lets every call ring, and answers other requests with 200.
func serveSIP(c net.Conn) {
	text := textproto.NewConn(c)
	for {
		line, err := text.ReadLine()
		if err != nil {
			return
		} else if line == "" {
			continue
		}
		header, _ := text.ReadMIMEHeader()
		var length int
		fmt.Sscan(header.Get("Content-Length"), &length)
		text.R.Discard(length)
		response := "SIP/2.0 200 OK\r\n"
		if strings.HasPrefix(line, "ACK") {
			continue
		} else if strings.HasPrefix(line, "INVITE") {
			response = "SIP/2.0 180 Ringing\r\n"
		}
		if to := header.Get("To"); !strings.Contains(to, ";tag=") {
			header.Set("To", to+";tag=1")
		}
		for _, name := range []string{"Via", "From", "To", "Call-ID", "CSeq", "Expires"} {
			for _, value := range header.Values(name) {
				response += name + ": " + value + "\r\n"
			}
		}
		text.PrintfLine("%sContact: <sip:%s;transport=tcp>\r\nContent-Length: 0\r\n", response, c.LocalAddr())
	}
}
