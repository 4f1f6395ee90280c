package jabber

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/auth"
	"muster/auth/history"
	cucmstate "muster/feature/identity/cucm/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/cucm"
	"muster/internal/phrase"
	"muster/monitor/health"
)

var setTokens = config.Bool("jabber.cucm_tokens", false, config.Cluster,
	"Accept CUCM's OAuth access tokens in the Jabber login and in SASL OAUTHBEARER. The UDS of the user's CUCM cluster verifies them. Requires jabber.enabled and user synchronization from CUCM.")

var alarmUnconfined = health.DeclareAlarm(health.Condition{Name: "jabber-token-unconfined", Scope: health.Node, Severity: health.Warning,
	Title: "CUCM access token does not identify its user", Page: "integrations/jabber", System: "uds",
	Effect: "In the last hour, CUCM's UDS let an access token read two users' records. Such a token does not prove who logs in, so the login was refused.",
	Remedy: "If only some users are affected, check their administrative roles in CUCM. If all are, turn `jabber.cucm_tokens` off and use password logins."})

var textUnconfined = phrase.New("alarm.jabber-token-unconfined",
	"a Jabber login as %s was refused because CUCM's UDS let its access token read another user's record; check the user's roles in CUCM, or turn jabber.cucm_tokens off if all users are affected")

const (
	maxAccessToken = 8 << 10          // bytes
	verifyTimeout  = 18 * time.Second // including the wait for a turn and a second server; a SOAP request has 20
	maxControls    = 8                // other users whose records one verification may request
	alarmDuration  = time.Hour
)

// UDS is the User Data Services of the CUCM clusters. Package node provides it.
type UDS interface {
	// CheckToken returns nil only if a token can read owner's record and is clearly refused those of two of the others.
	// Faults: Unauthorized, which may be cucm.ErrUnconfinedToken, and Unavailable.
	CheckToken(ctx context.Context, token string, owner cucm.Person, others []cucm.Person) error
	// SingleSignOn returns CUCM's public description of its login methods.
	SingleSignOn(ctx context.Context) ([]byte, error)
}

var _ auth.CUCMTokens = (*Feature)(nil)

// AcceptsTokens reports whether CUCM's access tokens are enabled.
func AcceptsTokens(live *config.Live) bool { return live.Bool(setTokens) }

// AcceptsCUCMTokens implements auth.CUCMTokens.
func (f *Feature) AcceptsCUCMTokens() bool { return f.uds != nil && AcceptsTokens(f.router.Live()) }

// CUCMTokenOwner implements auth.CUCMTokens.
func (f *Feature) CUCMTokenOwner(token string) jid.JID { return f.owners.of(digest(token)) }

// ResumesWith implements auth.CUCMTokens. A session outlives its token anyway, so CUCM need not be asked again.
func (f *Feature) ResumesWith(u jid.JID, token string) bool {
	_, grant, err := f.tokenUser(u)
	known, ok := f.knownToken(u, digest(token))
	return err == nil && ok && known.Grant == grant && !known.Rejected && f.router.PresenceStore().Online(u)
}

// VerifyCUCMToken implements auth.CUCMTokens.
func (f *Feature) VerifyCUCMToken(ctx context.Context, u jid.JID, token string, confirm func(user string) error) error {
	if token == "" || len(token) > maxAccessToken || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return badToken("the access token is empty, larger than 8 KiB or not printable ASCII")
	}

	if claimsExpiry(token, time.Now()) { // before the user is looked up, so that all names get the same answer
		f.rejectKnown(ctx, u, token)
		return uncounted(errExpired)
	}

	owner, grant, err := f.tokenUser(u)
	if err != nil {
		return err
	}

	record := tokenRecord{Digest: digest(token), Content: contentDigest(token), Grant: grant}
	if record.revoked(f.knownTokens(u)) {
		return errRevoked
	}

	known, isKnown := f.knownToken(u, record.Digest)
	if isKnown && !known.Rejected && time.Since(known.Verified).Abs() < trustedFor {
		if err := confirm(u.String()); err != nil {
			return err
		}
		return f.checkGrant(u, grant)
	}

	ctx, cancel := context.WithTimeoutCause(ctx, verifyTimeout, errVerifyTimeout)
	defer cancel()

	err = f.askCUCM(ctx, u, owner, token)
	if isKnown && fault.Is(err, fault.Unauthorized) || errors.Is(err, cucm.ErrUnconfinedToken) { // CUCM did issue it
		f.rejectKnown(ctx, u, token)
		return uncounted(err)
	}
	if err != nil {
		return err
	}

	// confirm may discover the password change for which the user has just got a new token.
	// rememberToken refuses the resulting grant to a known token.
	if f.checkGrant(u, grant) == nil {
		if err := confirm(u.String()); err != nil {
			return err
		}
		if person, now, err := f.tokenUser(u); err == nil && person.UUID == owner.UUID {
			record.Grant = now
		}
	}

	record.Verified = time.Now()
	if err := f.rememberToken(ctx, u, record); err != nil {
		return err
	}
	return f.checkGrant(u, record.Grant)
}

// checkGrant fails if the user's logins were revoked since grant was read.
func (f *Feature) checkGrant(u jid.JID, grant string) error {
	_, now, err := f.tokenUser(u)
	if err == nil && now != grant {
		return errRevoked
	}
	return err
}

func badToken(text string) error { return fault.New(fault.Unauthorized, "jabber.token", "", text) }

// uncounted exempts the refusal of a token that is no guess from lockouts. The client gets the same answer.
func uncounted(err error) error {
	return fault.New(fault.Forbidden, "jabber.token", "", fault.Public(err))
}

var (
	errRevoked = badToken("the access token was in use before the account was disabled, re-created or given a new password")
	errExpired = badToken("the access token has expired according to its exp claim")

	errVerifyTimeout = fmt.Errorf("the verification took longer than %s", verifyTimeout)
)

// tokenUser returns who a user is in CUCM, and a value that changes with every revocation of the user's logins.
func (f *Feature) tokenUser(u jid.JID) (owner cucm.Person, grant string, err error) {
	account, exists := user.Get(f.router.State(), u.String())
	p, synchronized := cucmstate.Get(f.router.State(), u.String())
	switch {
	case !exists:
		return owner, "", badToken("there is no such user")
	case account.Locked:
		return owner, "", fault.New(fault.Unavailable, "jabber.token", u.String(), "the account is being moved between clusters")
	case !account.Active() || p.Gone != "":
		return owner, "", badToken("the account is disabled")
	case !synchronized:
		return owner, "", badToken("the user is not synchronized from CUCM, so CUCM's access tokens do not apply")
	}

	grant = fmt.Sprint(account.Incarnation(), " ", account.Epochs.Login, " ", p.UUID)
	return cucm.Person{Source: p.Source, UUID: p.UUID, UserID: p.UserID}, grant, nil
}

// plainUserID matches the user IDs that a web server has no reason to refuse in a path. Such a refusal would pass for UDS's.
var plainUserID = regexp.MustCompile(`^\w[\w@-]*(\.[\w@-]+)*$`)

// controlUsers returns users whose records the owner's token must not read. They come from different parts of the
// alphabet, because similar names are often deleted together. They are not random, so that retrying gains nothing.
func (f *Feature) controlUsers(u jid.JID, owner cucm.Person) (all []cucm.Person) {
	eligible := func(p cucmstate.Person) bool {
		same := func(other cucm.Person) bool { return strings.EqualFold(p.UserID, other.UserID) }
		return p.Source == owner.Source && p.Gone == "" && plainUserID.MatchString(p.UserID) && !same(owner) && !slices.ContainsFunc(all, same)
	}

	const letters, stride = 26, 11
	for from := []byte(u.String()); len(all) < maxControls; from[0] = 'a' + (from[0]-'a'+stride)%letters {
		p, found := cucmstate.Next(f.router.State(), string(from), eligible)
		if !found {
			break
		}
		all = append(all, cucm.Person{UserID: p.UserID})
	}
	return all
}

func (f *Feature) askCUCM(ctx context.Context, u jid.JID, owner cucm.Person, token string) error {
	others := f.controlUsers(u, owner)
	if len(others) < 2 {
		return fault.New(fault.Unavailable, "jabber.token", u.String(),
			"verifying an access token needs two other synchronized users in the same CUCM cluster; enable them for IM and Presence")
	}

	err := f.uds.CheckToken(ctx, token, owner, others)
	if errors.Is(err, cucm.ErrUnconfinedToken) {
		f.unconfined.Store(&history.Visit{At: time.Now(), User: u.String()})
	}
	return err
}

func (f *Feature) tokenAlarms() []health.Alarm {
	last := f.unconfined.Load()
	if last == nil || time.Since(last.At) > alarmDuration || !f.AcceptsCUCMTokens() {
		return nil
	}
	return []health.Alarm{alarmUnconfined.Alarm(textUnconfined.Text(last.User))}
}
