package directory

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/identity/directory/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/person"
	"muster/log"
	"muster/monitor"
	"muster/router"
	"muster/router/jobs"
)

// One node reads the groups, and another one when that is gone. It compares them
// with what the log says and writes the difference, so it does not matter who
// read last, or whether two nodes do for a moment. What the directory does not say stays as it is.

var interval = config.Duration("directory.groups_interval", 5*time.Minute, 10*time.Second, 24*time.Hour, config.Cluster,
	"Interval at which LDAP groups are synchronized.")

const (
	tryAgain      = 30 * time.Second // after a reading that failed
	newcomerPause = 10 * time.Second // between readings because of new accounts
	fewMoves      = 20               // people who may leave groups at once, however few there are
	mostLeaving   = 5                // one of so many may
	maxBatch      = 20               // groups in one record of the log
)

// reading is how the node that reads the groups fares.
type reading struct {
	wake   jobs.Signal // something may have to be done
	mu     sync.Mutex
	here   bool // this node does it
	now    bool // somebody wants it to be done at once
	agreed bool // and whoever that is agrees to any number of people who leave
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

// wish asks for a reading at once.
func (r *reading) wish(agreed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now, r.agreed = true, r.agreed || agreed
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
}

// unknownGroups differs from all group settings, because the groups of a removed setting may still have to be deleted.
const unknownGroups = "?"

// groupsJob returns the job that synchronizes LDAP groups. After a failure, the runner calls it at the earliest time
// that an attempt can be due.
func (f *Feature) groupsJob() router.Job {
	s := new(groupSchedule)
	return router.Job{Name: "directory", Step: s.step, Pause: s.untilDue, FirstRetry: newcomerPause, MaxRetry: newcomerPause,
		Wake: f.reading.wake, Tables: []*fsm.Table{config.SettingTable}, OwnAlarm: true,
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
	if s.newcomers.Swap(false) && s.soon.Before(s.next) {
		s.next = s.soon
	}
	if text == s.wanted && !now && (text == "" || time.Now().Before(s.next)) {
		return false, jobs.ErrSkipped
	}
	s.wanted = unknownGroups                                  // so that a panic is retried
	err := s.read(ctx, text != "", now, agreed || text == "") // whoever switches them off wants them gone
	s.reading.trouble(err)
	pause := s.router.Live().Duration(interval)
	if err != nil {
		pause = min(pause, tryAgain)
	}
	s.wanted, s.next, s.soon = text, time.Now().Add(pause), time.Now().Add(newcomerPause)
	if text == "" {
		s.reading.set(func(p *Progress) { *p = Progress{State: off, Node: p.Node, Problem: p.Problem, Since: p.Since} })
		if err != nil {
			s.wanted = unknownGroups
		}
	}
	return false, err
}

func (f *Feature) isReader(yes bool) {
	f.reading.mu.Lock()
	defer f.reading.mu.Unlock()
	f.reading.here = yes
}

// read brings the log up to the directory's groups; without any it has none.
func (f *Feature) read(ctx context.Context, on, anew, agreed bool) error {
	var groups []person.Group
	if on {
		f.reading.set(func(p *Progress) { p.State, p.People, p.Groups = reads, 0, 0 })
		var err error
		groups, err = f.client.ReadGroups(ctx, config.Domains(f.router.State()), anew, func(people, groups int) {
			f.reading.set(func(p *Progress) { p.People, p.Groups = people, groups })
		})
		if err != nil {
			return err
		}
	}
	d := compare(f.router.State(), groups)
	if !agreed && d.left > fewMoves && d.left*mostLeaving > d.members {
		return fault.New(fault.Conflict, "directory.groups", "", textDirectoryGroupsLosses.Text(d.left, d.members))
	}
	f.reading.set(func(p *Progress) { p.State, p.Changed, p.Written = writes, len(d.entries), 0 })
	for batch := range slices.Chunk(d.entries, maxBatch) {
		if err := f.router.Propose(ctx, batch...); err != nil {
			return err
		}
		f.reading.set(func(p *Progress) { p.Written += len(batch) })
	}
	if len(d.tooMany) > 0 {
		return fault.New(fault.TooLarge, "directory.groups", "", textDirectoryGroupsTooLarge.Text(state.MaxMembers, strings.Join(d.tooMany[:min(len(d.tooMany), 5)], ", ")))
	}
	return nil
}

// difference is what has to be written.
type difference struct {
	entries []*log.Entry // one for each group that changed
	members int          // places in groups that there are
	left    int          // of which so many are lost
	tooMany []string     // groups that are too large
}

// compare returns how the log's groups differ from the directory's. Who has no account is not in them.
func compare(r fsm.Reader, groups []person.Group) (d difference) {
	old := map[string]state.Group{}
	places := map[string]int{} // of each person
	state.Scan(r, func(g state.Group) bool {
		if g.IsLocal() {
			for _, who := range g.Members {
				places[who]++
			}
			return true
		}
		old[g.ID] = g
		d.members += len(g.Members)
		return true
	})
	for _, g := range groups {
		have := old[g.ID]
		delete(old, g.ID)
		if g.TooMany {
			d.tooMany = append(d.tooMany, g.Name)
			continue
		}
		var members []string
		for _, who := range g.People {
			if address := who.String(); user.Exists(r, address) && places[address] < state.MaxGroups {
				members = append(members, address)
			}
		}
		slices.Sort(members)
		members = slices.Compact(members)
		if len(members) > state.MaxMembers {
			d.tooMany = append(d.tooMany, g.Name)
			continue
		}
		for _, who := range members {
			places[who]++
		}
		d.change(have, g.ID, g.Name, members)
	}
	for _, id := range sorted(old) {
		d.change(old[id], id, old[id].Name, nil)
	}
	return d
}

// change adds the entry that makes a group of the log what it is to be.
func (d *difference) change(old state.Group, id, name string, members []string) {
	next := state.Group{Members: members}
	joined := slices.DeleteFunc(slices.Clone(members), old.Has)
	left := slices.DeleteFunc(slices.Clone(old.Members), next.Has)
	if len(joined)+len(left) > 0 || len(members) > 0 && old.Name != name {
		d.left += len(left)
		d.entries = append(d.entries, state.ChangeEntry(id, name, joined, left))
	}
}

func sorted(groups map[string]state.Group) []string {
	ids := make([]string, 0, len(groups))
	for id := range groups { // order: sorted below
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// accountChanged has the groups read soon when somebody gets an account: the person may be in some.
func (f *Feature) accountChanged(ch fsm.Change) {
	if ch.Before == nil && ch.After != nil {
		f.newcomers.Store(true)
		f.reading.wake.Send()
	}
}

func (f *Feature) groupAlarms() []monitor.Alarm {
	f.reading.mu.Lock()
	defer f.reading.mu.Unlock()
	if !f.reading.here || f.reading.Problem == "" || time.Since(f.reading.Since) < tryAgain {
		return nil // the next try may do
	}
	return []monitor.Alarm{{Name: alarmGroups, Severity: monitor.Warning, Since: f.reading.Since,
		Reason: textDirectoryGroups.Text(f.reading.Problem)}}
}

// askReading asks a node how it reads the groups, or with a body to read them now.
const askReading = "directory.reading"

type order struct{ Agreed bool }

func (f *Feature) answerReading(body []byte) []byte {
	f.reading.mu.Lock()
	here, progress := f.reading.here, f.reading.Progress
	f.reading.mu.Unlock()
	if !here {
		return nil
	}
	var o order
	if len(body) > 0 && json.Unmarshal(body, &o) == nil {
		f.reading.wish(o.Agreed)
	}
	out, _ := json.Marshal(progress) // texts, times and numbers
	return out
}
