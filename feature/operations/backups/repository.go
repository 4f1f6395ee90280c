package backups

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm/cluster"
	"muster/fsm/restore"
	"muster/internal/admin/backupsapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/router/jobs"
)

const (
	probeEvery  = time.Minute     // between checks that the repository is there
	proposeTime = 5 * time.Second // for an entry about a repository
)

// repository is a store whose ID has been checked.
type repository struct {
	backupstore.Store
	id string // "": none, before cluster version 7, before the first backup, or until a restore is confirmed
}

// missingError means that a location lacks the repository that the cluster has stored there.
type missingError struct{ error }

func (e missingError) Unwrap() error { return e.error }

func isMissing(err error) bool {
	_, ok := errors.AsType[missingError](err)
	return ok
}

func (f *Feature) version() log.ClusterVersion {
	info, _ := cluster.Get(f.r.State())
	return info.Version
}

// usesIDs tests the cluster version, because an administrator can write a backup before old data is raised.
func (f *Feature) usesIDs() bool { return f.version() >= state.Since && !f.guarded() }

func (f *Feature) owner() backupstore.Owner {
	info, _ := cluster.Get(f.r.State())
	o := backupstore.Owner{Name: info.Name, ID: info.ID}
	for _, s := range restore.Get(f.r.State()).Sources {
		o.Sources = append(o.Sources, s.ClusterID)
	}
	return o
}

// location returns the directory or URL of this node's stored backups.
func (f *Feature) location() string { return cmp.Or(f.destination(), f.folder()) }

// canonical makes the spellings of one location equal.
func canonical(location string) string {
	if backupstore.IsURL(location) {
		return strings.TrimRight(location, "/")
	}
	return path.Clean(location)
}

// attachment returns a node's attachment. It has no ID if the settings have named another location since.
func (f *Feature) attachment(node uint32) state.Attachment {
	a := state.AttachmentOf(f.r.State(), node)
	location := cmp.Or(f.destination(), setFolder.Get(f.r.State(), node))
	if node == f.r.Node() {
		location = f.location()
	}
	if location != "" && canonical(location) != a.Location {
		return state.Attachment{Node: node, Location: canonical(location)}
	}
	return a
}

func (f *Feature) isMember(node uint32) bool {
	_, ok := cluster.NodeByID(f.r.State(), node)
	return ok
}

// expectation is what the control log says about a location.
type expectation struct {
	id        string   // that the location must have; "": any, or none
	inherited bool     // from other nodes, whose directory of that name may be a different one
	accepted  []string // in its place: other nodes use them there, as after muster backup init
}

// expect returns what this node must find at a location. A node that is new there goes by the other nodes if the
// location is remote or several share it, and after a restore by the former nodes.
func (f *Feature) expect(location string) (e expectation) {
	var own, shared string
	var former []string
	remote := backupstore.IsURL(location)
	for _, a := range state.Attachments(f.r.State()) {
		switch {
		case a.Location != location || a.Repository == "":
		case a.Node == f.r.Node():
			own = a.Repository
		case !f.isMember(a.Node):
			former = append(former, a.Repository)
		default:
			if remote || slices.Contains(e.accepted, a.Repository) || slices.Contains(former, a.Repository) {
				shared = a.Repository
			}
			e.accepted = append(e.accepted, a.Repository)
		}
	}
	if own == "" && len(e.accepted) == 0 && len(former) > 0 && (remote || f.r.Live().String(setFolder) != "") {
		shared, e.accepted = former[len(former)-1], former
	}
	e.id, e.inherited = cmp.Or(own, shared), own == "" && !remote
	return e
}

// identify returns the ID of the repository in a store, or "" if one may be created there. It does not change the store.
func (f *Feature) identify(ctx context.Context, s backupstore.Store) (id string, err error) {
	if !f.usesIDs() {
		return "", nil
	}
	e := f.expect(canonical(s.String()))
	ids, err := backupstore.RepositoryIDs(ctx, s)
	if err != nil {
		return "", err
	}
	if canonical(s.String()) == canonical(f.location()) {
		f.found.Store(&ids)
	}
	ok := e.id == "" || slices.ContainsFunc(ids, func(id string) bool { return id == e.id || slices.Contains(e.accepted, id) })
	if !ok && e.inherited {
		if ok, err = f.owner().HasBackups(ctx, s, len(ids) > 0); err != nil {
			return "", err
		}
	}
	if !ok {
		return "", missingError{fault.New(fault.Unavailable, "backup.repository", s.String(), reasonMissing.Text(s.String(), e.id))}
	}
	return cmp.Or(ids...), nil
}

// openRepository opens this node's location with identify or attach. The caller closes it.
func (f *Feature) openRepository(ctx context.Context, check func(context.Context, backupstore.Store) (string, error)) (repository, error) {
	store, err := f.store()
	if err != nil {
		return repository{}, err
	}
	id, err := check(ctx, store)
	if err != nil {
		store.Close()
	} else {
		f.clearStray()
	}
	if (err == nil) != (f.r.Jobs().Status(jobRepository).Failure() == nil) {
		f.reprobe.Store(true)
	}
	return repository{store, id}, err
}

// unrecordedError means that a location is usable, but the control log cannot record that.
type unrecordedError struct{ error }

func (e unrecordedError) Unwrap() error { return e.error }

// attach is identify, but on the first use of a location it also creates the repository and records its ID.
func (f *Feature) attach(ctx context.Context, s backupstore.Store) (string, error) {
	id, err := f.identify(ctx, s)
	if err != nil || !f.usesIDs() || id != "" && id == f.attachment(f.r.Node()).Repository {
		return id, err
	}
	return f.register(ctx, s, f.identify)
}

// register records the ID that find returns, or else that of a new repository, and adopts the cluster's backups there.
func (f *Feature) register(ctx context.Context, s backupstore.Store, find func(context.Context, backupstore.Store) (string, error)) (_ string, err error) {
	select {
	case f.registering <- struct{}{}:
		defer func() { <-f.registering }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	a := state.Attachment{Node: f.r.Node(), Location: canonical(s.String())}
	if a.Location != canonical(f.location()) {
		return "", fault.New(fault.Conflict, "backup.repository", s.String(), "the backup location was changed meanwhile; try again")
	}
	// Once this entry is applied, so are all earlier ones: a node that was behind now knows the ID to expect.
	if before := f.attachment(a.Node); !before.Failing {
		if err := f.propose(ctx, state.AttachEntry(a)); err != nil {
			return "", unrecordedError{err}
		}
	}
	if a.Repository, err = find(ctx, s); err == nil && a.Repository == "" {
		a.Repository, err = backupstore.CreateRepository(ctx, s)
	}
	if err == nil && !state.Attached(f.r.State(), a.Repository) {
		err = f.owner().Adopt(ctx, s, f.expect(a.Location).id != "")
	}
	if err != nil {
		return "", err
	}
	f.listing.invalidate()
	f.r.Logger().Info("backup_repository_attached", "location", a.Location, "repository", a.Repository)
	return a.Repository, f.propose(ctx, state.AttachEntry(a))
}

func (f *Feature) propose(ctx context.Context, e *log.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTime)
	defer cancel()
	return f.r.Propose(operation.Aside(ctx), e) // bookkeeping does not make a failed backup partly applied
}

// probeStep returns the step that checks this node's repository and records whether the node can open it, so that
// another one takes the schedule over if it cannot.
func (f *Feature) probeStep() func(context.Context) (bool, error) {
	var location string
	var passed time.Time
	return func(ctx context.Context) (bool, error) {
		if !f.scheduled() || !f.usesIDs() {
			location = ""
			return false, nil
		}
		if !f.reprobe.Swap(false) && location == f.location() && time.Since(passed) < probeEvery {
			return false, jobs.ErrSkipped
		}
		failed := passed.IsZero()
		location, passed = f.location(), time.Time{}
		if err := f.probe(ctx); err != nil {
			return false, err
		}
		if passed = time.Now(); failed {
			f.wakeSchedule.Send()
			f.wakeInspect.Send()
		}
		return false, nil
	}
}

func (f *Feature) probe(ctx context.Context) error {
	repo, err := f.openRepository(ctx, f.attach)
	if err == nil {
		defer repo.Close()
	}
	if a := f.attachment(f.r.Node()); a.Failing != (err != nil) {
		err = cmp.Or(err, f.propose(ctx, state.AttachEntry(state.Attachment{Node: a.Node, Location: a.Location, Failing: err != nil})))
	}
	if err != nil || f.r.Live().Duration(setLogInterval) > 0 || !f.runsSchedule() {
		return err
	}
	files, _, err := backupstore.Inventory(ctx, repo)
	if err != nil {
		return err
	}
	return f.report(ctx, state.Progress{Repository: repo.id, Restorable: f.lastScheduled(files, time.Now())})
}

// report records a repository's last restorable moment.
func (f *Feature) report(ctx context.Context, p state.Progress) error {
	known := state.ProgressOf(f.r.State(), p.Repository)
	if p.Node = f.r.Node(); p.Repository == "" || p.Restorable.Equal(known.Restorable) && p.Timeline == known.Timeline {
		return nil
	}
	return f.propose(ctx, state.ProgressEntry(p))
}

func (f *Feature) initRepository(ctx context.Context, _ *operation.None) (*backupsapi.Done, error) {
	switch {
	case f.host == nil:
		return nil, errNoFolder
	case f.guarded():
		return nil, backupstore.ErrProtected
	}
	ctx, cancel := context.WithTimeout(ctx, testTime)
	defer cancel()
	store, err := f.store()
	if err != nil {
		return nil, err
	}
	defer store.Close()
	id, err := f.register(ctx, store, func(ctx context.Context, s backupstore.Store) (string, error) {
		ids, err := backupstore.RepositoryIDs(ctx, s)
		return cmp.Or(ids...), err
	})
	if err != nil {
		return nil, err
	}
	f.reprobe.Store(true)
	f.clearStray()
	return &backupsapi.Done{Text: "Backups are stored in repository " + id + " in " + store.String() + "."}, nil
}
