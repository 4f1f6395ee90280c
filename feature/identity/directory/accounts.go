package directory

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/identity/directory/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/log"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

var setAccountsInterval = config.Duration("ldap.accounts_interval", time.Minute, 0, 24*time.Hour, config.Cluster,
	"Interval at which one node polls LDAP for disabled, expired and deleted accounts and changed passwords, and revokes their access. 0: check only suspended users and those with an XMPP session, a push registration or a password from help desk, every 5 minutes.")

var setMatchByName = config.Bool("ldap.match_by_name", false, config.Cluster,
	"Match LDAP entries to accounts by name alone, ignoring objectGUID and entryUUID. Turn it on while you migrate to a new directory. A re-created entry then inherits the account with its data and role.")

// Limits of account polling.
const (
	pollStep       = time.Second     // between checks of the interval
	pollTimeout    = 5 * time.Minute // for one poll of a small cluster
	observeTimeout = 2 * time.Second // for recording an account's state during a login
	recordBatch    = 500             // users per log record
)

// AccountReader reads the state of users' LDAP entries.
type AccountReader interface {
	// Serves reports whether a domain's users may authenticate against LDAP.
	Serves(domain string) bool
	// Polls reports whether the settings allow reading the account state of a domain's users.
	Polls(domain string) bool
	// Accounts returns the state of each user's entry.
	Accounts(ctx context.Context, users []jid.JID) (map[jid.JID]person.Account, error)
}

// polling is the outcome of the last poll, on the node that runs the job.
type polling struct {
	mu      sync.Mutex
	alarms  []health.Alarm
	success time.Time
	unknown string // as AccountReport.Problem
}

// AccountReport is the result of a poll.
type AccountReport struct {
	operation.Sentence
	Problem   string      `json:"problem,omitempty"` // what LDAP did not reveal
	Checked   int         `json:"checked"`
	Pending   int         `json:"pending"` // missing entries that await confirmation
	Suspended []Suspended `json:"suspended"`

	unlisted error // as in selection
}

// Suspended is a user who has no access because of the LDAP entry's status.
type Suspended struct {
	User   string `json:"user"`
	Status string `json:"status"`

	Unreadable bool `json:"unreadable,omitempty"` // LDAP does not reveal whether the entry is still disabled
}

func (f *Feature) recordsAccounts() bool {
	return f.accounts != nil
}

// Follows reports whether the LDAP entries of a domain's users are polled, so that a change there revokes their access.
func (f *Feature) Follows(domain string) bool {
	return f.recordsAccounts() && f.router.Live().Duration(setAccountsInterval) > 0 && f.accounts.Polls(domain)
}

// accountsJob returns the job that synchronizes users and polls their state. It is one job, so that a poll never
// mistakes a user who is being renamed for a missing one.
func (f *Feature) accountsJob() router.Job {
	var lastPoll time.Time
	return router.Job{Name: alarmAccounts.Name, Every: pollStep, MaxRetry: pollStep, Delayed: true, OwnAlarm: true,
		Pause: func(time.Duration) time.Duration { return pause.NextTick(pollStep) },
		Step:  func(ctx context.Context) (bool, error) { return false, f.updateAccounts(ctx, &lastPoll) },
		Begin: func() func() {
			lastPoll = time.Time{}
			f.syncing.reset(true)
			return func() {
				f.syncing.reset(false)
				f.polled(nil, nil)
			}
		}}
}

// updateAccounts runs the synchronization or poll that is due.
func (f *Feature) updateAccounts(ctx context.Context, lastPoll *time.Time) error {
	if f.accounts == nil {
		return nil
	}
	ctx = operation.As(ctx, operation.Caller{Name: "directory", Surface: "system"})
	switch begun, confirmed := f.syncing.begin(f.router.Live().Duration(setUsersInterval)); {
	case begun:
		err := f.syncAndPoll(ctx, confirmed)
		*lastPoll = time.Now()
		return err
	case !slices.ContainsFunc(f.router.IMDomains(), f.accounts.Polls) || !f.recordsAccounts():
		if !f.syncsUsers() {
			f.polled(nil, nil)
			return nil
		}
	case time.Since(*lastPoll) >= cmp.Or(f.router.Live().Duration(setAccountsInterval), connectedInterval):
		*lastPoll = time.Now()
		if report, err := f.poll(ctx, f.scheduledScope(ctx), false, f.syncFirst); report != nil || err != nil {
			f.polled(report, err)
			return err
		}
	}
	return jobs.ErrSkipped
}

// syncAndPoll completes the run that syncing.begin has started. A panic ends it as a failure.
func (f *Feature) syncAndPoll(ctx context.Context, confirmed bool) error {
	run := new(syncRun)
	err := panics.Call(f.router.Logger(), "callback_panicked", func() (err error) {
		run, err = f.syncUsers(ctx)
		report, pollErr := f.poll(ctx, nil, confirmed && err == nil, nil) // access is revoked even if users cannot be listed
		f.polled(report, pollErr)
		return cmp.Or(err, pollErr)
	}, "callback", "job "+alarmAccounts.Name)
	f.syncing.end(run, jobs.Redact(err))
	return err
}

// syncFirst requests a synchronization, if they are scheduled: users whose entry is gone may have been renamed.
func (f *Feature) syncFirst() bool {
	if f.syncsUsers() {
		f.syncing.request(false)
		return true
	}
	return false
}

// poll reads the LDAP entries of the selected users and records the changes. If unusually many entries
// are missing, which suggests a wrong search base or lost permissions, those users keep their access unless confirmed.
// If users have lost their entry and postpone, which may be nil, returns true, they are left alone and the report is nil.
func (f *Feature) poll(ctx context.Context, scope pollScope, confirmed bool, postpone func() bool) (*AccountReport, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeoutFor(user.Count(f.router.State())))
	defer cancel()
	addressing := user.Scheme.Get(f.router.State(), 0)
	s, err := f.readStates(ctx, scope)
	if err != nil {
		return nil, err
	}
	if user.Scheme.Get(f.router.State(), 0) != addressing {
		return nil, fault.New(fault.Unavailable, "directory.poll", "", "the IM address scheme changed during the poll; try again")
	}
	c, pending := accountChanges(s.users, s.states, f.router.Live().Bool(setMatchByName)), 0
	_, held := state.Losses(f.router.State(), time.Now()) // they may be outside the scope
	if held+len(c.missing)+len(c.replaced) > 0 && postpone != nil && postpone() {
		return nil, f.record(ctx, c.others)
	}
	if !confirmed && f.holdsLosses(len(c.missing), c.active+s.unchangedActive) {
		pending, c.missing = len(c.missing), nil
	}
	if err := f.countLosses(ctx, len(c.missing), pending, confirmed); err != nil {
		return nil, err
	}
	if err := f.record(ctx, slices.Concat(c.others, c.replaced, c.missing)); err != nil {
		return nil, err
	}

	f.announceIDs(ctx, s.users, s.states) // after replaced entries are recorded
	return &AccountReport{
		Problem:   describeUnknown(s.names, s.users, s.states, f.router.Live().Bool(setMatchByName)),
		Checked:   len(s.states) + s.unchanged,
		Pending:   pending,
		Suspended: markUnreadable(f.suspendedAfter(s, c.users), s.states),
		unlisted:  s.unlisted,
	}, nil
}

// pollTimeoutFor grows with the cluster, because a poll that cannot finish revokes nobody's access.
func pollTimeoutFor(users int) time.Duration {
	const usersPerTimeout = 10_000
	return pollTimeout * time.Duration(1+users/usersPerTimeout)
}

func (f *Feature) record(ctx context.Context, entries []*log.Entry) error {
	for batch := range slices.Chunk(entries, recordBatch) {
		// A user who was changed or deleted during the poll is left to the next one.
		if err := f.router.Propose(ctx, batch...); err != nil && !fault.Is(err, fault.Stale) && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}

// stateChanges are the entries that record the result of a poll.
type stateChanges struct {
	missing, replaced, others []*log.Entry
	users                     []jid.JID // of these entries
	active                    int       // users with access and a known LDAP entry
}

func accountChanges(users map[jid.JID]user.User, states map[jid.JID]person.Account, byName bool) (c stateChanges) {
	for who, seen := range states { // order: independent entries
		u := users[who]
		if countsAsActive(u) {
			c.active++
		}
		next := nextState(u.Directory, seen, byName)
		if next == u.Directory {
			continue
		}

		c.users = append(c.users, who)
		switch {
		case next.Status == user.DirectoryMissing && u.Active():
			c.missing = append(c.missing, user.DirectoryEntry(u, next))
		case next.Status == user.DirectoryReplaced:
			c.replaced = append(c.replaced, user.DirectoryEntry(u, next))
		default:
			c.others = append(c.others, user.DirectoryEntry(u, next))
		}
	}
	return c
}

func (f *Feature) suspended() []Suspended {
	all := []Suspended{}
	user.ScanAccess(f.router.State(), func(u user.User) {
		if status := u.Directory.Suspension(); status != "" {
			all = append(all, Suspended{User: u.Name, Status: status})
		}
	})
	return all
}

func markUnreadable(all []Suspended, states map[jid.JID]person.Account) []Suspended {
	for i, s := range all {
		a := states[jid.MustParse(s.User)]
		all[i].Unreadable = a.Exists == fact.Yes && a.Blocked() == fact.Unknown
	}
	return all
}

// Observe records the account state that a login read from LDAP, before the login completes. So a session opened
// with a new password is not revoked by the next poll, and a re-enabled user need not wait for it.
func (f *Feature) Observe(ctx context.Context, who jid.JID, seen person.Account) {
	u, ok := user.Get(f.router.State(), who.String())
	next := nextState(u.Directory, seen, f.router.Live().Bool(setMatchByName))
	f.confirmed.byUser.Delete(who.String())
	if !ok || !u.FollowsDirectory() || next == u.Directory || !f.recordsAccounts() {
		return
	}
	ctx, cancel := context.WithTimeout(operation.As(ctx, operation.Caller{Name: "directory", Surface: "system"}), observeTimeout)
	defer cancel()
	if err := f.router.Propose(ctx, user.DirectoryEntry(u, next)); err != nil && !fault.Is(err, fault.Stale) {
		f.router.Logger().Warn("directory_state_not_recorded", "user", u.Name, "error", err)
	}
}

// polled derives the alarms from a poll's outcome. Both arguments are nil while this node does not poll.
func (f *Feature) polled(report *AccountReport, err error) {
	p := &f.polling
	p.mu.Lock()
	defer p.mu.Unlock()
	p.alarms = nil
	warn := func(c health.Condition, reason string) {
		p.alarms = append(p.alarms, c.Alarm(reason))
	}
	switch {
	case err != nil:
		warn(alarmAccounts, textDirectoryAccountsFailed.Text(fault.Public(err)))
	case report == nil:
		p.success = time.Time{}
		p.unknown = ""
	default:
		p.success = time.Now()
		p.unknown = report.Problem
		if report.Pending > 0 {
			warn(alarmAccounts, textDirectoryAccountsMissing.Text(report.Pending))
		}
		if report.unlisted != nil && f.router.Live().Duration(setAccountsInterval) > 0 { // else most polls list nothing
			warn(alarmListing, textListingFailed.Text(report.unlisted))
		}
		if i := slices.IndexFunc(report.Suspended, func(s Suspended) bool { return s.Status == user.DirectoryReplaced.String() }); i >= 0 {
			warn(alarmReplaced, textDirectoryReplaced.Text(report.Suspended[i].User))
		}
	}
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	all := append(f.groupAlarms(), f.userAlarms()...)
	f.polling.mu.Lock()
	defer f.polling.mu.Unlock()
	if f.polling.unknown != "" {
		all = append(all, alarmUnknown.Alarm(f.polling.unknown))
	}
	return append(all, f.polling.alarms...)
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	all := append(f.groupMetrics(), f.userMetrics()...)
	f.polling.mu.Lock()
	defer f.polling.mu.Unlock()
	if !f.polling.success.IsZero() {
		all = append(all, metric.Gauge("muster_directory_accounts_age_seconds", "Time since the last successful poll of LDAP account states.", time.Since(f.polling.success).Seconds()))
	}
	return all
}

// PollRequest is the input of directory.poll and directory.sync-users.
type PollRequest struct {
	Confirm bool `json:"confirm" label:"Confirm an unusually large change" help:"Suspend all users who are missing from LDAP, even if their number exceeds the safety limit (20 percent of users)."`
}

func (f *Feature) pollNow(ctx context.Context, in *PollRequest) (*AccountReport, error) {
	if !f.recordsAccounts() || !slices.ContainsFunc(f.router.IMDomains(), f.accounts.Polls) {
		return nil, fault.New(fault.NotAcceptable, "directory.poll", "",
			"polling requires ldap.servers and ldap.base; with ldap.user_dn it also requires ldap.bind_dn")
	}
	if f.connections != nil {
		f.connections.Reconnect()
	}

	report, err := f.poll(ctx, nil, in.Confirm, nil)
	if err != nil {
		return nil, err
	}
	f.shareUnknown(ctx, report.Problem)

	switch {
	case report.Pending > 0:
		report.Text = "Unusually many users are missing from LDAP. Repeat with --confirm to suspend them."
	case report.Problem != "":
		report.Text = textUnknownPolled.Text()
	default:
		report.Text = "Account states match the LDAP directory."
	}
	return report, nil
}

// SuspendedList is the output of directory.suspended.
type SuspendedList struct {
	Suspended []Suspended `json:"suspended"`
}

func (f *Feature) listSuspended(ctx context.Context, _ *operation.None) (*SuspendedList, error) {
	stored := f.suspended()
	var disabled []jid.JID
	for _, s := range stored {
		if who, u, ok := f.ldapUser(s.User); ok && u.Directory.Status == user.DirectoryDisabled && f.accounts.Polls(who.Domain) {
			disabled = append(disabled, who)
		}
	}
	if len(disabled) == 0 {
		return &SuspendedList{stored}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	slices.SortStableFunc(disabled, func(a, b jid.JID) int { return strings.Compare(a.Domain, b.Domain) })
	states, _ := f.accounts.Accounts(ctx, disabled) // during an outage, the stored status is listed
	return &SuspendedList{markUnreadable(stored, states)}, nil
}

// Account is the input of directory.accept.
type Account struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

func (f *Feature) accept(ctx context.Context, in *Account) (*Done, error) {
	who, err := f.person(in.User)
	if err != nil {
		return nil, err
	}
	u, _ := user.Get(f.router.State(), who.String())
	if f.suspendedInDoubt(ctx, who, u.Directory) {
		active := u.Directory
		active.Status = user.DirectoryActive
		if err := f.router.Propose(ctx, user.DirectoryEntry(u, active)); err != nil {
			return nil, err
		}
		return &Done{operation.Sentence{Text: textAcceptedUnknown.Text()}}, nil
	}

	if u.Directory.Status != user.DirectoryReplaced {
		return nil, fault.New(fault.Conflict, "directory.accept", in.User, "there is nothing to accept, because the user's LDAP entry was not replaced; see muster ldap suspended")
	}

	accepted := user.Directory{Attached: u.Directory.Attached}
	if accepted.Attached { // its logins do not read the entry, so the new ID is stored at once
		seen, err := f.readAccount(who)
		if err != nil || seen.ID == "" {
			return nil, fault.New(fault.Unavailable, "directory.accept", in.User, "the new LDAP entry cannot be read; diagnose with muster test ldap")
		}
		accepted = nextState(accepted, seen, false)
	}

	if err := f.router.Propose(ctx, user.DirectoryEntry(u, accepted)); err != nil {
		return nil, err
	}
	return &Done{operation.Sentence{Text: "The account now belongs to the new LDAP entry."}}, nil
}
