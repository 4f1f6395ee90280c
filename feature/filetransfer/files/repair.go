package files

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/storage/blob"
)

// Each node reconciles its own disk with the rows: it repairs the replicas that it should have, registers the ones that
// it finds, and deletes one only after verifying enough others.

var orphanRetention = config.Duration("files.orphan_retention", 7*24*time.Hour, 10*time.Minute, 100*365*24*time.Hour, config.Cluster,
	"Retention period for orphaned files: files on a node's disk that the cluster has no record of, for example after a restore. They cannot be downloaded.")

const orphansNote = "orphans"

var errNotServing = fault.New(fault.Unavailable, "file.service", "", "the file service is not running on this node; try again later")

var errPartitioned = fault.New(fault.Unavailable, "file.repair", "", "this node has no quorum, so it does not repair its replicas of uploaded files; start the other nodes or repair the network")

func refOf(file state.File) blob.Ref {
	return blob.Ref{Name: file.Copy, Size: file.Size, Digest: file.Digest}
}

// fileOf returns the row of a replica's name.
func (f *Feature) fileOf(name string) (state.File, bool) {
	file, ok := state.Get(f.r.State(), idOf(name))
	return file, ok && file.Copy == name
}

func unpaced(ctx context.Context) func(int) error { return func(int) error { return ctx.Err() } }

// foundDamage is called when a read or the scrub finds a damaged replica on this node.
func (f *Feature) foundDamage(name string, cause error) {
	f.logger().Error("file_damaged", "file", idOf(name), "error", cause)
	f.count.damaged.Add(1)
	f.count.damageTime.Store(time.Now().Unix())
	f.poke()
}

// hasHere reports whether this node has a replica that is not known to be damaged. One that it should have is reported and repaired.
func (f *Feature) hasHere(file state.File) bool {
	shelf := f.shelf.Load()
	if shelf == nil {
		return false
	}
	if shelf.Has(file.Copy, file.Size) {
		return true
	}
	if now, ok := f.fileOf(file.Copy); ok && slices.Contains(now.Holders, f.r.Node()) && f.missing.set(file.ID, true) {
		f.poke()
	}
	return false
}

// reconcile makes one pass over this node's disk.
func (f *Feature) reconcile(ctx context.Context) (more bool, err error) {
	if isolated, _ := f.r.Isolated(); isolated {
		return false, errPartitioned
	}
	return false, cmp.Or(f.fill(ctx), f.survey(ctx))
}

// fill repairs the replicas that this node should have. It fails if some are still missing.
func (f *Feature) fill(ctx context.Context) error {
	shelf, me := f.shelf.Load(), f.r.Node()
	ids := f.selectFiles(ctx, func(file state.File) bool {
		return slices.Contains(file.Holders, me) && !shelf.Has(file.Copy, file.Size)
	})
	f.missing.reset(ids)
	if len(ids) == 0 {
		return nil
	}
	var failed failures
	f.inParallel(ctx, ids, func(file state.File) {
		if err := f.repair(ctx, file); failed.add(err) {
			f.logger().Warn("file_not_filled", "file", file.ID, "error", err)
		}
	})
	f.logger().Info("files_filled", "files", int64(len(ids))-failed.count.Load(), "missing", failed.count.Load())
	f.recount(ctx)
	return failed.first
}

// repair returns nil once this node has a verified replica of a file. It fetches one if necessary.
func (f *Feature) repair(ctx context.Context, file state.File) error {
	shelf := f.shelf.Load()
	if shelf == nil {
		return errNotServing
	}
	unlock, err := f.locks.lock(ctx, file.Copy)
	if err != nil {
		return err
	}
	defer unlock()
	if err = shelf.Verify(refOf(file), unpaced(ctx)); err != nil && ctx.Err() == nil {
		if err = f.fetch(ctx, shelf, file); err == nil {
			f.count.refilled.Add(1)
		}
	}
	if err == nil {
		f.missing.set(file.ID, false)
	} else if ctx.Err() == nil && slices.Contains(file.Holders, f.r.Node()) {
		f.missing.set(file.ID, true)
	}
	return err
}

// fetch writes a replica from the other nodes' ones. It replaces a damaged replica only after the new one is verified.
func (f *Feature) fetch(ctx context.Context, shelf *blob.Shelf, file state.File) error {
	draft, err := shelf.Begin(file.Copy, file.Size)
	if err != nil {
		f.count.full()
		return err
	}
	defer draft.Abort()
	from := &reader{f: f, ctx: ctx, file: file}
	defer from.Close()
	if _, err := io.CopyBuffer(draft, from, make([]byte, piece)); err != nil {
		return err
	}
	if digest, err := draft.Sum(); err != nil || !bytes.Equal(digest, file.Digest) {
		return blob.ErrDamaged
	}
	if _, err := draft.Finish(); err != nil {
		return err
	}
	if _, ok := f.fileOf(file.Copy); !ok {
		return shelf.Remove(file.Copy) // the file was deleted meanwhile
	}
	return nil
}

// survey deals with the files on this node's disk that it is not listed for.
func (f *Feature) survey(ctx context.Context) error {
	unlock, err := f.locks.lock(ctx, "/survey") // not the name of a replica
	if err != nil {
		return err
	}
	defer unlock()
	shelf, me := f.shelf.Load(), f.r.Node()
	var unlisted, orphans []string
	err = shelf.Each(func(name string) bool {
		if file, ok := f.fileOf(name); !ok {
			orphans = append(orphans, name)
		} else if file.Object == "" && !slices.Contains(file.Holders, me) {
			unlisted = append(unlisted, file.ID)
		}
		return ctx.Err() == nil
	})
	if err != nil {
		f.logger().Warn("files_not_listed", "error", err)
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	f.expireOrphans(ctx, shelf, orphans)
	p := f.newPass()
	f.inParallel(ctx, unlisted, func(file state.File) { p.record(ctx, f.adoptOrDelete(ctx, p, file)) })
	return p.flush(ctx)
}

// adoptOrDelete decides about a replica that this node has without being listed as a holder, as after a restore, a
// recovery or a rejoin. It is deleted if verified replicas elsewhere suffice, and otherwise registered if it is intact.
func (f *Feature) adoptOrDelete(ctx context.Context, p *pass, file state.File) move {
	shelf, me, l := f.shelf.Load(), f.r.Node(), f.layout(awayTime)
	if slices.Contains(file.Holders, me) || !l.member(me) {
		return move{}
	}
	others := filter(file.Holders, func(node uint32) bool { return l.active(node) && f.has(ctx, node, file) })
	if l.nodes[me].draining && len(others) > 0 {
		return move{} // it leaves with the node
	}
	redundant := func() bool { return len(others) >= copies && l.sufficient(others) }
	if redundant() {
		others = filter(others, func(node uint32) bool { return p.ensure(ctx, node, file) == nil })
	}
	if redundant() {
		f.deleteReplica(ctx, file)
		return move{}
	}
	if shelf.Damaged(file.Copy) || shelf.Verify(refOf(file), unpaced(ctx)) != nil {
		return move{} // kept, because its intact blocks may be the only ones
	}
	f.count.adopted.Add(1)
	return move{file: file.ID, add: []uint32{me}, drop: filter(file.Holders, func(node uint32) bool { return !l.member(node) })}
}

// deleteReplica deletes this node's replica, unless the holders have changed since they were verified.
func (f *Feature) deleteReplica(ctx context.Context, file state.File) {
	unlock, err := f.locks.lock(ctx, file.Copy)
	if err != nil {
		return
	}
	defer unlock()
	if now, _ := state.Get(f.r.State(), file.ID); slices.Equal(now.Holders, file.Holders) {
		_ = f.shelf.Load().Remove(file.Copy) // else the next survey does
	}
}

// expireOrphans deletes files that have had no row for files.orphan_retention. A restore of a later backup may still need them.
func (f *Feature) expireOrphans(ctx context.Context, shelf *blob.Shelf, names []string) {
	var before map[string]time.Time
	shelf.LoadNote(orphansNote, &before)
	since, cutoff := map[string]time.Time{}, f.deletionTime().Add(-f.r.Live().Duration(orphanRetention))
	now := compliance.LatestTime(f.r.State(), time.Now())
	var due []string
	for _, name := range names {
		if first, known := before[name]; known && !first.After(cutoff) {
			due = append(due, idOf(name))
		}
	}
	kept := f.keptCopies(ctx, f.newClaims(), due...)
	for _, name := range names {
		first, known := before[name]
		switch {
		case !known || first.After(now): // noted under a clock that was ahead
			since[name] = now
		case first.After(cutoff) || kept[idOf(name)] || shelf.Remove(name) != nil:
			since[name] = first
		default:
			f.logger().Info("stray_file_removed", "name", name)
		}
	}
	f.count.orphans.Store(int64(len(since)))
	if len(before)+len(since) > 0 {
		_ = shelf.SaveNote(orphansNote, since) // else their retention starts again
	}
}
