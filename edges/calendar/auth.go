package calendar

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/Azure/go-ntlmssp"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/security/fips"
)

const (
	maxIdle      = 4        // connections to one server that are kept for reuse
	maxChallenge = 64 << 10 // bytes of a 401 page that are read to keep its connection open

	// maxHandshakes bounds the NTLM handshakes of one request. A load balancer can close any connection, and net/http
	// discards one if its own writer is delayed for 50 ms.
	maxHandshakes = 3
)

// authenticator sends requests to one Exchange server, with Basic authentication if the server offers it and NTLM otherwise.
//
// NTLM authenticates a connection ([MS-NTHT]), so a request has a transport to itself until its response is closed.
// A 401 response from post always means that the server rejected the credentials; a broken handshake is an error.
type authenticator struct {
	user, password string
	open           func() *outside.Transport

	basic    atomic.Bool // the server accepted Basic, so later requests skip the challenge
	ntlmOnly atomic.Bool // it accepts this user name only with NTLM

	mu     sync.Mutex
	idle   []*outside.Transport
	closed bool
}

var errHandshake = errors.New("the connection was closed during the NTLM handshake")

// post sends a request. The caller closes the response's body. Redirects are not followed.
func (a *authenticator) post(ctx context.Context, address string, header http.Header, body []byte) (*http.Response, error) {
	c := &conversation{ctx: ctx, transport: a.take(), address: address, header: header, body: body}
	res, err := a.authenticate(c)
	if err != nil {
		c.transport.CloseIdleConnections()
		return nil, err
	}
	res.Body = &releasing{res.Body, sync.OnceFunc(func() { a.release(c.transport) })}
	return res, nil
}

func (a *authenticator) authenticate(c *conversation) (*http.Response, error) {
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte(a.user+":"+a.password))
	first := ""
	if a.basic.Load() {
		first = basic
	}
	res, err := c.send(first)
	if !challenged(res, err) {
		return res, err
	}
	_, basicOffered := offer(res, "Basic")
	if basicOffered && first == "" && !a.ntlmOnly.Load() {
		if res, err = c.send(basic); !challenged(res, err) {
			a.basic.Store(err == nil)
			return res, err
		}
	}
	a.basic.Store(false)
	// A second attempt would count against the account's lockout threshold. A name without a domain gets one all
	// the same: IIS may look it up on the local machine for Basic, and in the domain for NTLM.
	if basicOffered && strings.ContainsAny(a.user, `\@`) {
		return res, nil
	}
	for _, scheme := range []string{"NTLM", "Negotiate"} {
		if _, ok := offer(res, scheme); ok {
			res, err = a.ntlm(c, scheme)
			a.ntlmOnly.Store(basicOffered && err == nil && !challenged(res, err))
			return res, err
		}
	}
	if !basicOffered {
		return nil, errors.New("it offers neither Basic nor NTLM authentication")
	}
	return res, nil
}

// ntlm starts again if a handshake loses its connection. That is no failed login for the account's lockout threshold:
// without its challenge, the server cannot check the password.
func (a *authenticator) ntlm(c *conversation, scheme string) (*http.Response, error) {
	if err := fips.Refuse("NTLM authentication", "MD4 and MD5", "enable Basic authentication for EWS, and write calendar.user as user@domain"); err != nil {
		return nil, errors.New(fault.Public(err))
	}

	for range maxHandshakes {
		if res, err := a.handshake(c, scheme); !errors.Is(err, errHandshake) {
			return res, err
		}
	}
	return nil, errHandshake
}

func (a *authenticator) handshake(c *conversation, scheme string) (*http.Response, error) {
	message, err := ntlmssp.NewNegotiateMessage("", "")
	if err != nil {
		return nil, err
	}
	res, err := c.send(scheme + " " + base64.StdEncoding.EncodeToString(message))
	if !challenged(res, err) {
		return res, err
	}
	token, _ := offer(res, "NTLM")
	if token == "" {
		token, _ = offer(res, "Negotiate")
	}
	challenge, err := base64.StdEncoding.DecodeString(token)
	if err == nil {
		message, err = ntlmssp.NewAuthenticateMessage(challenge, a.user, a.password, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("its NTLM challenge is unusable: %w", err)
	}
	if res.Close {
		return nil, errHandshake
	}
	challengedOn := c.conn
	res, err = c.send(scheme + " " + base64.StdEncoding.EncodeToString(message))
	if challenged(res, err) && c.conn != challengedOn {
		return nil, errHandshake
	}
	return res, err
}

func challenged(res *http.Response, err error) bool {
	return err == nil && res.StatusCode == http.StatusUnauthorized
}

// offer reports whether a 401 response offers a scheme, and returns what follows its name (RFC 9110 section 11.6.1).
func offer(res *http.Response, scheme string) (token string, ok bool) {
	for _, line := range res.Header.Values("WWW-Authenticate") {
		for challenge := range strings.SplitSeq(line, ",") {
			if name, rest, _ := strings.Cut(strings.TrimSpace(challenge), " "); strings.EqualFold(name, scheme) {
				return strings.TrimSpace(rest), true
			}
		}
	}
	return "", false
}

// conversation is one request, which is sent again for each step of the authentication.
type conversation struct {
	ctx       context.Context
	transport *outside.Transport
	address   string
	header    http.Header
	body      []byte
	conn      net.Conn // that carried the last step
}

// send discards the body of a 401 response, which frees its connection for the next step.
func (c *conversation) send(authorization string) (*http.Response, error) {
	ctx := httptrace.WithClientTrace(c.ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { c.conn = info.Conn }})
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.address, bytes.NewReader(c.body))
	if err != nil {
		return nil, err
	}
	r.Header = c.header.Clone()
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	res, err := c.transport.RoundTrip(r)
	if challenged(res, err) {
		_, _ = io.CopyN(io.Discard, res.Body, maxChallenge) // otherwise the next step uses a new connection
		_ = res.Body.Close()
		res.Body = http.NoBody
	}
	return res, err
}

func (a *authenticator) take() *outside.Transport {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := len(a.idle); n > 0 {
		t := a.idle[n-1]
		a.idle = a.idle[:n-1]
		return t
	}
	t := a.open()
	t.MaxConnsPerHost = 1 // the next step waits for the connection instead of opening a second one
	return t
}

func (a *authenticator) release(t *outside.Transport) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || len(a.idle) == maxIdle {
		t.CloseIdleConnections()
		return
	}
	a.idle = append(a.idle, t)
}

func (a *authenticator) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range a.idle {
		t.CloseIdleConnections()
	}
	a.idle, a.closed = nil, true
}

// releasing is a response body that frees its transport when it is closed.
type releasing struct {
	io.ReadCloser
	release func()
}

// Close implements io.Closer.
func (r *releasing) Close() error {
	defer r.release()
	return r.ReadCloser.Close()
}
