package scale

import (
	"context"
	"fmt"
	"math/bits"
	"slices"
	"time"
)

const (
	allHandsRoom = "all-hands@" + roomService
	postPrefix   = "post-"
	postsPerTalk = 10
	postInterval = 100 * time.Millisecond
)

// Attendance accounts for the all-hands room.
type Attendance struct {
	Attendees     int `json:"attendees"`
	Joined        int `json:"joined"`
	Unanswered    int `json:"unanswered_joins"`
	Refusals      int `json:"refused_joins"`
	ExtraAnswers  int `json:"extra_answers"`
	PresenceBytes int `json:"presence_bytes"`
	Delivered     int `json:"delivered"`
	Missing       int `json:"missing"`
	Duplicates    int `json:"duplicates"`
	Repeated      int `json:"repeated_after_kill"` // permitted: a node's last acknowledgements die with it
}

func (a *Attendance) add(o Attendance) {
	a.Attendees += o.Attendees
	a.Joined += o.Joined
	a.Unanswered += o.Unanswered
	a.Refusals += o.Refusals
	a.ExtraAnswers += o.ExtraAnswers
	a.PresenceBytes += o.PresenceBytes
	a.Delivered += o.Delivered
	a.Duplicates += o.Duplicates
}

// attend returns the session's part of the attendance, after joining if asked to.
func (s *session) attend(join bool) Attendance {
	s.Lock()
	defer s.Unlock()
	if join {
		s.join(allHandsRoom)
	}
	o := s.rooms[allHandsRoom]
	if o == nil {
		return Attendance{}
	}
	a := Attendance{Attendees: 1, Refusals: o.refusals, ExtraAnswers: o.extraAnswers, PresenceBytes: o.bytes,
		Delivered: bits.OnesCount64(o.posts), Duplicates: o.duplicates}
	if o.joined {
		a.Joined = 1
	}
	if o.pending {
		a.Unanswered = 1
	}
	return a
}

// speaker owns the room. No other chatting user attends, so the phase's latency is that of users outside the room.
func (r *run) speaker() *session { return r.chatters.sessions[1] }

// allHands lets all attendees join at once and listen. They stay in the room for the later phases.
func (r *run) allHands(ctx context.Context) error {
	err := r.measure(ctx, "all-hands join", 0, func(ctx context.Context) error {
		if err := r.awaitAttendance(ctx, []int{r.speaker().user}); err != nil {
			return err
		}
		return r.awaitAttendance(ctx, slices.Sorted(slices.Values(r.idle))[:r.AllHands-1])
	})
	if err == nil {
		err = r.measure(ctx, "all-hands chat", r.Settle, r.talk)
	}
	// Later, a room that fails over may repeat a self-presence.
	r.report.AllHands = r.attendance()
	return err
}

func (r *run) attendance() *Attendance {
	a := r.clients.Attendance
	a.Missing = a.Attendees*r.posts - a.Delivered
	return &a
}

// awaitAttendance adds attendees, which are sorted, and waits until all are in the room.
func (r *run) awaitAttendance(ctx context.Context, join []int) error {
	outside := func() int { return r.clients.Attendance.Attendees - r.clients.Attendance.Joined }
	return r.awaitProgress(ctx, r.Timeout, outside, func() (string, error) {
		err := r.poll(request{Join: join, Attendance: true})
		join = nil
		a := r.clients.Attendance
		return unless(a.Joined == a.Attendees, "%d of %d in the room, %d joins unanswered, %d refused", a.Joined, a.Attendees, a.Unanswered, a.Refusals), err
	})
}

// talk posts messages to the full room and waits for them. Those that do not arrive appear in the report.
func (r *run) talk(ctx context.Context) error {
	if err := r.awaitAttendance(ctx, nil); err != nil {
		return err
	}
	for range postsPerTalk {
		s := r.speaker()
		s.Lock()
		s.send(fmt.Appendf(nil, `<message type='groupchat' id='%s%d' to='%s'><body>Item %[2]d</body></message>`, postPrefix, r.posts, allHandsRoom))
		s.Unlock()
		r.posts++
		if err := r.observe(ctx, postInterval); err != nil {
			return err
		}
	}

	missing := func() int { return r.attendance().Missing }
	return ignoreTimeout(r.awaitProgress(ctx, r.Drain, missing, func() (string, error) {
		err := r.poll(request{Attendance: true})
		return unless(missing() == 0, "%d room messages outstanding", missing()), err
	}))
}
