package sso

import (
	"bytes"
	"compress/flate"
	"context"
	"crypto/rand"
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/crewjam/saml"

	"muster/auth"
	"muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/security/fips"
)

// expiryInterval is how often expired sessions are deleted, which also closes their XMPP streams.
const expiryInterval = 30 * time.Second

// chatTokenPrefix tells the web chat's tokens from JWTs.
const chatTokenPrefix = "muster-sso."

// chatToken is the signed content of the web chat's bearer token.
type chatToken struct {
	User    string `json:"u"`
	Session string `json:"s"`
}

// A browser can reach another node before that has applied the login.
const (
	youngSession = 10 * time.Second // for which a missing session is looked for again
	catchUpTime  = 2 * time.Second
)

// newSessionID returns the time in Unix seconds, a hyphen and a random part.
func newSessionID() string { return strconv.FormatInt(time.Now().Unix(), 10) + "-" + rand.Text() }

// findSession returns a valid session or nil. The ID must come from a signed credential, since a miss may wait for the log.
func (f *Feature) findSession(user, id string) *ssopb.Session {
	s := state.Session(f.router.State(), user, id, time.Now())
	seconds, _, _ := strings.Cut(id, "-")
	begun, _ := strconv.ParseInt(seconds, 10, 64)
	if barrier := f.router.Executor().Barrier; s == nil && barrier != nil && time.Since(time.Unix(begun, 0)) < youngSession {
		ctx, cancel := context.WithTimeout(context.Background(), catchUpTime)
		defer cancel()
		if barrier(ctx) == nil {
			s = state.Session(f.router.State(), user, id, time.Now())
		}
	}
	return s
}

// SessionValid implements auth.Bearers.
func (f *Feature) SessionValid(user, session string) bool {
	return state.Session(f.router.State(), user, session, time.Now()) != nil
}

// EndedBy implements auth.Bearers.
func (*Feature) EndedBy(c fsm.Change) (string, bool) { return state.EndedBy(c) }

// SessionRole returns the role of a session's user under the current mapping; "" if the session is not valid.
func (f *Feature) SessionRole(user, session string) operation.Role {
	s := f.findSession(user, session)
	if s == nil {
		return ""
	}
	return f.effectiveRole(user, s.Groups)
}

// ChatIdentity returns the user and session of the web chat's token.
func (f *Feature) ChatIdentity(token string) (auth.Identity, error) {
	var t chatToken
	if !f.open(signedChat, strings.TrimPrefix(token, chatTokenPrefix), &t) {
		return auth.Identity{}, fault.New(fault.Unauthorized, "sso.token", "", "the token's signature is invalid")
	}
	who, err := jid.Parse(t.User)
	if err == nil {
		err = f.ldap.ConfirmAccount(t.User)
	}
	if err == nil && f.findSession(t.User, t.Session) == nil {
		err = fault.New(fault.Gone, "sso.token", t.User, "the single sign-on session has ended: log in again")
	}
	return auth.Identity{User: who, Session: t.Session}, err
}

// authnTolerance is how many seconds the AuthnInstants of one login may differ: some IdPs date the first assertion separately.
const authnTolerance = 10

// sameLogin reports whether two sessions of a user come from one login at the IdP. Neither the NameID nor the SessionIndex
// tells, because an IdP may issue new ones with every assertion.
func sameLogin(a, b *ssopb.Session) bool {
	return a.Id == b.Id || a.Authenticated != 0 && max(a.Authenticated-b.Authenticated, b.Authenticated-a.Authenticated) <= authnTolerance
}

// sessionsAtIdP returns the sessions of a NameID that match, and the others from the same logins at the IdP.
func (f *Feature) sessionsAtIdP(nameID string, match func(*ssopb.Session) bool) (keys []*ssopb.End_Key) {
	r, now, seen := f.router.State(), time.Now(), map[string]bool{}
	for _, k := range state.SessionsOfSubject(r, nameID) {
		s := state.Session(r, k.User, k.Id, now)
		if s == nil || !match(s) {
			continue
		}
		for _, other := range state.Sessions(r, k.User) {
			if sameLogin(s, other) && !seen[other.Id] {
				seen[other.Id], keys = true, append(keys, &ssopb.End_Key{User: k.User, Id: other.Id})
			}
		}
	}
	return keys
}

func (f *Feature) endSessions(ctx context.Context, keys []*ssopb.End_Key) error {
	if len(keys) == 0 {
		return nil
	}
	err := f.router.Propose(ctx, state.EndEntry(keys...))
	if err == nil {
		f.logouts.Add(int64(len(keys)))
	}
	return err
}

// Logout ends a session and the others from the same login at the IdP. It returns the URL that ends the session
// at the IdP, if it has single logout, even next to an error. relayState comes back with the IdP's response.
func (f *Feature) Logout(ctx context.Context, user, session, relayState string) (string, error) {
	s := state.Session(f.router.State(), user, session, time.Now())
	if s == nil {
		return "", nil
	}
	ended := f.endSessions(ctx, f.sessionsAtIdP(s.NameId, func(other *ssopb.Session) bool {
		return other.Id == s.Id || s.SessionIndex != "" && other.SessionIndex == s.SessionIndex
	}))
	idp := state.Config(f.router.State()).Provider
	if idp.GetLogoutUrl() == "" {
		return "", ended
	}
	sp, err := f.serviceProvider("", idp)
	if err != nil {
		return "", err
	}
	request, err := sp.MakeLogoutRequest(idp.LogoutUrl, s.NameId, saml.WithSessionIndex(s.SessionIndex))
	if err != nil {
		return "", err
	}
	request.NameID = &saml.NameID{Value: s.NameId, Format: s.NameFormat, NameQualifier: s.NameQualifier, SPNameQualifier: s.SpNameQualifier}
	to, err := sp.RedirectLogoutRequestURL(request, relayState)
	if err != nil {
		return "", err
	}
	return to.String(), ended
}

// LogoutByIdP ends the sessions that the IdP's LogoutRequest names, and returns the URL with the response; "" if the
// IdP takes none. A replayed request ends nothing, since it applies only to logins from before it was issued.
func (f *Feature) LogoutByIdP(r *http.Request) (string, error) {
	idp := state.Config(f.router.State()).Provider
	if idp == nil {
		return "", fault.New(fault.NotFound, "sso.logout", "", "single sign-on is disabled")
	}
	encoded := r.URL.Query().Get("SAMLRequest")
	deflated := encoded != ""
	if !deflated {
		encoded = r.PostFormValue("SAMLRequest")
	}
	document, err := base64.StdEncoding.DecodeString(encoded)
	if err == nil && deflated {
		document, err = io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(document)), maxMessage+1))
	}
	if err != nil {
		return "", fault.New(fault.BadRequest, "sso.logout", "", "malformed SAML logout request; check the IdP's single logout settings")
	}
	o, err := inspect(document, maxMessage)
	if err != nil {
		return "", err
	}
	sp, err := f.serviceProvider(f.addressedHost(o.destination, auth.SAMLLogoutPath, r.Host), idp)
	if err != nil {
		return "", err
	}
	request, err := fips.Call(fips.SAML, func() (*saml.LogoutRequest, error) { return sp.ValidateLogoutRequest(r) })
	if err != nil {
		return "", f.explain(err)
	}
	until := request.IssueInstant.Add(deliveryTime)
	if end := request.NotOnOrAfter; end != nil && end.Before(until) {
		until = *end
	}
	if err := f.checkPeriod("logout request", request.IssueInstant, until); err != nil {
		return "", err
	}
	indexes := request.AllSessionIndexes()
	if err := f.endSessions(r.Context(), f.sessionsAtIdP(request.NameID.Value, func(s *ssopb.Session) bool {
		return s.Issued <= request.IssueInstant.Unix() && (len(indexes) == 0 || s.SessionIndex == "" || slices.ContainsFunc(indexes, func(i saml.SessionIndex) bool { return i.Value == s.SessionIndex }))
	})); err != nil || idp.LogoutResponseUrl == "" {
		return "", err
	}
	to, err := sp.MakeRedirectLogoutResponse(request.ID, r.FormValue("RelayState"))
	if err != nil {
		return "", err
	}
	return to.String(), nil
}

func (f *Feature) deleteExpired(ctx context.Context) (bool, error) {
	for range state.SweepsDue(f.router.State(), time.Now()) {
		if err := f.router.Propose(ctx, state.EndEntry()); err != nil {
			return false, err
		}
	}
	return false, nil
}
