package notify

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"

	"muster/internal/security/certs"
)

// limit is how long a test waits for what must happen.
const limit = 30 * time.Second

var example = Message{ID: "c-7", Incident: "c-6", State: raised, Name: "node-down/n3", Severity: "critical", Reason: "n3 is down\r\nX-Evil: 1",
	Since: time.Unix(1800000000, 0), At: time.Unix(1800000060, 0), Cluster: "Büro", Nodes: []string{"n1", "n2"}, number: 6}.complete()

// own makes a certificate for 127.0.0.1 and the authority that a setting would name.
func own(t *testing.T) (*tls.Config, string) {
	t.Helper()
	ca, err := certs.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	chain, key, err := ca.Issue(time.Now(), "localhost")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}}, string(ca.PEM())
}

// listen opens a port of the test's own and returns what to connect to.
func listen(t *testing.T, scheme string, secure *tls.Config) (net.Listener, server) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	if secure != nil {
		ln = tls.NewListener(ln, secure)
	}
	t.Cleanup(func() { ln.Close() })
	return ln, server{scheme, "localhost", port}
}

func TestWebhook(t *testing.T) {
	var got *http.Request
	var body Message
	answer := http.StatusNoContent
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = r
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(answer)
		fmt.Fprint(w, "you said ", r.URL.Path, r.Header.Get("Authorization"))
	}))
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.StartTLS()
	defer s.Close()
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	send := func(address, secret string) (*trail, error) {
		tr := &trail{channel: webhook, secrets: []string{secret}}
		return tr, newWebhook(nil, address, secret, authority).send(t.Context(), tr, []Message{example})
	}
	if _, err := send(s.URL+"/a", "s3cret"); err != nil {
		t.Fatal(err)
	}
	if got.Header.Get("Authorization") != "Bearer s3cret" || got.Header.Get("Idempotency-Key") != "c-7" || body.Name != example.Name || body.Incident != "c-6" {
		t.Errorf("it got %v %+v", got.Header, body)
	}
	if _, err := send(s.URL+"/hooks/{secret}", "s3cret"); err != nil || got.URL.Path != "/hooks/s3cret" || got.Header.Get("Authorization") != "" {
		t.Errorf("it was asked for %s: %v", got.URL, err)
	}
	for _, answer = range []int{302, 403, 500} { // refused, and neither followed nor told with the secret
		tr, err := send(s.URL+"/hooks/{secret}", "s3cret")
		if err == nil || strings.Contains(fmt.Sprint(err, tr.steps), "s3cret") || !strings.Contains(err.Error(), strconv.Itoa(answer)) || got.URL.Path != "/hooks/s3cret" {
			t.Errorf("%d: %v; %v, last asked for %s", answer, err, tr.steps, got.URL.Path)
		}
	}
	if _, err := send(s.URL+"/{secret}", ""); err == nil || !strings.Contains(err.Error(), "muster secret set webhook") {
		t.Errorf("without a secret: %v", err)
	}
	tr := &trail{channel: webhook}
	if err := newWebhook(nil, s.URL, "", "").send(t.Context(), tr, []Message{example}); err == nil || !strings.Contains(tr.steps[len(tr.steps)-1].Result, "certificate") {
		t.Errorf("a certificate that nobody trusts: %v %v", err, tr.steps)
	}
}

func TestHangingWebhook(t *testing.T) {
	_, to := listen(t, "http", nil) // it never answers
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	err := newWebhook(nil, "http://127.0.0.1:"+to.port, "", "").send(ctx, &trail{channel: webhook}, []Message{example})
	if err == nil || !strings.Contains(err.Error(), "timed out waiting for a response") {
		t.Errorf("got %v", err)
	}
}

// mailbox is a mail server that takes one mail and says how it came.
type mailbox struct {
	extensions []string
	password   string
	secure     *tls.Config
	mail       strings.Builder
	encrypted  bool
	replies    map[string]string // by the beginning of a command
}

func (b *mailbox) serve(c net.Conn) {
	defer c.Close()
	r := bufio.NewReader(c)
	say := func(s string) { fmt.Fprintf(c, "%s\r\n", s) }
	ask := func(s string) string {
		say("334 " + base64.StdEncoding.EncodeToString([]byte(s)))
		l, _ := r.ReadString('\n')
		v, _ := base64.StdEncoding.DecodeString(strings.TrimSpace(l))
		return string(v)
	}
	allowed := func(ok bool) {
		if ok {
			say("235 welcome")
		} else {
			say("535 no")
		}
	}
	say("220 test")
	for {
		l, err := r.ReadString('\n')
		if err != nil {
			return
		}
		l = strings.TrimSpace(l)
		for command, reply := range b.replies {
			if strings.HasPrefix(l, command) {
				l = "REPLY " + reply
			}
		}
		switch verb, rest, _ := strings.Cut(l, " "); strings.ToUpper(verb) {
		case "REPLY":
			say(rest)
		case "EHLO":
			say("250-test\r\n250-" + strings.Join(b.extensions, "\r\n250-") + "\r\n250 HELP")
		case "STARTTLS":
			say("220 go")
			s := tls.Server(c, b.secure)
			c, r, b.encrypted, b.extensions = s, bufio.NewReader(s), true, b.extensions[1:]
		case "AUTH":
			if rest == "LOGIN" {
				allowed(ask("Username:") == "u" && ask("Password:") == b.password)
				continue
			}
			v, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(rest, "PLAIN "))
			allowed(string(v) == "\x00u\x00"+b.password)
		case "DATA":
			say("354 go")
			for {
				l, err := r.ReadString('\n')
				if err != nil || l == ".\r\n" {
					break
				}
				b.mail.WriteString(l)
			}
			say("250 taken")
		case "QUIT":
			say("221 bye")
			return
		default:
			say("250 ok")
		}
	}
}

func TestMail(t *testing.T) {
	secure, authority := own(t)
	for _, tc := range []struct {
		name, scheme string
		extensions   []string
		password     string
		fails        string
	}{
		{"plain password", "smtp", []string{"STARTTLS", "AUTH PLAIN LOGIN"}, "right", ""},
		{"login as Exchange has it", "smtp", []string{"STARTTLS", "AUTH LOGIN NTLM"}, "right", ""},
		{"wrong password", "smtp", []string{"STARTTLS", "AUTH PLAIN"}, "wrong", "log in as u"},
		{"no encryption", "smtp", []string{"AUTH PLAIN"}, "right", "encrypt with STARTTLS"},
		{"no encryption wanted", "smtp+plain", []string{"SIZE 1000"}, "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ln, to := listen(t, tc.scheme, nil)
			box := &mailbox{extensions: tc.extensions, password: "right", secure: secure}
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				if c, err := ln.Accept(); err == nil {
					box.serve(c)
				}
			}()
			m := mailer{server: to, user: "u", password: tc.password, trusts: authority, from: "muster@example.com", to: []string{"a@example.com", "b@example.com"}}
			if tc.password == "" {
				m.user = ""
			}
			tr := &trail{channel: mail, secrets: []string{tc.password}}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			err := m.send(ctx, tr, []Message{example, example})
			ln.Close()
			<-ended
			if tc.fails != "" {
				if last := tr.steps[len(tr.steps)-1]; err == nil || last.Step != tc.fails || box.mail.Len() > 0 {
					t.Errorf("%v, %v", err, tr.steps)
				}
				return
			}
			if err != nil || box.encrypted != (tc.scheme == "smtp") {
				t.Fatalf("%v, encrypted %v, %v", err, box.encrypted, tr.steps)
			}
			text := box.mail.String()
			for _, want := range []string{"Message-ID: <c-7@example.com>\r\n", "To: a@example.com, b@example.com\r\n", "Subject: =?utf-8?q?B=C3=BCro", "n3 is down  X-Evil: 1"} {
				if !strings.Contains(text, want) {
					t.Errorf("the mail lacks %q:\n%s", want, text)
				}
			}
			if strings.Contains(text, "\nX-Evil") {
				t.Error("a reason wrote a header")
			}
		})
	}
}

func TestSyslog(t *testing.T) {
	secure, authority := own(t)
	const want = `<26>1 2027-01-15T08:01:00.000Z n1 muster - alarm-raised [origin software="muster"] ` + "\uFEFF" + `Büro: critical: node-down/n3: n3 is down  X-Evil: 1 alarm=node-down/n3 id=c-7 incident=c-6`
	for scheme, config := range map[string]*tls.Config{"tcp": nil, "tls": secure} {
		ln, to := listen(t, scheme, config)
		got := make(chan string, 1)
		go func() {
			c, err := ln.Accept()
			if err != nil {
				got <- err.Error()
				return
			}
			defer c.Close()
			b, _ := io.ReadAll(c)
			got <- string(b)
		}()
		tr := &trail{channel: syslog}
		if err := newSyslog(to, "n1", authority, nil).send(t.Context(), tr, []Message{example}); err != nil {
			t.Fatal(err, tr.steps)
		}
		if g := <-got; g != fmt.Sprintf("%d %s\n", len(want)+1, want) {
			t.Errorf("%s: got  %q\nwant %q", scheme, g, want)
		}
	}
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, port, _ := net.SplitHostPort(c.LocalAddr().String())
	if err := newSyslog(server{"udp", "127.0.0.1", port}, "n1", "", nil).send(t.Context(), &trail{}, []Message{example}); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 4096)
	_ = c.SetReadDeadline(time.Now().Add(limit))
	if n, _, err := c.ReadFrom(buffer); err != nil || string(buffer[:n]) != want {
		t.Errorf("udp: %q %v", buffer[:n], err)
	}
}

func TestSyslogClientCertificate(t *testing.T) {
	for _, mode := range []tls.ClientAuthType{tls.RequireAnyClientCert, tls.VerifyClientCertIfGiven} { // the latter does not know the CA
		secure, authority := own(t)
		secure.ClientAuth = mode
		source, err := certs.Static(secure.Certificates[0])
		if err != nil {
			t.Fatal(err)
		}

		ln, to := listen(t, "tls", secure)
		got := make(chan string, 2)
		go func() {
			for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
				if b, err := io.ReadAll(c); err == nil {
					got <- string(b)
				}
				c.Close()
			}
		}()

		s := newSyslog(to, "n1", authority, certs.NewSet(source, "", nil))
		if err := s.send(t.Context(), &trail{channel: syslog}, []Message{example}); err != nil {
			t.Fatalf("%v: %v", mode, err)
		}
		if text := <-got; !strings.Contains(text, "n3 is down") {
			t.Errorf("%v: got %q", mode, text)
		}
	}
}

func TestSNMP(t *testing.T) {
	for _, tc := range []struct{ version, auth, privacy string }{{"2c", "", ""}, {"3", "sha-256", "aes"}, {"3", "sha", "none"}, {"3", "sha-512", "aes-256"}} {
		t.Run(tc.version+tc.auth+tc.privacy, func(t *testing.T) {
			free, err := net.ListenPacket("udp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			address := free.LocalAddr().String()
			free.Close()
			_, port, _ := net.SplitHostPort(address)
			s := trapper{server: server{"udp", "127.0.0.1", port}, version: tc.version, secret: "public-or-not", user: "muster", auth: tc.auth, privacy: tc.privacy, engine: engineOf("c"), began: time.Now()}
			got := make(chan *gosnmp.SnmpPacket, 1)
			l := gosnmp.NewTrapListener()
			g, err := s.open(t.Context(), &trail{})
			if err != nil {
				t.Fatal(err)
			}
			g.Conn.Close()
			l.Params = g
			l.OnNewTrap = func(p *gosnmp.SnmpPacket, _ *net.UDPAddr) { got <- p }
			failed := make(chan error, 1)
			go func() { failed <- l.Listen(address) }()
			defer l.Close()
			select {
			case <-l.Listening():
			case err := <-failed:
				t.Fatal(err)
			}
			if err := s.send(t.Context(), &trail{}, []Message{example}); err != nil {
				t.Fatal(err)
			}
			select {
			case p := <-got:
				all := map[string]any{}
				for _, v := range p.Variables {
					all[strings.TrimPrefix(v.Name, ".")] = v.Value
				}
				row := ".0.8.7.235.1.15.8.0.0.0.6"
				if fmt.Sprint(all[oidTrap]) != "."+oidActiveState || !strings.Contains(fmt.Sprintf("%s", all[oidActive+colDescription+row]), "n3 is down") || tc.version == "2c" && p.Community != "public-or-not" {
					t.Errorf("got %v", all)
				}
			case <-time.After(limit):
				t.Fatal("no trap came")
			}
		})
	}
	tr := &trail{}
	if err := (trapper{version: "3", auth: "sha", secret: "short"}).send(t.Context(), tr, nil); err == nil || !strings.Contains(err.Error(), "8 characters") {
		t.Errorf("a short password: %v", err)
	}
}

func TestSettingsAreChecked(t *testing.T) {
	for text, check := range map[string]func(string) error{
		"https://user:password@example.com/": checkWebhook, "ftp://example.com": checkWebhook, "https://{secret}/": checkWebhook, "https:///x": checkWebhook,
		"mail.example.com": checkMailServer, "smtp://mail:0": checkMailServer, "smtp://mail:65536": checkMailServer, "smtp://a/b": checkMailServer, "smtp://[::1": checkMailServer,
		"admins": checkAddresses, "a@b@c": checkAddresses, "<a@b>": checkAddresses, "a@x b@x": checkSender, "syslog://x": checkSyslog, "x:y": checkSNMP,
	} {
		if check(text) == nil {
			t.Errorf("%s is taken", text)
		}
	}
	for text, check := range map[string]func(string) error{
		"https://hooks.example.com/{secret}": checkWebhook, "http://[::1]:80/x?y=z": checkWebhook, "smtp://[::1]:25": checkMailServer, "smtps://mail.example.com/": checkMailServer,
		"a@example.com, b@example.com; c@example.com": checkAddresses, "tls://logs": checkSyslog, "snmp.example.com": checkSNMP, "[::1]:162": checkSNMP, "": checkSNMP,
	} {
		if err := check(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzParseServer(f *testing.F) {
	f.Add("smtp://[::1]:25/")
	f.Fuzz(func(t *testing.T, text string) {
		if s, ok := parseServer(text, mailPorts); ok && (s.host == "" || s.port == "" || strings.ContainsAny(s.host+s.port, "\r\n /@")) {
			t.Errorf("%q: %+v", text, s)
		}
	})
}
