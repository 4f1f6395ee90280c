package user_test

import (
	"testing"

	"muster/fsm/user"
)

func TestSummarizeAgreesWithGet(t *testing.T) {
	r := rig(t)
	r.Must(user.CreateEntry(user.User{Name: "li@example.com", Presence: true, DisplayName: "李 Wei", Email: "w@example.com", SHA256: verifier(32), SHA1: verifier(20)}),
		user.CreateEntry(user.User{Name: "plain@example.com", IM: true}))
	for _, name := range []string{"li@example.com", "plain@example.com", "nobody@example.com"} {
		u, exists := user.Get(r.M, name)
		want := user.Summary{Presence: u.Presence, DisplayName: u.DisplayName, Revision: u.Revision}
		if got, ok := user.Summarize(r.M, name); got != want || ok != exists {
			t.Errorf("%s: %+v, %v; want %+v, %v", name, got, ok, want, exists)
		}
		if got, ok := user.StatusOf(r.M, name); got != u.Status() || ok != exists {
			t.Errorf("%s: the status is %v, %v; want %v", name, got, ok, u.Status())
		}
	}
}
