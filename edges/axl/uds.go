package axl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/format/soap"
	"muster/internal/model/cucm"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/pause"
)

const (
	udsConcurrency = 8               // verifications at once, per node and CUCM cluster
	udsTimeout     = 6 * time.Second // of one request
	udsStaleAfter  = 5 * time.Minute
	maxUDSResponse = 256 << 10 // bytes

	// One refusal is not enough: even a permissive UDS may refuse the record of a user deleted since the last synchronization.
	udsRefusals = 2
)

var (
	errUDSTimeout = fmt.Errorf("a request took longer than %s", udsTimeout)
	errNoRecord   = errors.New("HTTP status 404 for the user's own record; run muster cucm sync and muster test cucm")
)

// UDS verifies access tokens with the User Data Services of one CUCM cluster. It is safe for concurrent use.
// A token goes only to the configured servers, over verified TLS, and appears in no error.
type UDS struct {
	account func() Account
	hub     *outside.Hub
	system  *outside.System
	slots   chan struct{}

	mu         sync.Mutex
	trusted    Account                       // for which the transports were created
	transports map[string]*outside.Transport // by server
}

// NewUDS returns the client of the CUCM cluster with that name. current returns nil while it must not be used.
func NewUDS(hub *outside.Hub, name string, current func() *Manager) *UDS {
	u := &UDS{hub: hub, slots: make(chan struct{}, udsConcurrency), transports: map[string]*outside.Transport{}}
	u.account = func() Account {
		if m := current(); m != nil {
			return m.account()
		}
		return Account{}
	}

	u.system = hub.System(outside.Spec{
		Name: strings.TrimSuffix("uds-"+name, "-"), Test: "muster test cucm", Config: u.config, Eager: true,
		Backoff: pause.Backoff{First: 2 * time.Second, Max: 30 * time.Second},
	})
	return u
}

func (u *UDS) config() outside.Config {
	servers, _ := parseServers(u.account().Servers) // checked when they were set
	return outside.Config{Servers: servers, MaxAge: udsStaleAfter}
}

// CheckToken returns nil only if a token can read owner's record and is clearly refused those of two of the others.
// Faults: Unauthorized, which may be cucm.ErrUnconfinedToken, and Unavailable if CUCM gave no clear answer.
func (u *UDS) CheckToken(ctx context.Context, token string, owner cucm.Person, others []cucm.Person) error {
	select {
	case u.slots <- struct{}{}:
		defer func() { <-u.slots }()
	case <-ctx.Done():
		return fault.New(fault.Unavailable, "uds.token", "", "too many access tokens are waiting for CUCM's UDS")
	}

	asked := map[string]bool{}
	verify := func(ctx context.Context, server string) error {
		asked[server] = true
		s, err := u.session(server, token)
		if err != nil {
			return err
		}
		return s.verify(ctx, owner, others)
	}

	// A missing record is not held against the server, but a server without UDS answers alike, so the others are asked.
	err := u.system.Do(ctx, verify)
	for _, server := range u.config().Servers {
		if errors.Is(err, errNoRecord) && !asked[server] && ctx.Err() == nil {
			if next := u.system.Try(ctx, server, verify); outside.ClassOf(next) != outside.Temporary {
				err = next
			}
		}
	}

	if err == nil || fault.Is(err, fault.Unauthorized) {
		return err
	}
	return fault.New(fault.Unavailable, "uds.token", "", "CUCM's UDS did not verify the access token: "+err.Error())
}

// ExamineUDS tests whether each server's UDS responds. It has no token, so it leaves the state of the servers alone.
func (m *Manager) ExamineUDS(ctx context.Context) (all []operation.Step) {
	u := &UDS{account: m.account, hub: m.hub, transports: map[string]*outside.Transport{}}
	for _, server := range u.config().Servers {
		begun := time.Now()
		_, err := u.readPublic(ctx, server, "/cucm-uds/version")

		result := "the UDS service responds; only a login tests the verification of access tokens"
		if err != nil {
			result = "access tokens cannot be verified: " + err.Error()
		}
		all = append(all, operation.Step{Server: server, Step: "UDS", OK: err == nil, Result: result,
			Milliseconds: time.Since(begun).Milliseconds()})
	}

	u.closeTransports()
	return all
}

// SingleSignOn returns CUCM's public description of its login methods. It does not affect the state of the servers,
// because it says nothing about their UDS.
func (u *UDS) SingleSignOn(ctx context.Context) (document []byte, err error) {
	err = outside.ErrOff
	for _, server := range u.config().Servers {
		if document, err = u.readPublic(ctx, server, cucm.SingleSignOnPath); err == nil {
			break
		}
	}
	return document, err
}

// readPublic returns an XML document that needs no credentials.
func (u *UDS) readPublic(ctx context.Context, server, path string) ([]byte, error) {
	s, err := u.session(server, "")
	if err != nil {
		return nil, err
	}

	status, body, err := s.get(ctx, path)
	if err != nil {
		return nil, err
	}
	if status != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %d from %s", status, server)
	}

	_, err = soap.Parse(body)
	return body, err
}

// udsSession sends the requests for one token to one server. It has its own cookies, which stand for that token.
type udsSession struct {
	client        *http.Client
	server, token string
}

func (u *UDS) session(server, token string) (udsSession, error) {
	a := u.account()
	u.mu.Lock()
	defer u.mu.Unlock()

	if a != u.trusted {
		u.closeTransports()
		u.trusted = a
	}

	if u.transports[server] == nil {
		how, err := trust(server, a.Certificate)
		if err != nil {
			return udsSession{}, err
		}
		u.transports[server] = u.hub.Transport(how)
		u.transports[server].MaxIdleConnsPerHost = udsConcurrency
	}

	jar, err := cookiejar.New(nil)
	client := &http.Client{Transport: u.transports[server], Jar: jar,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return udsSession{client, server, token}, err
}

func (u *UDS) closeTransports() {
	for _, t := range u.transports { // order: any
		t.CloseIdleConnections()
	}
	clear(u.transports)
}

func (s udsSession) verify(ctx context.Context, owner cucm.Person, others []cucm.Person) error {
	if err := s.readOwner(ctx, owner); err != nil {
		return err
	}

	// Cisco does not document that a token reads only its owner's record, so each token has to show it.
	refusals, mayHaveExpired := 0, false
	for i := 0; i < len(others) && refusals < udsRefusals; i++ {
		switch status, _, err := s.get(ctx, userPath(others[i])); {
		case err != nil:
			return fmt.Errorf("in the negative check (another user's record): %w", err)
		case status == http.StatusForbidden:
			refusals++
		case status == http.StatusUnauthorized: // also the answer to a token that has expired since the first request
			refusals++
			mayHaveExpired = true
		case status == http.StatusOK:
			return outside.Refused.Mark(cucm.ErrUnconfinedToken)
		case status != http.StatusNotFound:
			return fmt.Errorf("HTTP status %d instead of 401 or 403 for another user's record", status)
		}
	}

	if refusals < udsRefusals { // the server itself works
		return outside.Refused.Mark(fmt.Errorf(
			"HTTP status 404 instead of 401 or 403 for %d of %d other users' records; if they were deleted, run muster cucm sync",
			len(others)-refusals, len(others)))
	}
	if mayHaveExpired {
		return s.readOwner(ctx, owner)
	}
	return nil
}

func (s udsSession) readOwner(ctx context.Context, owner cucm.Person) error {
	refuse := func(text string) error {
		return outside.Refused.Mark(fault.New(fault.Unauthorized, "uds.token", owner.UserID, text))
	}

	switch status, body, err := s.get(ctx, userPath(owner)); {
	case err != nil:
		return err
	case status == http.StatusUnauthorized:
		return refuse("CUCM rejected the access token (HTTP 401): it has expired, was revoked or is another user's")
	case status == http.StatusForbidden:
		return refuse("CUCM rejected the access token (HTTP 403): it is another user's, or the user is not in Standard CCM End Users")
	case status == http.StatusNotFound:
		return outside.Refused.Mark(errNoRecord)
	case status != http.StatusOK:
		return fmt.Errorf("HTTP status %d for the user's record", status)
	case !isRecordOf(body, owner):
		return refuse("CUCM's UDS did not return the synchronized user's id and userName; run muster cucm sync")
	}
	return nil
}

func isRecordOf(body []byte, p cucm.Person) bool {
	root, err := soap.Parse(body)
	return err == nil && root.Name == "user" && bare(root.Value("id")) == p.UUID && root.Value("userName") == p.UserID
}

func userPath(p cucm.Person) string { return "/cucm-uds/user/" + url.PathEscape(p.UserID) }

// get returns an error for a server that is failing or overloaded.
func (s udsSession) get(ctx context.Context, path string) (status int, body []byte, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, udsTimeout, errUDSTimeout)
	defer cancel()

	status, body, err = s.roundTrip(ctx, path)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("no response from %s: %w", s.server, context.Cause(ctx))
	}
	return status, body, err
}

func (s udsSession) roundTrip(ctx context.Context, path string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+s.server+path, nil)
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Accept", "application/xml")
	if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}

	res, err := s.client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok { // the URL would crowd the cause out of the login history
		err = failed.Err
	}
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()

	body, err = io.ReadAll(io.LimitReader(res.Body, maxUDSResponse))
	if res.StatusCode >= http.StatusInternalServerError || res.StatusCode == http.StatusTooManyRequests {
		err = outside.FromStatus(res.StatusCode, res.Header, fmt.Errorf("HTTP status %d from %s", res.StatusCode, s.server))
	}
	return res.StatusCode, body, err
}
