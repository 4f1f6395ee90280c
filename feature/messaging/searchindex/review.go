package searchindex

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"path"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/internal/gramindex"
	"muster/router/jobs"
)

// sweepEvery is how often every segment is compared with its rows. It is well within the 30 days in which deleted data
// leaves a node's files (docs/operator/retention.md).
const sweepEvery = 14 * 24 * time.Hour

const (
	progressFile    = "search/progress.json"
	maxProgressSize = 1024 // bytes
)

// progress is the result of the last complete review.
type progress struct {
	Format   string    `json:"format"`
	Imported uint64    `json:"imported"` // message.LastImport when it began
	Swept    time.Time `json:"swept"`
	Pending  bool      `json:"pending"` // the disk was too full to index all archives
}

// readProgress returns the zero progress unless there is a valid one for this format.
func readProgress(files fsm.Derived) progress {
	file, err := files.Open(progressFile)
	if err != nil {
		return progress{}
	}
	defer file.Close()

	var p progress
	if json.NewDecoder(io.NewSectionReader(file, 0, maxProgressSize)).Decode(&p) != nil || p.Format != gramindex.Format {
		return progress{}
	}
	return p
}

func (p progress) write(files fsm.Derived) error {
	p.Format = gramindex.Format
	text, _ := json.Marshal(p) // cannot fail: plain values
	return files.Write(progressFile, text)
}

// review indexes the archives that have new imported messages, and sweeps the whole index if that is due or it is damaged.
func (f *Feature) review(ctx context.Context, now time.Time) error {
	var done, next progress
	var damaged bool
	err := f.withView(func(view fsm.Reader) error {
		damaged = gramindex.Damaged(fsm.DerivedOf(view))
		f.damaged.Store(damaged)

		done = readProgress(fsm.DerivedOf(view))
		next = progress{Imported: message.LastImport(view, ""), Swept: done.Swept}
		if done.Format != "" {
			return nil
		}
		return done.write(fsm.DerivedOf(view)) // so that the end of the review notices a replaced store
	})
	if err != nil {
		return err
	}

	age := now.Sub(done.Swept)
	sweep := damaged || age >= sweepEvery || age < 0
	switch {
	case sweep:
	case next.Imported == done.Imported && !done.Pending:
		return nil
	case !f.hasSpace():
		return jobs.ErrSkipped
	}

	p := newPacer(ctx)
	if sweep {
		next.Swept = now
		if err := f.sweep(p, f.logBuilder); err != nil {
			return err
		}
	}

	due := func(owner string) bool {
		return sweep || done.Pending || message.LastImport(f.messages, owner) > done.Imported
	}
	next.Pending, err = f.reviewImported(p, sweep, due)
	if err != nil {
		return err
	}

	return f.withView(func(view fsm.Reader) error {
		if readProgress(fsm.DerivedOf(view)).Format == "" {
			return nil
		}
		if damaged {
			if err := fsm.DerivedOf(view).Remove(gramindex.DamageFile); err != nil {
				return err
			}
		}
		return next.write(fsm.DerivedOf(view))
	})
}

// reviewImported indexes the archives that are due, sweeps all if asked to, and removes the outdated series. pending
// reports that the disk was too full for an archive.
func (f *Feature) reviewImported(p *pacer, sweep bool, due func(owner string) bool) (pending bool, err error) {
	outdated := map[string]bool{}
	err = f.withView(func(view fsm.Reader) error {
		for _, name := range fsm.DerivedOf(view).List(message.ImportedIndexDir) {
			outdated[path.Join(message.ImportedIndexDir, name)] = true
		}
		return nil
	})
	if err != nil {
		return false, err
	}

	for owner := range message.ImportedOwners(f.messages) {
		dir := message.ImportedIndex(f.messages, owner).Dir
		if sweep && outdated[dir] {
			if err := f.sweep(p, func(view fsm.Reader) gramindex.Builder { return f.importedBuilder(view, owner) }); err != nil {
				return false, err
			}
		}
		delete(outdated, dir)

		err := p.rest()
		if due(owner) {
			err = f.indexImported(p, owner, dir)
		}
		if errors.Is(err, jobs.ErrSkipped) {
			pending = true
		} else if err != nil {
			return false, err
		}
	}

	for dir := range outdated {
		if err := f.withView(func(view fsm.Reader) error { return fsm.DerivedOf(view).Remove(dir) }); err != nil {
			return false, err
		}
	}
	return pending, nil
}

// indexImported completes the series in dir, unless the archive is small. It leaves an archive whose import is still
// running to the next review.
func (f *Feature) indexImported(p *pacer, owner, dir string) error {
	if importedRows(f.messages, owner).Count(gramindex.Range{To: gramindex.End}, f.backlog) < f.backlog {
		return p.rest()
	}

	return f.repeat(p, func(view fsm.Reader) (bool, error) {
		b := f.importedBuilder(view, owner)
		if b.Dir != dir {
			return false, nil
		}
		return f.extend(b)
	})
}

// sweep refreshes every segment of a series.
func (f *Feature) sweep(p *pacer, builder func(view fsm.Reader) gramindex.Builder) error {
	var left []gramindex.Key
	err := f.withView(func(view fsm.Reader) error {
		b := builder(view)
		left = b.Segments()
		return b.RemoveLeftovers()
	})
	if err != nil || len(left) == 0 {
		return err
	}

	return f.repeat(p, func(view fsm.Reader) (bool, error) {
		first := left[0]
		left = left[1:]
		return len(left) > 0, builder(view).Refresh(first)
	})
}
