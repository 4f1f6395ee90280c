package state

import (
	"bytes"
	"time"

	"muster/feature/identity/roles/state/rolespb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

// Every attempt is a log entry, so that all nodes share one replay guard and one failure counter. A password change
// does not reset the counter: whoever guesses codes knows the password, and can change it from an XMPP client.

// Limits of the second factor.
const (
	SeedSize    = 32 // bytes
	MaxFailures = 5  // consecutive wrong codes that start a lockout

	firstLockout = time.Minute // doubles with each further wrong code
	maxLockout   = 24 * time.Hour
)

// TOTPTable has the users' second factors.
var TOTPTable = fsm.NewTable[string, *rolespb.TOTPRow]("roles.totp", fsm.ByKey(1, fsm.WithAccount, fsm.Credential)).Since(6)

// TOTP is the state of a user's second factor.
type TOTP struct {
	Seed        []byte
	Generation  uint64 // changes with each enrollment and removal; 0: never enrolled
	Failures    int
	LockedUntil time.Time
}

// Enrolled reports whether the user has a second factor.
func (t TOTP) Enrolled() bool { return len(t.Seed) > 0 }

// TOTPOf returns a user's second factor.
func TOTPOf(r fsm.Reader, name string) TOTP { return decodeTOTP(TOTPTable.Value(r, name)) }

// EachTOTP calls fn for each user who has ever enrolled.
func EachTOTP(r fsm.Reader, fn func(name string, t TOTP)) {
	for name, row := range TOTPTable.All(r) {
		fn(name, decodeTOTP(row))
	}
}

// Enrolls reports whether a change of TOTPTable gives a second factor to a user who had none.
func Enrolls(c fsm.Change) bool {
	before, _ := TOTPTable.Before(c)
	after, _ := TOTPTable.After(c)
	return len(before.Seed) == 0 && len(after.Seed) > 0
}

func decodeTOTP(row *rolespb.TOTPRow) TOTP {
	return TOTP{row.Seed, row.Generation, int(row.Failures), time.Unix(row.LockedUntil, 0).UTC()}
}

// RequireTOTP is the setting that names the roles which need a second factor.
var RequireTOTP = config.Enum("console.require_totp", "none", []string{"none", "administrators", "all"}, config.Cluster,
	"Roles that require a TOTP second factor: none, administrators or all. Their users enroll at the next console login with a password, and have no administrative rights in XMPP clients.")

// RequiresTOTP reports whether a role can be used only with a second factor.
func RequiresTOTP(r fsm.Reader, role operation.Role) bool {
	required := RequireTOTP.Get(r, 0)
	return required == "all" && role != "" || required == "administrators" && role == operation.Administrator
}

// PasswordSuffices reports whether a user can use a role without a second factor.
func PasswordSuffices(r fsm.Reader, name string, role operation.Role) bool {
	return !RequiresTOTP(r, role) && !TOTPOf(r, name).Enrolled()
}

// IsClientAdmin reports whether a user has administrator rights in XMPP clients, whose logins cannot present a second factor.
func IsClientAdmin(r fsm.Reader, u user.User) bool {
	return u.Admin && PasswordSuffices(r, u.Name, operation.Administrator)
}

// EnrollEntry enrolls a second factor. step is that of the code which confirmed it.
func EnrollEntry(name string, seed []byte, step int64) *log.Entry {
	return log.New(log.TOTPChange, &rolespb.TOTPChange{User: fsm.Text(name), Action: rolespb.TOTPChange_ENROLL, Seed: seed, Step: step})
}

// AttemptEntry consumes the code of a time step, or counts a wrong code if step is 0. It fails with Forbidden during
// a lockout, whatever the code, and with Conflict for a used code.
func AttemptEntry(name string, seed []byte, step int64) *log.Entry {
	return log.New(log.TOTPChange, &rolespb.TOTPChange{User: fsm.Text(name), Seed: seed, Step: step})
}

// RemoveTOTPEntry removes a second factor and its lockout.
func RemoveTOTPEntry(name string) *log.Entry {
	return log.New(log.TOTPChange, &rolespb.TOTPChange{User: fsm.Text(name), Action: rolespb.TOTPChange_REMOVE})
}

func changeTOTP(tx *fsm.Tx, body *rolespb.TOTPChange) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "totp.change", body.User, text) }
	row := TOTPTable.Value(tx, body.User)
	switch enroll := body.Action == rolespb.TOTPChange_ENROLL; {
	case !user.Exists(tx, body.User):
		return refuse(fault.NotFound, "there is no such user")
	case enroll && len(row.Seed) > 0:
		return refuse(fault.NotAcceptable, "this user already has a second factor")
	case enroll && len(body.Seed) != SeedSize:
		return refuse(fault.BadRequest, "the seed has the wrong size")
	case enroll:
		row = &rolespb.TOTPRow{Seed: body.Seed, Generation: tx.Index(), LastStep: body.Step}
	case len(row.Seed) == 0:
		return refuse(fault.NotFound, "this user has no second factor")
	case body.Action == rolespb.TOTPChange_REMOVE:
		row = &rolespb.TOTPRow{Generation: tx.Index()}
	case !bytes.Equal(row.Seed, body.Seed):
		return refuse(fault.Gone, "the second factor was replaced: log in again")
	case tx.Time().Unix() < row.LockedUntil:
		return refuse(fault.Forbidden, "the second factor is locked out")
	case body.Step == 0:
		row.Failures++
		if row.Failures >= MaxFailures {
			row.LockedUntil = tx.Time().Add(lockout(row)).Unix()
		}
	case body.Step <= row.LastStep:
		return refuse(fault.Conflict, "the code was already used")
	default:
		row.LastStep, row.Failures, row.LockedUntil = body.Step, 0, 0
	}
	TOTPTable.Put(tx, body.User, row)
	return nil
}

// redateLockouts has a lockout last no longer than if it began now.
func redateLockouts(tx *fsm.Tx, now time.Time) (bool, error) {
	TOTPTable.Range(tx).Update(tx, func(row *rolespb.TOTPRow) bool {
		return row.Failures >= MaxFailures && fsm.Lower(now.Add(lockout(row)).Unix(), &row.LockedUntil)
	})
	return false, nil
}

func lockout(row *rolespb.TOTPRow) time.Duration {
	return min(firstLockout<<min(row.Failures-MaxFailures, 16), maxLockout)
}
