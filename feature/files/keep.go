package files

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"muster/feature/files/state"
	"muster/fsm/cluster"
	"muster/internal/blob"
	"muster/internal/fault"
)

const (
	lookEvery   = 5 * time.Minute  // between comparisons of the disk with the rows
	retryEvery  = 30 * time.Second // the same while something could not be fetched
	strayTime   = 10 * time.Minute // for which a file without a row stays: its row may be on the way
	tendEvery   = time.Minute      // between looks at all rows
	tendShare   = 60               // part of the time that these looks may take
	awayTime    = 15 * time.Minute // after which a node that is down is no holder to rely on
	copies      = 2
	lastWrite   = 2 * time.Second // for the log of files, when the node stops
	proposeTime = 20 * time.Second
)

// Begin serves files: clients', and other nodes'. It opens the folder at the first time.
func (f *Feature) Begin() error {
	if f.shelf.Load() == nil {
		shelf, err := blob.Open(f.means.FS, f.means.Dir, f.means.Spare)
		if err != nil {
			return err
		}
		f.shelf.Store(shelf)
	}
	f.running.Store(true)
	f.serving.Do(func() { go f.serve() })
	return nil
}

// End turns clients and other nodes away.
func (f *Feature) End() {
	f.running.Store(false)
	f.write(lastWrite)
}

// Keep holds this node's disk in line with the rows until ctx ends.
func (f *Feature) Keep(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go f.watchBucket(ctx)
	strays := map[string]time.Time{}
	for ctx.Err() == nil {
		pause := lookEvery
		if isolated, _ := f.r.Isolated(); isolated || !f.fill(ctx) {
			pause = retryEvery
		} else {
			f.clear(ctx, strays)
		}
		select {
		case <-time.After(pause):
		case <-f.poked:
		case <-ctx.Done():
		}
	}
}

// fill fetches what this node is to have and does not. False: something is still missing.
func (f *Feature) fill(ctx context.Context) bool {
	shelf, me := f.shelf.Load(), f.r.Node()
	var missing []state.File
	state.Each(f.r.State(), "", func(file state.File) bool {
		if slices.Contains(file.Holders, me) && !shelf.Has(file.Copy, file.Size) {
			missing = append(missing, file)
		}
		return ctx.Err() == nil
	})
	f.count.missing.Store(int64(len(missing)))
	for _, file := range missing {
		if ctx.Err() != nil {
			return false
		}
		switch err := f.fetch(ctx, shelf, file); {
		case err == nil:
			f.count.missing.Add(-1)
			f.count.refilled.Add(1)
		default:
			f.logger().Warn("file_not_filled", "file", file.ID, "error", err)
		}
	}
	if n := len(missing); n > 0 {
		f.logger().Info("files_filled", "files", int64(n)-f.count.missing.Load(), "missing", f.count.missing.Load())
	}
	return f.count.missing.Load() == 0
}

// fetch copies a file from another node that has it.
func (f *Feature) fetch(ctx context.Context, shelf *blob.Shelf, file state.File) error {
	if now, ok := state.Get(f.r.State(), file.ID); !ok || now.Copy != file.Copy {
		return nil // it was removed meanwhile
	}
	err := error(fault.New(fault.NotFound, "file.fetch", file.ID, "no other node is to have it"))
	for _, node := range file.Holders {
		if node == f.r.Node() {
			continue
		}
		if err = f.fetchFrom(ctx, shelf, node, file); err == nil {
			return nil
		}
	}
	return err
}

func (f *Feature) fetchFrom(ctx context.Context, shelf *blob.Shelf, node uint32, file state.File) error {
	var from io.ReadCloser = io.NopCloser(strings.NewReader(""))
	if file.Size > 0 {
		var err error
		if from, err = f.take(ctx, node, file, 0); err != nil {
			return err
		}
	}
	defer from.Close()
	draft, err := shelf.Begin(file.Copy, file.Size)
	if err != nil {
		f.count.full()
		return err
	}
	defer draft.Abort()
	if _, err := io.CopyBuffer(struct{ io.Writer }{draft}, from, make([]byte, piece)); err != nil {
		return err
	}
	digest, err := draft.Finish()
	if err == nil && !bytes.Equal(digest, file.Digest) {
		_ = shelf.Remove(file.Copy)
		err = fault.New(fault.Internal, "file.fetch", file.ID, "the copy of the other node is damaged")
	}
	return err
}

// clear removes what belongs to no row, and what other nodes are to have and do. What they lack stays here, and is noted.
func (f *Feature) clear(ctx context.Context, strays map[string]time.Time) {
	shelf, me, now := f.shelf.Load(), f.r.Node(), time.Now()
	there := map[string]bool{}
	err := shelf.Each(func(name string) bool {
		id, _, _ := strings.Cut(name, ".")
		file, ok := state.Get(f.r.State(), id)
		switch {
		case ok && file.Copy == name && slices.Contains(file.Holders, me):
		case ok && file.Copy == name:
			f.surplus(ctx, shelf, file)
		case strays[name].IsZero():
			strays[name], there[name] = now, true
		case now.Sub(strays[name]) < strayTime:
			there[name] = true
		default:
			f.logger().Info("stray_file_removed", "name", name)
			_ = shelf.Remove(name) // else the next time
		}
		return ctx.Err() == nil
	})
	if err != nil {
		f.logger().Warn("files_not_listed", "error", err)
	}
	for name := range strays {
		if !there[name] {
			delete(strays, name)
		}
	}
}

// surplus is for a copy that this node has and need not: after a restore from a backup, it may be the only one.
func (f *Feature) surplus(ctx context.Context, shelf *blob.Shelf, file state.File) {
	have := f.holding(ctx, file)
	if len(have) >= copies {
		_ = shelf.Remove(file.Copy) // else the next time
		return
	}
	file.Holders = append(have, f.r.Node())
	f.place(ctx, file)
}

// holding returns which of a file's holders have it on their disks now.
func (f *Feature) holding(ctx context.Context, file state.File) (have []uint32) {
	for _, node := range file.Holders {
		if n, ok := cluster.NodeByID(f.r.State(), node); ok && n.Up && (node == f.r.Node() && f.shelf.Load().Has(file.Copy, file.Size) || node != f.r.Node() && f.has(ctx, node, file)) {
			have = append(have, node)
		}
	}
	return have
}

// place writes where files shall be. What is not written now is found again at the next look.
func (f *Feature) place(ctx context.Context, changed ...state.File) {
	ctx, cancel := context.WithTimeout(ctx, proposeTime)
	defer cancel()
	if err := f.r.Propose(ctx, state.HoldEntry(changed...)); err != nil {
		f.logger().Info("files_not_placed", "files", len(changed), "error", err)
	}
}

// tend looks after all rows, on one node of the cluster: what has expired goes, and what has lost a holder gets another one.
func (f *Feature) tend(ctx context.Context) {
	for {
		began := time.Now()
		if state.Usable(f.r.State()) {
			f.expire(ctx)
			f.overdue(ctx)
			f.forget(ctx)
			f.spread(ctx)
		}
		select {
		case <-time.After(max(tendEvery, tendShare*time.Since(began))):
		case <-ctx.Done():
			f.count.alone.Store(0)
			return
		}
	}
}

func (f *Feature) expire(ctx context.Context) {
	before, copying := time.Now().Add(-f.r.Live().Duration(expiry)), f.r.Live().String(state.CopyTo) != ""
	var old []string
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Time.Before(before) && !(copying && state.WaitsForCopy(f.r.State(), file.ID)) {
			old = append(old, file.ID)
		}
		return ctx.Err() == nil
	})
	for some := range slices.Chunk(old, state.MaxFiles) {
		ctx, cancel := context.WithTimeout(ctx, proposeTime)
		err := f.r.Propose(ctx, state.RemoveEntry(some...))
		cancel()
		if err != nil {
			f.logger().Info("files_not_expired", "files", len(old), "error", err)
			return
		}
	}
	if len(old) > 0 {
		f.logger().Info("files_expired", "files", len(old))
	}
}

func (f *Feature) spread(ctx context.Context) {
	nodes := cluster.Nodes(f.r.State())
	var looked, moved []state.File // as they are, and as they shall be
	var alone int64
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Object != "" {
			return ctx.Err() == nil
		}
		holders, enough := holdersFor(file, nodes, time.Now())
		if !enough && len(nodes) > 1 {
			alone++
		}
		if len(holders) > copies || !slices.Equal(holders, file.Holders) {
			looked = append(looked, file)
			file.Holders = holders
			moved = append(moved, file)
		}
		return ctx.Err() == nil
	})
	f.count.alone.Store(alone)
	var changed []state.File
	for i, file := range moved {
		if len(file.Holders) > copies {
			if have := f.holding(ctx, file); len(have) == len(file.Holders) { // all are back: one can go
				file.Holders = have[:copies]
			}
		}
		if !slices.Equal(file.Holders, looked[i].Holders) {
			changed = append(changed, file)
		}
	}
	for some := range slices.Chunk(changed, state.MaxFiles) {
		f.place(ctx, some...)
	}
}

// holdersFor returns which nodes are to have a file, and whether they are enough.
// Members stay holders: who is away may be back with the file. Another node comes in their place meanwhile.
func holdersFor(file state.File, nodes []cluster.Node, now time.Time) (holders []uint32, enough bool) {
	good := 0
	var free []cluster.Node
	for _, id := range file.Holders {
		i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == id })
		if i < 0 {
			continue // it was removed
		}
		holders = append(holders, id)
		if nodes[i].Up || now.Sub(nodes[i].Since) < awayTime {
			good++
		}
	}
	if len(holders) == 0 {
		return file.Holders, false // nobody can give it; after a restore the folder may be brought back by hand
	}
	for _, n := range nodes {
		if n.Up && n.NewestVersion >= state.Since() && !slices.Contains(holders, n.ID) {
			free = append(free, n)
		}
	}
	for _, id := range rank(file.Copy, free) {
		if good >= copies {
			break
		}
		holders = append(holders, id)
		good++
	}
	return holders, good >= copies
}
