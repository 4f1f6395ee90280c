package backups

import (
	"context"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/internal/storage/backupfile"
)

// A backup reuses pooled files that an expiry may have found unreferenced, so the two exclude each other. A lock in the
// repository would need free space. Instead a node announces its activity, and then asks all nodes for theirs.

const askActivity rpc.Node[rpc.None, activity] = "backups.activity"

// activity names the repositories that a node is changing; nil: none.
type activity struct {
	Writing  *target `json:"writing,omitempty"`
	Expiring *target `json:"expiring,omitempty"`
}

type target struct {
	ID       string `json:"id"`
	Location string `json:"location"`
}

func targetOf(r repository) *target { return &target{r.id, canonical(r.String())} }

// mayBe reports whether two targets can be the same repository.
func (t *target) mayBe(other *target) bool {
	if t == nil {
		return false
	}
	if t.ID == "" || other.ID == "" {
		return t.Location == other.Location
	}
	return t.ID == other.ID
}

var errInUse = fault.New(fault.Conflict, "backup.expire", "", textBackupInUse.Text())

func (f *Feature) answerActivity(rpc.None) activity {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.activity
}

// anyNode reports whether the activity of this node or a reachable one matches.
func (f *Feature) anyNode(ctx context.Context, match func(a activity, own bool) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answers := f.r.CallNodes(ctx, askActivity, rpc.None{})
	answers[f.r.Node()] = f.answerActivity(rpc.None{}) // also while it is declared down
	for node, a := range answers {
		if match(a, node == f.r.Node()) {
			return true
		}
	}
	return false
}

// announce sets a field of f.activity until release is called. It returns nil if the field is set already.
func (f *Feature) announce(field **target, t *target) (release func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if *field != nil {
		return nil
	}
	*field = t
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		*field = nil
	}
}

// claimWriting waits for running expiries. A scheduled backup gets ErrWriting while another node writes one.
func (f *Feature) claimWriting(ctx context.Context, repo repository, kind backupfile.Kind) (release func(), err error) {
	t := targetOf(repo)
	if kind == backupfile.Scheduled && t.ID != "" && f.anyNode(ctx, func(a activity, _ bool) bool { return a.Writing.mayBe(t) }) {
		return nil, ErrWriting
	}
	release = f.announce(&f.activity.Writing, t) // reserve admits one writer
	for f.anyNode(ctx, func(a activity, _ bool) bool { return a.Expiring.mayBe(t) }) {
		if err := pause.For(ctx, time.Second); err != nil {
			release()
			return nil, err
		}
	}
	return release, nil
}

// claimExpiry fails with errInUse while a node writes a backup to the repository or expires it.
func (f *Feature) claimExpiry(ctx context.Context, repo repository) (release func(), err error) {
	t := targetOf(repo)
	if release = f.announce(&f.activity.Expiring, t); release == nil {
		return nil, errInUse
	}
	if f.anyNode(ctx, func(a activity, own bool) bool {
		return a.Writing.mayBe(t) || !own && t.ID != "" && a.Expiring.mayBe(t)
	}) {
		release()
		return nil, errInUse
	}
	return release, nil
}
