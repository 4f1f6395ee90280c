package state_test

import (
	"bytes"
	"testing"
	"time"

	"muster/feature/identity/roles/state"
	"muster/fsm/user"
	"muster/internal/fault"
)

func TestTOTP(t *testing.T) {
	r := rig(t)
	seed, other := bytes.Repeat([]byte{1}, state.SeedSize), bytes.Repeat([]byte{2}, state.SeedSize)
	r.Refused(state.EnrollEntry("nobody@example.com", seed, 10), fault.NotFound)
	r.Must(state.EnrollEntry(alice, seed, 10))
	r.Refused(state.EnrollEntry(alice, other, 11), fault.NotAcceptable)
	r.Refused(state.AttemptEntry(alice, other, 11), fault.Gone)
	r.Refused(state.AttemptEntry(alice, seed, 10), fault.Conflict)
	r.Must(state.AttemptEntry(alice, seed, 0), state.AttemptEntry(alice, seed, 12))
	r.Refused(state.AttemptEntry(alice, seed, 11), fault.Conflict)
	if state.IsClientAdmin(r.M, user.User{Name: alice, Admin: true}) {
		t.Error("an enrolled administrator has rights in XMPP clients")
	}

	for range state.MaxFailures { // the correct code has reset the counter
		r.Must(state.AttemptEntry(alice, seed, 0))
	}
	r.Refused(state.AttemptEntry(alice, seed, 13), fault.Forbidden)
	r.Refused(state.AttemptEntry(alice, seed, 0), fault.Forbidden)
	locked := state.TOTPOf(r.M, alice)
	for i := 0; i < 100 && state.TOTPOf(r.M, alice).Failures == locked.Failures; i++ { // each record advances the rig's clock
		r.Apply(state.AttemptEntry(alice, seed, 0))
	}
	if got := state.TOTPOf(r.M, alice).LockedUntil.Sub(locked.LockedUntil); got != 2*time.Minute {
		t.Errorf("the second lockout lasts %s", got)
	}

	r.Must(state.RemoveTOTPEntry(alice))
	if got := state.TOTPOf(r.M, alice); got.Enrolled() || got.Failures != 0 || got.Generation <= locked.Generation {
		t.Errorf("after the removal: %+v", got)
	}
	r.Must(state.EnrollEntry(alice, other, 1), user.EraseEntry(alice), user.CreateEntry(user.User{Name: alice, IM: true}))
	if state.TOTPOf(r.M, alice).Enrolled() {
		t.Error("a new account inherits the second factor")
	}
	r.Verify()
}
