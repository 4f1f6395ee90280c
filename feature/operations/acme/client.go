package acme

import (
	"cmp"
	"context"
	"crypto"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	protocol "golang.org/x/crypto/acme"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/internal/security/certs"
	"muster/internal/security/tlspolicy"
)

const (
	requestTimeout = time.Minute
	maxResponse    = 1 << 20            // bytes
	maxProblem     = 600                // characters of the server's text in a message
	maxCommonName  = 64                 // bytes (RFC 5280, ub-common-name)
	maxRetryAfter  = 7 * 24 * time.Hour // the rate limits of CAs last for days

	pollEvery  = time.Second      // unless the CA asks for another interval
	retryGrace = 20 * time.Second // for a CA that repeats a failed validation by itself
)

// client talks to the ACME server for one attempt or test, from one goroutine.
type client struct {
	settings   settings
	eabKey     string
	server     *protocol.Client
	transport  *outside.Transport
	retryAfter time.Duration // that the last response asked for
}

// publisher gives key authorizations, by token, to the nodes. It returns whether any node listens, and why others do not.
type publisher func(ctx context.Context, answers map[string]string) (listening bool, problems []string)

// newClient requires s.Directory, because the library's default is a public CA.
func newClient(hub *outside.Hub, s settings, key crypto.Signer, eabKey string) *client {
	c := &client{settings: s, eabKey: eabKey, transport: hub.Transport(tlspolicy.Link{CAs: s.Authorities})}
	c.server = &protocol.Client{Key: key, DirectoryURL: s.Directory, UserAgent: "Muster", RetryBackoff: retryDelay,
		HTTPClient: &http.Client{Transport: c, Timeout: requestTimeout}}
	return c
}

func (c *client) close() { c.transport.CloseIdleConnections() }

// RoundTrip implements http.RoundTripper. The server chooses the URLs and the sizes of its responses, so both are checked here.
func (c *client) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" {
		return nil, errors.New("the server named a URL that is not https")
	}
	res, err := c.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if c.retryAfter = outside.ParseRetryAfter(res.Header.Get("Retry-After"), time.Now(), maxRetryAfter); c.retryAfter == 0 {
		res.Header.Del("Retry-After") // the library would poll without a pause after a negative or past one
	}
	res.Body = http.MaxBytesReader(nil, res.Body, maxResponse)
	return res, nil
}

// retryDelay retries a rejected nonce (RFC 8555 section 6.5) and a brief server error. All else waits for the next attempt.
func retryDelay(tries int, _ *http.Request, res *http.Response) time.Duration {
	switch {
	case res.StatusCode == http.StatusBadRequest && tries <= 10:
		return 100 * time.Millisecond
	case res.StatusCode >= 500 && res.Header.Get("Retry-After") == "" && tries <= 2:
		return time.Second
	}
	return 0
}

// discover reads the directory, and checks the settings against what it requires.
func (c *client) discover(ctx context.Context) (binding *protocol.ExternalAccountBinding, err error) {
	directory, err := c.server.Discover(ctx)
	switch s := c.settings; {
	case err != nil:
		return nil, failure(textDirectory.Text(s.Directory, describe(err)))
	case directory.Terms != "" && !s.AcceptTerms:
		return nil, failure(textTerms.Text(printable(directory.Terms)))
	case s.KeyID == "" && !directory.ExternalAccountRequired:
		return nil, nil
	case s.KeyID == "" || c.eabKey == "":
		return nil, failure(textEABMissing.Text())
	}
	key, err := decodeEABKey(c.eabKey)
	return &protocol.ExternalAccountBinding{KID: c.settings.KeyID, Key: key}, err
}

// register looks for the account first, because a binding may be valid only once.
func (c *client) register(ctx context.Context, binding *protocol.ExternalAccountBinding) error {
	wanted := &protocol.Account{ExternalAccountBinding: binding}
	if c.settings.Email != "" {
		wanted.Contact = []string{"mailto:" + c.settings.Email}
	}
	existing, err := c.server.GetReg(ctx, "")
	if errors.Is(err, protocol.ErrNoAccount) {
		_, err = c.server.Register(ctx, wanted, protocol.AcceptTOS)
		return err
	}
	if err != nil {
		return err
	}
	c.server.KID = protocol.KeyID(existing.URI)
	if wanted.Contact != nil && !slices.Equal(existing.Contact, wanted.Contact) {
		_, err = c.server.UpdateReg(ctx, wanted)
	}
	return err
}

// order returns a new certificate chain and its private key in PEM.
func (c *client) order(ctx context.Context, publish publisher) ([]byte, error) {
	binding, err := c.discover(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.register(ctx, binding); err != nil {
		return nil, failure(textAccount.Text(describe(err)))
	}
	var identifiers []protocol.AuthzID
	for _, name := range c.settings.Names {
		if net.ParseIP(name) != nil {
			identifiers = append(identifiers, protocol.IPIDs(name)...)
		} else {
			identifiers = append(identifiers, protocol.DomainIDs(name)...)
		}
	}
	order, err := c.server.AuthorizeOrder(ctx, identifiers)
	if err != nil {
		return nil, failure(textOrder.Text(describe(err)))
	}
	if err := c.authorize(ctx, order, publish); err != nil {
		return nil, err
	}
	chainAndKey, err := c.finalize(ctx, order)
	if err != nil {
		return nil, failure(textOrder.Text(describe(err)))
	}
	return chainAndKey, nil
}

// validation is a name that the CA has yet to validate.
type validation struct {
	name, url string
	challenge *protocol.Challenge
}

func (c *client) pending(ctx context.Context, order *protocol.Order) (all []validation, err error) {
	for _, url := range order.AuthzURLs {
		a, err := c.server.GetAuthorization(ctx, url)
		if err != nil {
			return nil, failure(textOrder.Text(describe(err)))
		}
		if a.Status == protocol.StatusValid {
			continue
		}
		name := printable(a.Identifier.Value)
		i := slices.IndexFunc(a.Challenges, func(c *protocol.Challenge) bool { return c.Type == "http-01" })
		if i < 0 {
			return nil, failure(textNoHTTP01.Text(name))
		}
		all = append(all, validation{name, url, a.Challenges[i]})
	}
	return all, nil
}

func (c *client) authorize(ctx context.Context, order *protocol.Order, publish publisher) error {
	all, err := c.pending(ctx, order)
	if len(all) == 0 {
		return err
	}
	answers := map[string]string{}
	for _, v := range all {
		if answers[v.challenge.Token], err = c.server.HTTP01ChallengeResponse(v.challenge.Token); err != nil {
			return err
		}
	}
	listening, problems := publish(ctx, answers)
	if !listening {
		return failure(strings.Join(append([]string{textNoListener.Text()}, problems...), "; "))
	}
	for _, v := range all {
		if v.challenge.Status != protocol.StatusPending { // accepted by an interrupted attempt
			continue
		}
		if _, err := c.server.Accept(ctx, v.challenge); err != nil {
			return failure(textValidation.Text(v.name, describe(err)))
		}
	}
	for _, v := range all {
		if err := c.awaitValidation(ctx, v); err != nil {
			return failure(strings.Join(append([]string{textValidation.Text(v.name, describe(err))}, problems...), "; "))
		}
	}
	return nil
}

// awaitValidation returns the CA's reason as soon as a challenge has failed. A CA may report that while the
// authorization stays pending (RFC 8555 section 8.2), which the library would wait out.
func (c *client) awaitValidation(ctx context.Context, v validation) error {
	var giveUp time.Time
	for {
		a, err := c.server.GetAuthorization(ctx, v.url)
		if err != nil || a.Status == protocol.StatusValid {
			return err
		}

		i := slices.IndexFunc(a.Challenges, func(c *protocol.Challenge) bool {
			return c.Type == v.challenge.Type && c.Status != protocol.StatusValid && c.Error != nil
		})
		undecided := a.Status == protocol.StatusPending || a.Status == protocol.StatusProcessing
		wait := cmp.Or(c.retryAfter, pollEvery)
		if i >= 0 {
			giveUp = cmp.Or(giveUp, time.Now().Add(retryGrace))
			retrying := undecided && a.Challenges[i].Status == protocol.StatusProcessing
			if !retrying || wait > time.Until(giveUp) {
				return a.Challenges[i].Error
			}
		} else if !undecided {
			return errors.New("the authorization is " + a.Status)
		}

		if err := pause.For(ctx, wait); err != nil {
			return err
		}
	}
}

func (c *client) finalize(ctx context.Context, order *protocol.Order) ([]byte, error) {
	var subject pkix.Name
	if first := c.settings.Names[0]; len(first) <= maxCommonName && net.ParseIP(first) == nil {
		subject.CommonName = first
	}
	request, key, err := certs.NewRequest(c.settings.KeyType, subject, c.settings.Names)
	if err != nil {
		return nil, err
	}
	if _, err := c.server.WaitOrder(ctx, order.URI); err != nil {
		return nil, err
	}
	csr, _ := pem.Decode(request)
	chain, _, err := c.server.CreateCertFromOrder(ctx, order, csr.Bytes, true)
	var out []byte
	for _, der := range chain {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return append(out, key...), err
}

func failure(text string) error { return fault.New(fault.Unavailable, "acme.order", "", text) }

func describe(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return textTimeout.Text()
	}
	text := strings.TrimPrefix(err.Error(), "0 ") // the library's HTTP status of a problem that has none
	return printable(strings.ReplaceAll(text, "urn:ietf:params:acme:error:", ""))
}

// printable makes a bounded line of the server's text.
func printable(text string) string {
	line := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " "))
	if len(line) > maxProblem {
		return string(line[:maxProblem]) + "…"
	}
	return string(line)
}
