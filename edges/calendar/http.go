package calendar

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/model/freebusy"
	"muster/internal/network/sockets"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

// Limits of a request.
const (
	answerTime  = time.Minute
	maxAnswer   = 16 << 20 // bytes: a hundred people with a hundred entries a day have less
	examineTime = 15 * time.Second
)

// transport returns connections to one server. Its certificate is trusted if it was named itself, since many servers inside
// companies sign their own; else by an authority, the named ones or those of the system.
func (a account) transport(u *url.URL) *outside.Transport {
	return a.hub.Transport(trust(u.Hostname(), a.certificate))
}

func trust(host, certificates string) tlspolicy.Link {
	return tlspolicy.Link{Host: host, CAs: certificates, PinSetting: "calendar.certificate"}
}

// answer is what a server says to a request.
type answer struct {
	status int
	header http.Header
	body   []byte
}

// do sends a request and reads the answer. Redirects are not followed: the password is for this server.
func do(ctx context.Context, rt http.RoundTripper, method, address string, header map[string]string, user, password string, body []byte) (*answer, error) {
	r, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for k, v := range header { // order: a set
		r.Header.Set(k, v)
	}
	if user != "" {
		r.SetBasicAuth(user, password)
	}
	client := http.Client{Transport: rt, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	res, err := client.Do(r)
	if err != nil {
		return nil, unreachable(r.URL.Host, err)
	}
	return readAnswer(r.URL.Host, res)
}

// readAnswer reads and closes a response.
func readAnswer(host string, res *http.Response) (*answer, error) {
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer+1))
	if err == nil && len(text) > maxAnswer {
		err = errors.New("its response is too large")
	}
	if err != nil {
		return nil, unreachable(host, err)
	}
	return &answer{res.StatusCode, res.Header, text}, nil
}

// unreachable is the fault of a server that does not answer.
func unreachable(host string, err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // without the address, which may tell more than the server's name
	}
	problem := " cannot be reached: " + err.Error()
	if errors.Is(err, context.DeadlineExceeded) {
		problem = " did not respond before the timeout"
	}
	return &fault.Error{Code: fault.Unavailable, Op: "calendar.ask", Subject: host, Text: "the calendar server " + host + problem, Err: err}
}

// busy returns the error of a server that puts requests off; nil for other answers.
func (a *answer) busy(host string) error {
	if a.status != http.StatusTooManyRequests && a.status != http.StatusServiceUnavailable {
		return nil
	}
	return outside.FromStatus(a.status, a.header, errBusy(host))
}

func errBusy(host string) error {
	return fault.New(fault.Unavailable, "calendar.ask", host, "the calendar server "+host+" is busy: it is throttling requests or temporarily unavailable")
}

// steps gathers how an examination goes.
type steps struct {
	ctx    context.Context
	system *outside.System
	server string
	all    []operation.Step
}

// try notes a step and reports whether it worked.
func (s *steps) try(what string, do func(context.Context) (string, error)) bool {
	ctx, cancel := context.WithTimeout(s.ctx, examineTime)
	defer cancel()
	begun := time.Now()
	result, err := do(ctx)
	if err != nil {
		result = err.Error()
		if code := fault.CodeOf(err); code != fault.Internal && code != fault.Timeout {
			result = fault.Public(err)
		}
	}
	s.all = append(s.all, operation.Step{Server: s.server, Step: what, OK: err == nil, Result: result, Milliseconds: time.Since(begun).Milliseconds()})
	return err == nil
}

// connect tries the way to a server up to TLS.
func (s *steps) connect(u *url.URL, a account) bool {
	host, port, _ := net.SplitHostPort(hostPort(u))
	s.server = hostPort(u)
	if proxy := a.hub.Via(u); proxy != "" {
		return s.try("TLS", func(ctx context.Context) (string, error) {
			t := a.transport(u)
			defer t.CloseIdleConnections()
			_, err := do(ctx, t, http.MethodHead, "https://"+u.Host+"/", nil, "", "", nil)
			return "through the proxy " + proxy, err
		})
	}
	addresses := []string{host}
	if net.ParseIP(host) == nil && !s.try("DNS", func(ctx context.Context) (_ string, err error) {
		addresses, err = net.DefaultResolver.LookupHost(ctx, host)
		return strings.Join(addresses, ", "), err
	}) {
		return false
	}
	var conn net.Conn
	if !s.try("TCP", func(ctx context.Context) (_ string, err error) {
		for _, a := range addresses {
			if conn, err = sockets.Dial(ctx, "tcp", net.JoinHostPort(a, port)); err == nil {
				return conn.RemoteAddr().String(), nil
			}
		}
		return "", err
	}) {
		return false
	}
	defer conn.Close()
	return s.try("TLS", func(ctx context.Context) (string, error) {
		secure, err := a.hub.TLS().Connect(ctx, conn, trust(host, a.certificate))
		if err != nil {
			return "", err
		}
		state := secure.ConnectionState()
		return fmt.Sprintf("%s, certificate valid until %s", tls.VersionName(state.Version), state.PeerCertificates[0].NotAfter.Format(time.DateOnly)), nil
	})
}

// mailbox tells what came of reading one.
func (s *steps) mailbox(mailbox string, got []freebusy.Answer, err error) {
	s.try("mailbox", func(context.Context) (string, error) {
		if err != nil {
			return "", err
		}
		if got[0].Err != nil {
			return "", fmt.Errorf("%s: %w", mailbox, got[0].Err)
		}
		now := time.Now()
		for _, span := range got[0].Spans {
			if !now.Before(span.Start) && now.Before(span.End) && span.Status != freebusy.Free {
				return fmt.Sprintf("%s: %s until %s UTC; %s for the next days", mailbox, span.Status, span.End.UTC().Format(time.DateTime), plural.Count(len(got[0].Spans), "entry", "entries")), nil
			}
		}
		return fmt.Sprintf("%s: free now; %s for the next days", mailbox, plural.Count(len(got[0].Spans), "entry", "entries")), nil
	})
}
