package directory

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"muster/feature/identity/groups"
	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/person"
	"muster/internal/rpc"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

// One node reads the groups, and another one when that is gone. It compares them
// with what the log says and writes the difference, so it does not matter who
// read last, or whether two nodes do for a moment. What the directory does not say stays as it is.

var interval = config.Duration("ldap.groups_interval", 5*time.Minute, 10*time.Second, 24*time.Hour, config.Cluster,
	"Interval at which LDAP groups are synchronized.")

const (
	tryAgain      = 30 * time.Second // after a reading that failed
	newcomerPause = 10 * time.Second // between readings because of new accounts
)

// reading is how the node that reads the groups fares.
type reading struct {
	wake   jobs.Signal // something may have to be done
	mu     sync.Mutex
	here   bool   // this node does it
	now    bool   // somebody wants it to be done at once
	agreed bool   // and whoever that is agrees to any number of people who leave
	held   string // why removals await confirmation; it outlasts readings that fail
	Progress
}

// Progress is how reading the groups goes.
type Progress struct {
	Node    string    `json:"node,omitempty"`
	State   string    `json:"state"` // as below
	People  int       `json:"people"`
	Groups  int       `json:"groups"`
	Changed int       `json:"changed,omitempty"` // groups that are not as the log has them
	Written int       `json:"written,omitempty"` // and those of them that are again
	Last    time.Time `json:"last,omitzero"`     // when all was as the directory has it
	Problem string    `json:"problem,omitempty"`
	Since   time.Time `json:"since,omitzero"` // of the problem

	Requested bool `json:"requested,omitempty"` // an administrator's request has not begun yet
}

// The states of a reading.
const (
	off    = "off"
	reads  = "reading"
	writes = "writing"
	waits  = "waiting" // for the next time
)

func (r *reading) set(change func(p *Progress)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.Progress)
}

// trouble notes why a reading did not succeed; nil: it did.
func (r *reading) trouble(err error) {
	r.set(func(p *Progress) {
		p.State = waits
		if p.Problem == r.held { // a failure after it is a new one
			p.Problem = ""
		}
		switch {
		case err == nil:
			p.Problem, p.Since, p.Last = "", time.Time{}, time.Now()
		case p.Problem == "":
			p.Since = time.Now()
			fallthrough
		default:
			p.Problem = fault.Public(err)
		}
	})
}

// written notes the outcome of Plan.Write.
func (r *reading) written(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		if r.Problem == r.held {
			r.Problem = ""
		}
		r.held = ""
	case groups.AwaitsConfirmation(err):
		r.held = fault.Public(err)
		r.Problem = r.held
	}
}

// wish asks for a reading at once.
func (r *reading) wish(agreed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now, r.agreed = true, r.agreed || agreed
	r.Requested = true
	r.wake.Send()
}

func (r *reading) take() (now, agreed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, agreed = r.now, r.agreed
	r.now, r.agreed = false, false
	return now, agreed
}

// groupSchedule decides when the groups are synchronized.
type groupSchedule struct {
	*Feature
	wanted     string    // the group settings at the last attempt; "": synchronization is off
	next, soon time.Time // of the next attempt: as scheduled, and if there are new accounts
	failed     bool      // the last attempt did
}

// unknownGroups differs from all group settings, because the groups of a removed setting may still have to be deleted.
const unknownGroups = "?"

// groupsJob returns the job that synchronizes LDAP groups. After a failure, the runner calls it at the earliest time
// that an attempt can be due.
func (f *Feature) groupsJob() router.Job {
	s := new(groupSchedule)
	return router.Job{Name: "directory", Step: s.step, Pause: s.untilDue, FirstRetry: newcomerPause, MaxRetry: newcomerPause,
		Wake: f.reading.wake, Tables: []fsm.AnyTable{config.SettingTable}, OwnAlarm: true,
		Begin: func() func() {
			*s = groupSchedule{Feature: f, wanted: unknownGroups}
			f.reading.set(func(p *Progress) { *p = Progress{State: off, Node: f.nodeName()} })
			f.isReader(f.client != nil)
			return func() { f.isReader(false) }
		}}
}

func (s *groupSchedule) untilDue(time.Duration) time.Duration {
	if s.client == nil || s.wanted == "" {
		return 0 // until the job is woken
	}
	return max(time.Until(s.next), time.Nanosecond)
}

func (s *groupSchedule) step(ctx context.Context) (bool, error) {
	if s.client == nil {
		return false, nil
	}
	now, agreed := s.reading.take()
	text := s.client.GroupsWanted()
	if latest := time.Now().Add(s.router.Live().Duration(interval)); latest.Before(s.next) { // the interval was shortened
		s.next = latest
	}
	if s.newcomers.Swap(false) && s.soon.Before(s.next) {
		s.next = s.soon
	}
	if text == s.wanted && !now && (text == "" || time.Now().Before(s.next)) {
		return false, jobs.ErrSkipped
	}
	s.wanted = unknownGroups                                  // so that a panic is retried
	err := s.read(ctx, text != "", now, agreed || text == "") // whoever switches them off wants them gone
	err = cmp.Or(err, s.report(ctx, err))
	s.reading.trouble(err)
	pause := s.router.Live().Duration(interval)
	if err != nil && !fault.Is(err, fault.TooLarge) {
		pause = min(pause, tryAgain)
	}
	s.wanted, s.next, s.soon = text, time.Now().Add(pause), time.Now().Add(newcomerPause)
	if text == "" {
		s.reading.set(func(p *Progress) { *p = Progress{State: off, Node: p.Node, Problem: p.Problem, Since: p.Since} })
		if err != nil {
			s.wanted = unknownGroups
		}
	}
	if groups.AwaitsConfirmation(err) { // the job has done all that it may
		return false, nil
	}
	return false, err
}

func (f *Feature) isReader(yes bool) {
	f.reading.mu.Lock()
	defer f.reading.mu.Unlock()
	f.reading.here, f.reading.held = yes, ""
}

// read makes the stored groups equal to those in LDAP; with synchronization off, there are none.
func (f *Feature) read(ctx context.Context, on, anew, agreed bool) error {
	began := f.router.State().Index()
	var reported []person.Group
	if on {
		f.reading.set(func(p *Progress) { p.State, p.People, p.Groups, p.Requested = reads, 0, 0, f.reading.now })
		var err error
		reported, err = f.client.ReadGroups(ctx, config.Domains(f.router.State()), f.reused.Swap(false) || anew, func(people, groups int) {
			f.reading.set(func(p *Progress) { p.People, p.Groups = people, groups })
		})
		if err != nil {
			return err
		}
		if err := f.checkPrimaryLeavers(ctx, reported); err != nil {
			return err
		}
	}
	plan := f.userGroups.Compare(f.router.State(), state.LDAP, reported, agreed)
	plan.SpareNewcomers(f.router.State(), began)
	f.reading.set(func(p *Progress) { p.State, p.Changed, p.Written = writes, plan.Changes(), 0 })
	err := plan.Write(ctx, f.router, "muster ldap sync-groups --agree", func(written int) { f.reading.set(func(p *Progress) { p.Written = written }) })
	f.reading.written(err)
	if err != nil {
		return err
	}
	var oversized []string
	for _, g := range state.All(f.router.State()) {
		if g.Oversized && g.Source() == state.LDAP {
			oversized = append(oversized, g.Name)
		}
	}
	if len(oversized) > 0 {
		return fault.New(fault.TooLarge, "directory.groups", "", textDirectoryGroupsTooLarge.Text(state.MaxRosterMembers, strings.Join(oversized[:min(len(oversized), 5)], ", ")))
	}
	return nil
}

// report records a failure that has outlasted one retry, or its end. The limits of rosters do not affect memberships.
func (s *groupSchedule) report(ctx context.Context, err error) error {
	if fault.Is(err, fault.TooLarge) || err == nil {
		s.failed = false
		return groups.ReportSource(ctx, s.router, state.LDAP, nil)
	}
	if !s.failed {
		s.failed = true
		return nil
	}
	return groups.ReportSource(ctx, s.router, state.LDAP, err)
}

// accountChanged has the groups read soon when somebody gets an account: the person may be in some.
func (f *Feature) accountChanged(ch fsm.Change) {
	if ch.Before == nil && ch.After != nil {
		if _, reused := user.PreviousHolder(f.router.State(), user.Table.KeyOf(ch)); reused {
			f.reused.Store(true)
		}
		f.readSoon(ch)
	}
}

func (f *Feature) readSoon(fsm.Change) {
	f.newcomers.Store(true)
	f.reading.wake.Send()
}

func (f *Feature) groupAlarms() (all []health.Alarm) {
	r := &f.reading
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held != "" {
		all = append(all, alarmRemovals.Alarm(textRemovalsHeld.Text(r.held)))
	}

	failing := r.here && r.Problem != "" && r.Problem != r.held
	if failing && time.Since(r.Since) >= tryAgain { // before that, the next try may do
		all = append(all, alarmGroups.AlarmSince(r.Since, textDirectoryGroups.Text(r.Problem)))
	}
	return all
}

// askReading asks a node how it reads the groups, or with an order to read them now.
const askReading rpc.Node[*order, *Progress] = "directory.reading"

type order struct{ Agreed bool }

func (f *Feature) answerReading(o *order) *Progress {
	f.reading.mu.Lock()
	here, progress := f.reading.here, f.reading.Progress
	f.reading.mu.Unlock()
	if !here {
		return nil
	}
	if o != nil {
		f.reading.wish(o.Agreed)
	}
	return &progress
}
