package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"html/template"
	"image/png"
	"strings"
	"time"

	"github.com/pquerna/otp"

	"muster/internal/admin/rolesapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

const (
	ticketLife = 5 * time.Minute // between the password and the code
	qrSize     = 400             // pixels
)

// TOTP stores and checks second factors. A refused code is a fault with code Unauthorized.
type TOTP interface {
	// TOTPStatus reports whether a user has a second factor. The generation changes with each enrollment and removal.
	TOTPStatus(user string) (generation uint64, enrolled bool)
	// TOTPRequired reports whether a user's role requires a second factor.
	TOTPRequired(user string) bool
	// TOTPKey returns the key that a 32-byte seed stands for.
	TOTPKey(user string, seed []byte) (*otp.Key, error)
	EnrollTOTP(ctx context.Context, user string, seed []byte, code string) error
	// CheckTOTP accepts each code once in the whole cluster.
	CheckTOTP(ctx context.Context, user, code string) error
	RemoveTOTP(ctx context.Context, user, code string) error
}

func (c *Console) totpStatus(user string) (generation uint64, enrolled bool) {
	if c.o.TOTP == nil {
		return 0, false
	}
	return c.o.TOTP.TOTPStatus(user)
}

func (c *Console) totpRequired(user string) bool {
	return c.o.TOTP != nil && c.o.TOTP.TOTPRequired(user)
}

// enrollment is a key for an authenticator app.
type enrollment struct {
	Secret string
	QR     template.URL
}

func (c *Console) enrollment(s session, nonce string) (*enrollment, error) {
	key, err := c.o.TOTP.TOTPKey(s.User, c.totpSeed(s, nonce))
	if err != nil {
		return nil, err
	}
	return &enrollment{key.Secret(), qrCode(key)}, nil
}

// askForCode shows the second step of a login, with a new key for a user who has none.
func (q *request) askForCode(pending session, enrolled bool) (err error) {
	var enroll *enrollment
	if !enrolled {
		if enroll, err = q.c.enrollment(pending, ""); err != nil {
			return err
		}
	}
	q.w.Header().Set("Cache-Control", "no-store")
	return q.showLogin(q.c.sign(pending), enroll)
}

// loginWithCode is the second step of a login. The ticket is a pending session: it proves the password, and grants nothing.
// An enrollment or a reset invalidates it, so it never shows an enrolled key.
func loginWithCode(q *request, ticket string) error {
	s, ok := q.c.read(ticket)
	factor, enrolled := q.c.totpStatus(s.User)
	if !ok || !s.Pending || s.Factor != factor || !enrolled && !q.c.totpRequired(s.User) || q.c.now().Sub(time.Unix(s.Begun, 0)) > ticketLife {
		return q.again(showLogin, fault.New(fault.Unauthorized, "console.login", "", q.texts.say("totp.expired")))
	}
	if enrolled {
		q.problem = q.c.o.TOTP.CheckTOTP(q.Context(), s.User, q.PostFormValue("code"))
	} else {
		q.problem = q.enrollAtLogin(&s)
	}
	if q.problem == nil || fault.Is(q.problem, fault.Unauthorized) {
		q.c.o.People.RecordCode(s.User, q.from(), clientName, q.problem)
	}
	if q.problem != nil {
		return q.askForCode(s, enrolled)
	}
	s.Pending = false
	if err := q.startSession(s); err != nil {
		return q.again(showLogin, err)
	}
	return q.leave(inside(q.PostFormValue("next")))
}

// enrollAtLogin enrolls the key of a pending session, and moves the session to the new generation.
func (q *request) enrollAtLogin(s *session) error {
	ctx := operation.As(q.Context(), operation.Caller{Name: s.User, Surface: "web", From: q.RemoteAddr})
	ctx, done := q.c.o.Executor.Attach(ctx, "totp.enroll", s.User)
	err := q.c.o.TOTP.EnrollTOTP(ctx, s.User, q.c.totpSeed(*s, ""), q.PostFormValue("code"))
	done(err)
	if err == nil {
		s.Factor, _ = q.c.totpStatus(s.User)
	}
	return err
}

type totpPage struct {
	Enrolled, SSO bool
	Required      bool
	Nonce         string
	Enroll        *enrollment
	rolesapi.TOTPList
}

// totpSeed binds a seed to a session and its generation, so that no form value can reveal an enrolled key.
func (c *Console) totpSeed(s session, nonce string) []byte {
	seed, _ := c.mac(s.User, fmt.Appendf(nil, "totp %x %d %s", s.ID, s.Factor, nonce))
	return seed
}

// withTOTP hides a page from a console without second factors.
func withTOTP(do func(*request) error) func(*request) error {
	return func(q *request) error {
		if q.c.o.TOTP == nil {
			return notFound(q)
		}
		return do(q)
	}
}

func showTOTP(q *request) error {
	page := totpPage{SSO: q.who.SSO != "", Required: q.c.totpRequired(q.who.User)}
	if q.mayRun("totp.list") {
		var err error
		if page.TOTPList, err = query(q, rolesapi.OpTOTPList); err != nil {
			return err
		}
	}
	if _, page.Enrolled = q.c.totpStatus(q.who.User); !page.Enrolled && !page.SSO && !q.live() {
		page.Nonce = cmp.Or(q.PostFormValue("nonce"), rand.Text())
		var err error
		if page.Enroll, err = q.c.enrollment(q.who, page.Nonce); err != nil {
			return err
		}
	}

	q.isSnapshot = true // the key must not change while the user scans it
	q.w.Header().Set("Cache-Control", "no-store")
	return q.page("totp", page)
}

// qrCode returns a data URL; "" if the key does not fit, which leaves manual entry.
func qrCode(key *otp.Key) template.URL {
	var b bytes.Buffer
	if image, err := key.Image(qrSize, qrSize); err != nil || png.Encode(&b, image) != nil {
		return ""
	}
	return template.URL("data:image/png;base64," + base64.StdEncoding.EncodeToString(b.Bytes()))
}

// enrollTOTP asks for the password again, so that an unattended session cannot lock its owner out.
func enrollTOTP(q *request) error {
	name, domain, _ := strings.Cut(q.who.User, "@")
	_, err := q.c.o.People.CheckPassword(q.Context(), domain, name, q.PostFormValue("password"), q.from(), clientName)
	ctx, done := q.c.o.Executor.Attach(q.Context(), "totp.enroll", q.who.User)
	if err == nil {
		err = q.c.o.TOTP.EnrollTOTP(ctx, q.who.User, q.c.totpSeed(q.who, q.PostFormValue("nonce")), q.PostFormValue("code"))
	} else if fault.Is(err, fault.Unauthorized) {
		err = fault.New(fault.Unauthorized, "totp.enroll", q.who.User, q.texts.say("totp.wrongpassword"))
	}
	done(err)
	return q.totpChanged("totp.enrolled", err)
}

func removeTOTP(q *request) error {
	ctx, done := q.c.o.Executor.Attach(q.Context(), "totp.remove", q.who.User)
	err := q.c.o.TOTP.RemoveTOTP(ctx, q.who.User, q.PostFormValue("code"))
	done(err)
	return q.totpChanged("totp.removed", err)
}

// totpChanged moves this session alone to the new generation.
func (q *request) totpChanged(done string, err error) error {
	if err != nil {
		return q.again(showTOTP, err)
	}
	q.who.Factor, _ = q.c.totpStatus(q.who.User)
	q.keep(q.who)
	return q.done(Root+"totp", done)
}
