package email

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/smtp"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"muster/internal/outside"
)

const (
	tokenTimeout = 10 * time.Second
	tokenMargin  = 5 * time.Minute // before its expiry, from which a token is not used
)

// Application is an OAuth client that may send as a mailbox. It uses the client credentials grant (RFC 6749 section 4.4).
type Application struct{ TokenURL, ClientID, Secret string }

// CheckTokenURL accepts "" and an HTTPS URL. It uses no parser, because nodes of different releases must agree.
func CheckTokenURL(text string) error {
	rest, secure := strings.CutPrefix(text, "https://")
	host, _, _ := strings.Cut(rest, "/")
	if text != "" && (!secure || host == "" || strings.ContainsAny(host, "@?#") || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f })) {
		return errors.New("must be an HTTPS URL, such as https://login.microsoftonline.com/TENANT/oauth2/v2.0/token")
	}
	return nil
}

// Tokens caches the access token of one application. The zero value is ready.
type Tokens struct {
	mu    sync.Mutex
	of    Application
	token *oauth2.Token
}

// Login is how a session gets its access token.
type Login struct {
	ctx       context.Context
	tokens    *Tokens
	app       Application
	transport http.RoundTripper
}

// Login returns the login of an application, which requests a token under ctx when it needs one.
func (t *Tokens) Login(ctx context.Context, app Application, transport http.RoundTripper) *Login {
	return &Login{ctx, t, app, transport}
}

// accessToken also reports whether the token is from the cache.
func (l *Login) accessToken() (_ string, cached bool, _ error) {
	t := l.tokens
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == l.app && t.token != nil && time.Until(t.token.Expiry) > tokenMargin {
		return t.token.AccessToken, true, nil
	}

	client := &http.Client{Transport: l.transport, Timeout: tokenTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	defer client.CloseIdleConnections()
	grant := clientcredentials.Config{TokenURL: l.app.TokenURL, ClientID: l.app.ClientID, ClientSecret: l.app.Secret,
		Scopes: []string{exchangeScope(l.app.TokenURL)}, AuthStyle: oauth2.AuthStyleInParams}
	token, err := grant.Token(context.WithValue(l.ctx, oauth2.HTTPClient, client))
	if err != nil {
		return "", false, classifyTokenError(err)
	}

	t.of, t.token = l.app, token
	return token.AccessToken, false, nil
}

// Discard empties the cache, so that the next login also tests the token endpoint and the client secret.
func (t *Tokens) Discard() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.token = nil
}

// classifyTokenError marks an error response (RFC 6749 section 5.2) as a rejection of the credentials.
func classifyTokenError(err error) error {
	refusal, answered := errors.AsType[*oauth2.RetrieveError](err)
	if !answered {
		return fmt.Errorf("%w; check the token URL and outbound.proxy", err)
	}

	status := refusal.Response.StatusCode
	if refusal.ErrorCode == "" || refusal.ErrorCode == "temporarily_unavailable" || status != http.StatusBadRequest && status != http.StatusUnauthorized {
		delay := outside.ParseRetryAfter(refusal.Response.Header.Get("Retry-After"), time.Now(), outside.MaxRetryAfter)
		return outside.After(delay, fmt.Errorf("the token endpoint answers with HTTP status %d", status))
	}

	reason, _, _ := strings.Cut(refusal.ErrorDescription, "\r\n")
	return outside.Rejected.Mark(fmt.Errorf("the token endpoint rejected the application: %.300s (%.40s); check the token URL, the client ID and the client secret", reason, refusal.ErrorCode))
}

func (s *Session) authenticateWithToken() error {
	token, cached, err := s.o.OAuth.accessToken()
	if err := s.o.Step("get an OAuth token", err); err != nil {
		return err
	}

	err = s.c.Auth(&xoauth2{response: "user=" + s.o.User + "\x01auth=Bearer " + token + "\x01\x01"})
	if err != nil {
		s.o.OAuth.tokens.Discard()
	}
	if !cached { // else the next attempt has a new token, which may have more permissions
		err = markReply(err, outside.Rejected, "504", "534", "535")
	}
	return s.o.Step("log in as "+s.o.User+" with XOAUTH2", err)
}

// xoauth2 is the mechanism XOAUTH2, over TLS only.
type xoauth2 struct {
	response   string
	challenges int
}

// Start implements smtp.Auth. A token is too long for an initial response (RFC 4954 section 4).
func (*xoauth2) Start(s *smtp.ServerInfo) (string, []byte, error) {
	if !s.TLS {
		return "", nil, errors.New("the connection is not encrypted, so the token is not sent")
	}
	return "XOAUTH2", nil, nil
}

// Next implements smtp.Auth. A second challenge describes a failure, and the server sends its reply after an empty response.
func (a *xoauth2) Next(_ []byte, more bool) ([]byte, error) {
	a.challenges++
	switch {
	case !more:
		return nil, nil
	case a.challenges == 1:
		return []byte(a.response), nil
	case a.challenges == 2:
		return []byte{}, nil
	}
	return nil, errors.New("the server requires an unsupported authentication step")
}
