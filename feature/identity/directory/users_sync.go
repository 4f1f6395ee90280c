package directory

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/directory/state"
	peering "muster/feature/identity/peers/state"
	scheme "muster/feature/identity/scheme/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/person"
	"muster/internal/model/usersync"
	"muster/internal/process/pause"
	"muster/log"
)

// User synchronization renames, creates and updates accounts. It has no cursor: each run writes the difference between
// LDAP and the accounts, so any node can repeat an interrupted one. Suspending is left to the poll that follows, which
// looks up each user by name, because a paged search may miss an entry that changes meanwhile.

var (
	setUsersInterval = config.Duration("ldap.users_interval", 0, 0, 7*24*time.Hour, config.Cluster,
		"Interval at which accounts are created, updated and renamed from the LDAP entries that match ldap.filter. 0: no scheduled user synchronization.")
	setUsersDomain = config.String("ldap.users_domain", "", nil, config.Cluster,
		"IM domain for accounts created by LDAP user synchronization when the cluster has several IM domains and the LDAP entry does not determine one. Empty: such LDAP entries are skipped.").Domains()
	setLossWindow = config.Duration("ldap.deletion_window", 24*time.Hour, 0, state.MaxLossWindow, config.Cluster,
		"Time window for detecting bulk deletions during LDAP user synchronization. If more than 20 % of all users disappear from LDAP within the window, suspending their accounts requires confirmation. 0: count each synchronization separately.")
)

// Limits of user synchronization.
const (
	syncTimeout = 30 * time.Minute // for one run
	syncRetry   = time.Minute      // after a failed run
	renameTime  = time.Minute      // that a run spends on renames before it handles the other changes
)

// UserReader lists the users in LDAP.
type UserReader interface {
	// ReadUsers returns all user entries with their JIDs in the given IM domains, or an error.
	ReadUsers(ctx context.Context, domains []string) ([]person.Entry, error)
}

func (f *Feature) syncsUsers() bool { return f.router.Live().Duration(setUsersInterval) > 0 }

func (f *Feature) polledDomains() []string {
	return slices.DeleteFunc(config.Domains(f.router.State()), func(d string) bool { return !f.accounts.Polls(d) })
}

// checkSync returns why users cannot be synchronized now.
func (f *Feature) checkSync() error {
	r := f.router.State()
	if f.users == nil || f.accounts == nil || len(f.polledDomains()) == 0 {
		return fault.New(fault.NotAcceptable, "directory.users", "", textUsersUnconfigured.Text())
	}
	if scheme.Changing(r) || peering.SchemesDiffer(r) {
		return fault.New(fault.Unavailable, "directory.users", "", textUsersSchemeChanging.Text())
	}
	return nil
}

// syncRun is one synchronization.
type syncRun struct {
	*Feature
	scheme  string // the IM address scheme of the entries' JIDs
	domains []string
	entries []person.Entry
	counts  UserCounts
	skipped []UserChange
}

func (f *Feature) readUsers(ctx context.Context) (run *syncRun, err error) {
	run = &syncRun{Feature: f, scheme: user.Scheme.Get(f.router.State(), 0)}
	if err = f.checkSync(); err == nil {
		run.domains = f.polledDomains()
		run.entries, err = f.users.ReadUsers(ctx, run.domains)
		run.counts.Entries = len(run.entries)
	}
	return run, err
}

func (s *syncRun) plan() *userPlan { return planUsers(s.router.State(), s.entries, s.domains) }

// syncUsers runs a synchronization. The result counts what was done before an error, too.
func (f *Feature) syncUsers(ctx context.Context) (*syncRun, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	s, err := f.readUsers(ctx)
	if err == nil {
		err = s.apply(ctx)
	}
	s.counts.Skipped = len(s.skipped)
	if c := s.counts; c.Created+c.Updated > 0 {
		f.router.Audit(ctx, "directory.sync-users", fmt.Sprintf("%d created, %d updated", c.Created, c.Updated), err)
	}
	return s, err
}

func (s *syncRun) apply(ctx context.Context) error {
	pl, err := s.renameAll(ctx)
	if err != nil {
		return err
	}
	postponed := s.dropPeerUsers(ctx, pl)
	s.skipped = append(s.skipped, pl.skipped...)
	if err := s.prepareWalls(ctx, syncPace, namesOf(pl.creations)...); err != nil {
		pl.creations = nil
		postponed = err
	}
	for batch := range slices.Chunk(pl.creations, recordBatch) {
		if err := s.create(ctx, batch); err != nil {
			return err
		}
	}
	for batch := range slices.Chunk(pl.updates, recordBatch) {
		done, err := s.writeAudited(ctx, "directory.update-users", batch, func(u user.User) *log.Entry {
			return user.UpdateEntry(u.Name, user.Update{DisplayName: &u.DisplayName, Email: &u.Email, EmailOrigin: u.EmailOrigin})
		})
		if s.counts.Updated += len(done); err != nil {
			return err
		}
	}
	current := pl
	if len(pl.creations) > 0 {
		current = s.plan() // with the new accounts
	}
	if err := s.writeDetails(ctx, current); err != nil {
		return err
	}
	if len(pl.targets) > 0 {
		return fault.New(fault.Unavailable, "directory.users", "", textUsersRenamesPending.Text(len(pl.targets)))
	}
	return postponed
}

// renameAll renames accounts for up to renameTime, and returns the plan for what remains.
func (s *syncRun) renameAll(ctx context.Context) (*userPlan, error) {
	for end := time.Now().Add(renameTime); ; {
		pl, refused := s.plan(), len(s.skipped)
		if len(pl.targets) == 0 || refused > 0 || time.Now().After(end) {
			return pl, nil
		}
		for batch := range slices.Chunk(pl.nextRenames(s.router.State()), usersync.RenamesInRecord) {
			if err := s.rename(ctx, pl, batch); err != nil {
				return nil, err
			}
		}
		if err := pause.UntilTick(ctx, pollStep); err != nil { // the old JIDs are free when their messages have moved
			return nil, err
		}
	}
}

func (s *syncRun) rename(ctx context.Context, pl *userPlan, batch []usersync.Rename) error {
	var users []user.User
	var subjects []string
	to := map[string]string{}
	for _, r := range batch {
		subjects = append(subjects, r.From+" "+r.To)
		users, to[r.From] = append(users, pl.accounts[r.From]), r.To
	}

	ctx, renamed := s.router.Executor().AttachEach(ctx, "user.rename", subjects)
	done, err := s.write(ctx, users, func(u user.User) *log.Entry { return user.RenameEntry(u.Name, to[u.Name]) })
	for _, u := range done {
		renamed(slices.Index(subjects, u.Name+" "+to[u.Name]), nil)
		if to[u.Name] == pl.targets[u.Name] {
			s.counts.Renamed++
		}
	}
	return err
}

// create creates accounts and records their entry IDs. If the node fails in between, the next poll records them.
func (s *syncRun) create(ctx context.Context, batch []user.User) error {
	done, err := s.writeAudited(ctx, "directory.create-users", batch, user.CreateEntry)
	s.counts.Created += len(done)

	// The creation stores the entry ID. Only the second write supplies a missing password time.
	done = slices.DeleteFunc(done, func(u user.User) bool {
		stored, _ := user.Get(s.router.State(), u.Name)
		return stored.Directory == u.Directory && u.Directory.PasswordSet != 0
	})
	if len(done) > 0 {
		_, err = s.write(ctx, done, func(u user.User) *log.Entry { return user.DirectoryEntry(u, u.Directory) })
	}
	return err
}

// write proposes an entry for each user, provided that the account is unchanged since it was read. It returns the
// users whose entry was applied, with their new revision, and lists the others as skipped.
func (s *syncRun) write(ctx context.Context, users []user.User, entry func(user.User) *log.Entry) (done []user.User, err error) {
	if user.Scheme.Get(s.router.State(), 0) != s.scheme {
		return nil, fault.New(fault.Unavailable, "directory.users", "", textUsersSchemeChanging.Text())
	}
	s.syncing.progress(s.counts)
	entries := make([]*log.Entry, len(users))
	for i, u := range users {
		entries[i] = entry(u)
		entries[i].Expect = u.Revision
	}
	results, err := s.router.Proposer().Propose(ctx, entries...)
	if err != nil {
		return nil, err
	}
	for i, u := range users {
		if err := results[i].Err; err != nil {
			s.skipped = append(s.skipped, UserChange{actionSkip, u.Name, fault.Public(err)})
			continue
		}
		u.Revision = results[i].Index
		done = append(done, u)
	}
	return done, nil
}

// writeAudited is write with one audit entry that names the users.
func (s *syncRun) writeAudited(ctx context.Context, what string, users []user.User, entry func(user.User) *log.Entry) ([]user.User, error) {
	ctx, done := s.router.Executor().Attach(ctx, what, strings.Join(namesOf(users), ", "))
	written, err := s.write(ctx, users, entry)
	if len(written) > 0 {
		done(nil)
	}
	return written, err
}

func namesOf(users []user.User) []string {
	names := make([]string, len(users))
	for i, u := range users {
		names[i] = u.Name
	}
	return names
}
