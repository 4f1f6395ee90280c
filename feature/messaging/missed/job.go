package missed

import (
	"context"
	"fmt"
	"maps"
	"net/mail"
	"slices"
	"strings"
	"time"

	"muster/feature/messaging/inbox"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/push/alert"
	"muster/feature/presence/choices"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/email"
	"muster/internal/jid"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/router"
)

const (
	roundPause       = time.Minute
	usersPerStep     = 500
	emailInterval    = time.Hour       // between two emails to one user, and until a refused one is tried again
	deferralPause    = 5 * time.Minute // until the second attempt after a 4xx reply; the usual delay of greylisting
	maxAge           = 7 * 24 * time.Hour
	maxLag           = time.Hour
	refusalsForAlarm = 10

	// exchangeOnlineRate is 8,640 emails a day. That leaves the alarms 1,360 of their mailbox's 10,000 recipients.
	exchangeOnlineRate = 6

	sentNode = pubsub.PrivateNode(choices.Namespace + ":email")
	sentItem = "sent"
)

// sweep is the job's state on the node that runs it. A successor needs none of it.
type sweep struct {
	*Feature
	began    time.Time
	users    map[string]*visit
	activity inbox.Activity

	from        string // the user with whom the round continues
	round       int
	lateInRound bool
	unaddressed int64 // users so far in this round

	nextEmail  time.Time // by the rate
	refusals   int       // in a row
	unrecorded jid.JID   // whose last email is not in the log yet
}

// visit is what the job has learned about one user.
type visit struct {
	round    int
	created  time.Time // of the account
	jid      jid.JID
	revision uint64    // of the account, which was active and had an email address
	present  time.Time // when the user was last seen present, or may have been
	next     time.Time // before which no email can be due
	settled  uint64    // the user's activity when nothing was missed
	last     sent

	deferred bool // the mail server has deferred an email since the last one that it accepted
}

// sent is a user's last email.
type sent struct {
	at      time.Time
	through time.Time // of its newest message
}

func (f *Feature) job() router.Job {
	s := &sweep{Feature: f}
	begin := func() (end func()) {
		s.reset()
		return s.reset
	}
	return router.Job{Name: "missed-email", Every: roundPause, MaxRetry: 5 * time.Minute, Begin: begin, Step: s.step, AfterRestore: true}
}

func (s *sweep) reset() {
	*s = sweep{Feature: s.Feature, began: time.Now(), users: map[string]*visit{}}
	s.late.Store(false)
	s.refusal.Store(nil)
	s.withoutAddress.Store(0)
}

func (s *sweep) step(ctx context.Context) (more bool, err error) {
	if err := s.record(ctx); err != nil {
		return false, err
	}
	if !s.r.Live().Bool(setEnabled) {
		s.reset()
		return false, nil
	}
	if _, err := s.server.Sender(); err != nil {
		return false, fault.New(fault.NotAcceptable, "missed-email", "", "chat.email is on, but "+err.Error())
	}

	accounts := make([]user.User, 0, usersPerStep+1)
	user.Scan(s.r.State(), "", s.from, func(u user.User) bool {
		accounts = append(accounts, u)
		return len(accounts) <= usersPerStep
	})

	floor := enabledAt(s.r.State())
	for i, account := range accounts {
		s.from = account.Name
		if i == usersPerStep {
			return true, nil
		}
		if err := s.serve(ctx, account, floor); err != nil {
			return false, err
		}
	}

	unaddressed := s.unaddressed
	if s.endRound(); unaddressed > 0 && len(s.users) == 0 {
		return false, fault.New(fault.NotAcceptable, "missed-email", "", "chat.email is on, but no active user has an email address")
	}
	return false, nil
}

func (s *sweep) endRound() {
	s.late.Store(s.lateInRound)
	s.withoutAddress.Store(s.unaddressed)
	maps.DeleteFunc(s.users, func(_ string, v *visit) bool { return v.round != s.round })
	s.from, s.lateInRound, s.unaddressed = "", false, 0
	s.round++
}

// serve sends a user's email if one is due. An error keeps the round at this user.
func (s *sweep) serve(ctx context.Context, account user.User, floor time.Time) error {
	v := s.visitOf(account)
	if v == nil {
		return nil
	}

	u := v.jid
	if s.isPresent(u) {
		v.present = time.Now()
		v.next = v.present.Add(choices.MinEmailDelay)
	}
	if time.Now().Before(v.next) || !s.r.Live().Bool(setEnabled) || !s.isDue(u, v) {
		return nil
	}

	all := s.missed(ctx, u, v, floor)
	if len(all) == 0 {
		return nil
	}
	if err := s.send(ctx, u, v, all); err != nil {
		return err
	}
	return pause.For(ctx, time.Until(s.nextEmail)) // afterwards, so that no email waits with outdated content
}

// visitOf counts an account in this round. It returns nil for one that gets no email.
func (s *sweep) visitOf(account user.User) *visit {
	v := s.users[account.Name]
	if v != nil && v.revision == account.Revision && v.created.Equal(account.Created) {
		v.round = s.round
		return v
	}

	u, err := jid.Parse(account.Name)
	if err != nil || !account.Active() {
		return nil
	}
	if addressOf(account) == "" {
		s.unaddressed++
		return nil
	}

	if v == nil || !v.created.Equal(account.Created) {
		v = &visit{created: account.Created, jid: u, present: s.began, next: time.Now()}
		s.users[account.Name] = v
	}
	v.round, v.revision = s.round, account.Revision
	return v
}

func (s *sweep) isPresent(u jid.JID) bool {
	return slices.ContainsFunc(s.r.PresenceStore().Rows(u), alert.Present)
}

// addressOf returns the account's email address if it is verified and plain ASCII, and otherwise "".
func addressOf(account user.User) string {
	address := account.LoginEmail()
	parsed, err := mail.ParseAddress(address)
	if err != nil || parsed.Address != address || strings.ContainsFunc(address, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return ""
	}
	return address
}

// isDue makes the checks that need no conversation list. If it returns false, it has set the time of the next visit.
func (s *sweep) isDue(u jid.JID, v *visit) bool {
	now := time.Now()
	if earliest := v.present.Add(choices.MinEmailDelay); now.Before(earliest) {
		v.next = earliest
		return false
	}
	if s.activity.Last(s.r.State(), s.r.Messages(), u) == v.settled {
		v.next = now.Add(choices.MinEmailDelay)
		return false
	}

	choice, stored := s.choices.EmailOf(s.r.State(), u), s.lastSent(u)
	v.last = sent{latest(v.last.at, stored.at), latest(v.last.through, stored.through)}

	if earliest := latest(v.present.Add(choice.Delay), v.last.at.Add(emailInterval)); now.Before(earliest) {
		v.next = earliest
		return false
	}
	if choice.Never {
		v.next = now.Add(choices.MinEmailDelay)
		return false
	}
	if _, paused := s.rule.Of(u); paused {
		v.next = now
		return false
	}
	return true
}

// missed returns what an email would list now. If that is nothing, it has set the time of the next visit.
func (s *sweep) missed(ctx context.Context, u jid.JID, v *visit, floor time.Time) []conversation {
	now, choice := time.Now(), s.choices.EmailOf(s.r.State(), u)
	activity := s.activity.Last(s.r.State(), s.r.Messages(), u)
	all, err := s.unread(ctx, u, latest(floor, v.created, v.last.through, choice.Published, now.Add(-maxAge)))
	if err != nil { // the home node is failing over, and the next round asks again
		s.noteLag(v)
		return nil
	}
	if len(all) == 0 {
		v.settled, v.next = activity, now.Add(choices.MinEmailDelay)
		return nil
	}

	oldest := slices.MinFunc(all, func(a, b conversation) int { return a.Oldest.Compare(b.Oldest) }).Oldest
	if due := oldest.Add(choice.Delay); now.Before(due) {
		v.next = due
		return nil
	}
	return all
}

func (s *sweep) noteLag(v *visit) {
	if time.Since(v.next) > maxLag {
		s.lateInRound = true
		s.late.Store(true)
	}
}

func (s *sweep) send(ctx context.Context, u jid.JID, v *visit, all []conversation) error {
	account, _ := user.Get(s.r.State(), u.String())
	from, err := s.server.Sender()
	base, found := chatURL(s.r.State())
	if !found {
		err = fault.New(fault.NotAcceptable, "missed-email", "", "the web chat's URL is not known; set chat.address")
	}
	sameAccount := account.Created.Equal(v.created) // the step has read it before the pauses of earlier emails
	if err != nil || !sameAccount || !account.Active() || addressOf(account) == "" {
		return err
	}

	s.noteLag(v)
	through := slices.MaxFunc(all, func(a, b conversation) int { return a.Newest.Compare(b.Newest) }).Newest
	e := letter{from: from, to: addressOf(account), user: u, chat: base, language: s.choices.EmailOf(s.r.State(), u).Language, through: through, conversations: all}
	s.nextEmail = time.Now().Add(time.Minute / time.Duration(s.rate()))
	err = s.system.Do(ctx, func(ctx context.Context, _ string) error { return s.server.Send(ctx, e.to, e.compose()) })

	switch outside.ClassOf(err) {
	case outside.OK:
		s.sent.Add(1)
		s.refusals = 0
		s.refusal.Store(nil)
		v.deferred = false
		v.last, v.next, s.unrecorded = sent{time.Now(), through}, time.Now().Add(emailInterval), u
		return s.record(ctx)
	case outside.Refused:
		if email.Deferred(err) && !v.deferred {
			v.deferred, v.next = true, time.Now().Add(deferralPause)
			return nil
		}
		s.noteRefusal(u, err)
		v.next = time.Now().Add(emailInterval)
		return nil
	}
	return err
}

// rate returns the maximum number of emails per minute. It needs no count, so it also holds across failovers.
func (f *Feature) rate() int64 {
	rate := f.r.Live().Int(setRate)
	if slices.ContainsFunc(f.server.Config().Servers, email.IsExchangeOnline) {
		return min(rate, exchangeOnlineRate)
	}
	return rate
}

func (s *sweep) noteRefusal(u jid.JID, err error) {
	reply := fmt.Sprintf("%.300s", fault.Public(err))
	s.r.Logger().Info("missed_email_refused", "user", u, "error", reply)
	s.refused.Add(1)
	if s.refusals++; s.refusals >= refusalsForAlarm {
		s.refusal.Store(&reply)
	}
}

// record commits the last email. If the state machine rejects that, as for a deleted user, this node's memory has to do.
func (s *sweep) record(ctx context.Context) error {
	v := s.users[s.unrecorded.String()]
	if v == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := s.r.Proposer().Propose(ctx, sentNode.PublishEntry(s.r.State(), s.unrecorded, sentItem, throughItem(sentItem, v.last.through))); err != nil {
		return err
	}

	s.unrecorded = jid.JID{}
	return nil
}

func (s *sweep) lastSent(u jid.JID) sent {
	xml, published := sentNode.Item(s.r.State(), u, sentItem)
	return sent{published, throughOf(xml)}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
