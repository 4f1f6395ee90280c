package files

import (
	"context"
	"slices"
	"time"

	compliance "muster/feature/compliance/state"
	"muster/feature/files/state"
	"muster/log"
)

func (f *Feature) deletionGuard() *compliance.Guard {
	return compliance.NewGuard(f.r.State(), f.r.Messages(), time.Now())
}

func itemOf(file state.File) compliance.Item {
	return compliance.Item{Kind: compliance.File, Parties: []string{file.Owner}, Time: file.Time, File: file.ID}
}

// keepsCopy reports whether the bytes of a file without a row must stay, because a later backup may bring the row back.
func keepsCopy(guard *compliance.Guard, id string) bool {
	return guard.Keeps(compliance.Item{Kind: compliance.File, File: id}, compliance.Removal) != compliance.Deletable
}

// deletion collects files to delete. One that a record links to is withdrawn instead: users lose it, and exports keep it.
type deletion struct {
	f                *Feature
	guard            *compliance.Guard
	mayWithdraw      bool
	remove, withdraw []string
	retained         int // files that are withdrawn, now or earlier
}

func (f *Feature) newDeletion() *deletion {
	return &deletion{f: f, guard: f.deletionGuard(), mayWithdraw: compliance.HasGuard(f.r.State())}
}

// add takes a file, or returns why it must stay as it is.
func (d *deletion) add(file state.File, why compliance.Cause) compliance.Reason {
	switch reason := d.guard.Keeps(itemOf(file), why); {
	case reason == compliance.Deletable:
		d.remove = append(d.remove, file.ID)
	case reason != compliance.Attached || !d.mayWithdraw:
		return reason
	default:
		if d.retained++; !file.Orphan {
			d.withdraw = append(d.withdraw, file.ID)
		}
	}
	return compliance.Deletable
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

// expire deletes the files beyond files.expiry, and the orphans that nothing protects any more.
func (f *Feature) expire(ctx context.Context) {
	old, copying := f.newDeletion(), f.r.Live().String(state.CopyTo) != ""
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Orphan {
			old.add(file, compliance.Removal)
		} else if !copying || !state.WaitsForCopy(f.r.State(), file.ID) {
			old.add(file, compliance.Age)
		}
		return ctx.Err() == nil
	})
	if err := old.commit(ctx); err != nil {
		f.logger().Info("files_not_expired", "files", len(old.remove), "error", err)
	} else if len(old.remove)+len(old.withdraw) > 0 {
		f.logger().Info("files_expired", "files", len(old.remove), "withdrawn", len(old.withdraw))
	}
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
