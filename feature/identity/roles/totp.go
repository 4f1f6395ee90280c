package roles

import (
	"context"
	"encoding/base32"
	"encoding/hex"
	"strings"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/hotp"
	"github.com/pquerna/otp/totp"
	"golang.org/x/text/width"

	"muster/feature/identity/roles/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/admin/rolesapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/security/fips"
	"muster/monitor/health"
)

// The RFC 6238 defaults, which every authenticator app supports.
const (
	stepSeconds = 30
	secretSize  = 20 // bytes
)

var (
	alarmLocked = health.DeclareAlarm(health.Condition{Name: "totp-locked", Scope: health.Cluster, Severity: health.Warning,
		Title: "Repeated wrong TOTP codes", Page: "logins",
		Effect: "A web console login used the correct password, but five or more wrong second-factor (TOTP) codes. The alarm clears when the user enters a correct code.",
		Remedy: "If the user did not enter the wrong codes, change the user's password. If the authenticator is lost, run `muster totp reset USER` on a node."})

	textGuessed   = phrase.New("alarm.totp-locked.reason", "%s entered the correct password and repeated wrong TOTP codes; change the password if this was not the user")
	textWrongCode = phrase.New("totp.wrong", "incorrect verification code; check that the device's clock is correct")
	textUsedCode  = phrase.New("totp.used", "this verification code was already used; wait for the next one")
	textLocked    = phrase.New("totp.locked", "too many incorrect verification codes; try again after %s")
	textLocalOnly = phrase.New("totp.local-only", "a second factor can be reset only on a node, with muster totp reset")
)

// ClientRole is Role for XMPP clients. Their logins cannot present a second factor, so a user who needs one has no role there.
func (f *Feature) ClientRole(name string) operation.Role {
	if role := f.Role(name); role != "" && state.PasswordSuffices(f.router.State(), name, role) {
		return role
	}
	return ""
}

// TOTPRequired reports whether a user's role requires a second factor.
func (f *Feature) TOTPRequired(name string) bool {
	return state.RequiresTOTP(f.router.State(), f.Role(name))
}

// TOTPStatus reports whether a user has a second factor. The generation changes with each enrollment and removal.
func (f *Feature) TOTPStatus(name string) (generation uint64, enrolled bool) {
	t := state.TOTPOf(f.router.State(), name)
	return t.Generation, t.Enrolled()
}

// totpSecret derives the shared secret, which therefore appears in no log entry or table.
func (f *Feature) totpSecret(seed []byte) []byte {
	return f.key("muster totp " + hex.EncodeToString(seed))[:secretSize]
}

// TOTPKey returns what an authenticator app needs to enroll a seed.
func (f *Feature) TOTPKey(name string, seed []byte) (*otp.Key, error) {
	info, _ := cluster.Get(f.router.State())
	issuer := strings.TrimSpace("Muster " + strings.ReplaceAll(info.Name, ":", " ")) // a colon ends the issuer
	return totp.Generate(totp.GenerateOpts{Issuer: issuer, AccountName: name, Secret: f.totpSecret(seed), Period: stepSeconds})
}

// matchStep returns the time step of a code, allowing one step of clock drift; 0 if the code is wrong.
func matchStep(secret []byte, code string, now time.Time) int64 {
	code = strings.Join(strings.Fields(width.Narrow.String(code)), "")
	current := now.Unix() / stepSeconds
	for step := current + 1; step >= current-1; step-- {
		var valid bool
		fips.TOTP.Do(func() { valid = hotp.Validate(code, uint64(step), base32.StdEncoding.EncodeToString(secret)) })
		if valid {
			return step
		}
	}
	return 0
}

// EnrollTOTP enrolls a seed if the code shows that the user's app has its key.
func (f *Feature) EnrollTOTP(ctx context.Context, name string, seed []byte, code string) error {
	step := matchStep(f.totpSecret(seed), code, time.Now())
	if step == 0 {
		return fault.New(fault.Unauthorized, "totp.enroll", name, textWrongCode.Text())
	}
	return f.router.Propose(ctx, state.EnrollEntry(name, seed, step))
}

// CheckTOTP consumes a code. Without quorum, it fails alike for right and wrong codes.
func (f *Feature) CheckTOTP(ctx context.Context, name, code string) error {
	refuse := func(text string) error { return fault.New(fault.Unauthorized, "totp.check", name, text) }
	locked := func() error {
		return refuse(textLocked.Text(state.TOTPOf(f.router.State(), name).LockedUntil.Format("2006-01-02 15:04:05 MST")))
	}
	t := state.TOTPOf(f.router.State(), name)
	if time.Now().Before(t.LockedUntil) { // saves a log entry; the handler checks again
		return locked()
	}
	step := matchStep(f.totpSecret(t.Seed), code, time.Now())
	switch err := f.router.Propose(operation.Aside(ctx), state.AttemptEntry(name, t.Seed, step)); {
	case fault.Is(err, fault.Forbidden):
		return locked()
	case fault.Is(err, fault.Conflict):
		return refuse(textUsedCode.Text())
	case err == nil && step == 0:
		return refuse(textWrongCode.Text())
	default:
		return err
	}
}

// RemoveTOTP removes a user's second factor if the code is valid.
func (f *Feature) RemoveTOTP(ctx context.Context, name, code string) error {
	if err := f.CheckTOTP(ctx, name, code); err != nil {
		return err
	}
	return f.router.Propose(ctx, state.RemoveTOTPEntry(name))
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	var users []string
	state.EachTOTP(f.router.State(), func(name string, t state.TOTP) {
		if t.Failures >= state.MaxFailures && user.Exists(f.router.State(), name) { // not under a deleted user's alias
			users = append(users, name)
		}
	})
	if len(users) == 0 {
		return nil
	}
	return []health.Alarm{alarmLocked.Alarm(textGuessed.Text(strings.Join(users, ", ")))}
}

var ruleEnrolled = health.Declare(health.Condition{Name: "totp-enrolled", Group: health.Users, Severity: health.Warning, Page: "totp",
	Passed: "All users who require a second factor have enrolled", Title: "Users who have not enrolled the required second factor: %d",
	Effect: "Anyone who knows such a user's password can enroll an authenticator app for that user.",
	Remedy: "Find them with muster totp list. Have them log in to the web console with their password, or remove their roles."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !state.RequiresTOTP(f.router.State(), operation.Administrator) {
		return nil
	}
	return []health.Check{{Name: "totp", Hardening: true, Run: func(ctx context.Context) ([]health.Result, error) {
		list, err := f.listTOTP(ctx, nil)
		if err != nil {
			return nil, err
		}
		missing := 0 // not their names: every role can read the result
		for _, line := range list.Users {
			if !line.Enrolled && f.TOTPRequired(line.User) {
				missing++
			}
		}
		return []health.Result{ruleEnrolled.Result(missing == 0, missing)}, nil
	}}}
}

// TOTPUser is the input and result of totp.reset.
type TOTPUser struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

func (f *Feature) resetTOTP(ctx context.Context, in *TOTPUser) (*TOTPUser, error) {
	if operation.CallerOf(ctx).Surface != "cli" {
		return nil, fault.New(fault.Forbidden, "totp.reset", in.User, textLocalOnly.Text())
	}
	return in, f.router.Propose(ctx, state.RemoveTOTPEntry(in.User))
}

func (f *Feature) listTOTP(ctx context.Context, in *operation.None) (*rolesapi.TOTPList, error) {
	holders, err := f.list(ctx, in)
	if err != nil {
		return nil, err
	}
	out := &rolesapi.TOTPList{Users: []rolesapi.TOTPLine{}}
	for _, h := range append(holders.Roles, holders.FromGroups...) {
		t := state.TOTPOf(f.router.State(), h.User)
		line := rolesapi.TOTPLine{User: h.User, Role: h.Role, Enrolled: t.Enrolled()}
		if time.Now().Before(t.LockedUntil) {
			line.LockedUntil = t.LockedUntil
		}
		out.Users = append(out.Users, line)
	}
	return out, nil
}
