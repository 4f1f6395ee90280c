package files

import (
	"context"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/log"
)

func (f *Feature) deletionGuard() *compliance.Guard {
	return compliance.NewGuard(f.r.State(), f.r.Messages(), time.Now())
}

func (f *Feature) deletionTime() time.Time { return compliance.DeletionTime(f.r.State(), time.Now()) }

func itemOf(file state.File) compliance.Item {
	return compliance.Item{Kind: compliance.File, Parties: []string{file.Owner}, Time: file.Time, File: file.ID,
		Retracted: file.Retracted, KeptForYear: !file.FollowsMessages}
}

// keptCopies returns the IDs among those without a row whose bytes must stay, because a later backup may bring the row back.
func (f *Feature) keptCopies(ctx context.Context, peers *claims, ids ...string) map[string]bool {
	files, kept := make([]state.File, len(ids)), map[string]bool{}
	for i, id := range ids {
		files[i].ID = id
	}
	items := peers.ask(ctx, files...)
	guard := f.deletionGuard()
	for _, item := range items {
		kept[item.File] = guard.Keeps(item, compliance.Removal) != compliance.Deletable
	}
	return kept
}

// deletion collects files to delete. One that a record links to is withdrawn instead: users lose it, and exports keep it.
type deletion struct {
	f          *Feature
	guard      *compliance.Guard
	candidates []state.File // that this cluster would delete or withdraw

	remove, withdraw []string
	retained         int // files that are withdrawn for records, now or earlier
	unconfirmed      int // likewise, until every peer has answered
}

func (f *Feature) newDeletion() *deletion {
	return &deletion{f: f, guard: f.deletionGuard()}
}

// add takes a file, or returns why it must stay as it is.
func (d *deletion) add(file state.File, why compliance.Cause) compliance.Reason {
	switch reason := d.guard.Keeps(itemOf(file), why); {
	case reason == compliance.Attached && file.Orphan:
		d.retained++
	case reason == compliance.Attached, reason == compliance.Deletable:
		d.candidates = append(d.candidates, file)
	default:
		return reason
	}
	return compliance.Deletable
}

// decide asks the peer clusters about the added files. It returns one that must stay as it is, and why.
func (d *deletion) decide(ctx context.Context, peers *claims) (id string, why compliance.Reason) {
	items := peers.ask(ctx, d.candidates...)
	guard := d.f.deletionGuard() // the peers may have taken a while
	for i, file := range d.candidates {
		switch reason := guard.Keeps(items[i], compliance.Removal); {
		case reason == compliance.Deletable:
			d.remove = append(d.remove, file.ID)
			continue
		case reason == compliance.Attached:
			d.retained++
		case reason == compliance.Unconfirmed:
			d.unconfirmed++
		default:
			id, why = file.ID, reason
			continue
		}
		if !file.Orphan {
			d.withdraw = append(d.withdraw, file.ID)
		}
	}
	return id, why
}

func (d *deletion) commit(ctx context.Context) error {
	var entries []*log.Entry
	for some := range slices.Chunk(d.remove, state.MaxFiles) {
		entries = append(entries, state.RemoveEntry(some...))
	}
	for some := range slices.Chunk(d.withdraw, state.MaxFiles) {
		entries = append(entries, state.WithdrawEntry(some...))
	}
	for _, e := range entries {
		ctx, cancel := context.WithTimeout(ctx, proposeTime)
		err := d.f.r.Propose(ctx, e)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// expire deletes the files beyond their retention period, and the orphans that nothing protects any more.
func (f *Feature) expire(ctx context.Context, peers *claims) error {
	old, copying := f.newDeletion(), f.r.Live().String(state.CopyTo) != ""
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Orphan || f.lostItsPicture(file) {
			old.add(file, compliance.Removal)
		} else if !copying || !state.WaitsForCopy(f.r.State(), file.ID) {
			old.add(file, compliance.Age)
		}
		return ctx.Err() == nil
	})
	old.decide(ctx, peers)
	if f.count.unconfirmed.Store(int64(old.unconfirmed)); old.unconfirmed == 0 {
		f.count.confirmedTime.Store(time.Now().Unix())
	}
	err := old.commit(ctx)
	if err != nil {
		f.logger().Info("files_not_expired", "files", len(old.remove), "error", err)
	} else if len(old.remove)+len(old.withdraw) > 0 {
		f.logger().Info("files_expired", "files", len(old.remove), "withdrawn", len(old.withdraw))
	}
	return err
}

// Expiring calls fn with the upload time of each file that after lets expire and before does not, until it returns false.
func (f *Feature) Expiring(before, after *compliance.Guard, fn func(time.Time) bool) {
	goes := func(g *compliance.Guard, file state.File) bool {
		reason := g.Keeps(itemOf(file), compliance.Age)
		return reason == compliance.Deletable || reason == compliance.Attached
	}
	state.Each(f.r.State(), "", func(file state.File) bool {
		return file.Orphan || !goes(after, file) || goes(before, file) || fn(file.Time)
	})
}
