package scale

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Verification is the final state of the clients.
type Verification struct {
	Stuck    int      `json:"stuck"` // offline, missing from a room, or the final ping is unanswered
	Sampled  int      `json:"presence_sampled"`
	Wrong    int      `json:"presence_wrong"` // sampled clients with a wrong view of a contact
	Examples []string `json:"examples,omitempty"`
}

func (v *Verification) add(o Verification) {
	v.Stuck += o.Stuck
	v.Sampled += o.Sampled
	v.Wrong += o.Wrong
	v.Examples = append(v.Examples, o.Examples[:min(len(o.Examples), maxExamples-len(v.Examples))]...)
}

// expectation is the true presence. Users not listed are available without a status.
type expectation struct{ Status map[int]string }

// unavailable stands for the status of a user who is logged out.
const unavailable = "(unavailable)"

func (s *session) verify(want *expectation) Verification {
	s.Lock()
	defer s.Unlock()
	switch {
	case s.LoggedOut():
		return Verification{}
	case !s.Online() || s.pinging:
		return Verification{Stuck: 1, Examples: []string{fmt.Sprintf("%s is stuck (online: %t)", account(s.user).JID(), s.Online())}}
	case slices.ContainsFunc(slices.Collect(maps.Values(s.rooms)), func(o *occupant) bool { return !o.joined }):
		return Verification{Stuck: 1, Examples: []string{account(s.user).JID() + " is not in all of its rooms"}}
	case s.view == nil:
		return Verification{}
	}
	statuses := map[string][]string{} // by bare JID, because Bind 2 extends the resource
	for full, status := range s.view {
		if bare, _, ok := strings.Cut(full, "/"+resource); ok {
			statuses[bare] = append(statuses[bare], status)
		} else if bare, ok := strings.CutSuffix(full, composedResource); ok { // wrong, because every call has ended
			statuses[bare] = append(statuses[bare], status)
		}
	}
	for _, contact := range append(s.pool.teams.colleagues(s.user), s.pool.rosters(s.user)...) {
		jid := account(contact).JID()
		got := strings.Join(statuses[jid], " and ")
		if statuses[jid] == nil {
			got = unavailable
		}
		if got != want.Status[contact] {
			return Verification{Sampled: 1, Wrong: 1,
				Examples: []string{fmt.Sprintf("%s sees %s with status %q instead of %q", account(s.user).JID(), jid, got, want.Status[contact])}}
		}
	}
	return Verification{Sampled: 1}
}

// verify runs after the traffic has stopped. It logs out every tenth chatting user, so that stale available
// presence is detected as well as lost presence.
func (r *run) verify(ctx context.Context) error {
	r.logf("== verifying messages, sessions and presence")
	if err := r.drain(ctx, 0); err != nil {
		return err
	}
	if r.posts > 0 { // the room must still reach everyone after the later phases
		if err := ignoreTimeout(r.talk(ctx)); err != nil {
			return err
		}
		a, end := r.report.AllHands, r.attendance()
		a.Joined, a.Delivered, a.Missing, a.Repeated = end.Joined, end.Delivered, end.Missing, end.Duplicates-a.Duplicates
		if r.report.Killed == "" {
			a.Duplicates, a.Repeated = end.Duplicates, 0
		}
	}
	if err := r.poll(request{Ping: true}); err != nil {
		return err
	}
	want := &expectation{Status: map[int]string{}}
	for i, s := range r.chatters.sessions {
		if i%10 == 0 {
			s.ifOnline(func(s *session) {
				s.status = unavailable
				s.Logout()
			})
		}
		want.Status[s.user] = s.status
	}

	wrong := func() int { return r.report.Clients.Stuck + r.report.Clients.Wrong }
	return ignoreTimeout(r.awaitProgress(ctx, r.Drain, wrong, func() (string, error) {
		err := r.poll(request{Verify: want})
		v := r.clients.Verification
		r.report.Clients = v
		return unless(wrong() == 0, "%d clients stuck, %d with wrong presence", v.Stuck, v.Wrong), err
	}))
}
