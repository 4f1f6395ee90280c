package backup

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
)

// Segments only name uploaded files, so that a slow copy never holds up the log. CopyUploads copies them to the pool.
// A segment lists a file as stored if its copy has ended. Otherwise it lists it as omitted, and a later one as stored.
// The head says from which record on files may be uncopied, so that a node that takes over continues the copies.

const (
	maxFailedUploads = 10_000 // maximum failed file copies remembered for a retry; the next full backup stores any others
	uploadRetries    = 8      // maximum failed file copies retried per call of Archive
	uploadBatch      = 256    // one call of CopyUploads stops reading the log once it has found this many files
)

// addedUpload is an uploaded file with the control log record that adds it.
type addedUpload struct {
	Upload
	id    string // poolID
	index uint64
	time  time.Time
}

// uploadCopier copies newly uploaded files to the pool, the directory of files that all backups share.
type uploadCopier struct {
	key   pki.Secret
	added func(*log.Entry) (Upload, bool)
	open  OpenUpload

	mu       sync.Mutex
	stop     context.CancelFunc     // ends the running CopyUploads; nil before the first
	done     uint64                 // the files of the control log up to this index are copied or have failed
	waiting  time.Time              // upload time of the file that is being copied; zero: none
	copied   map[string]uint64      // record indexes of the copied files that no segment lists as stored yet, by ID
	failed   map[string]addedUpload // files that await a retry, by ID
	retryDue bool
}

func (c *uploadCopier) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil {
		c.stop()
	}

	c.done, c.waiting = 0, time.Time{}
	clear(c.copied)
	clear(c.failed)
}

// update changes the copier's state, unless reset has ended the copies of ctx.
func (c *uploadCopier) update(ctx context.Context, change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() == nil {
		change()
	}
}

// backlog returns the number of files that could not be copied, and the upload time of the one that is being copied.
func (c *uploadCopier) backlog() (failed int64, waiting time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.failed)), c.waiting
}

// addedBy returns the uploaded files that a control log record adds, except those in an S3 bucket.
func (c *uploadCopier) addedBy(index uint64, record []byte) (all []addedUpload) {
	if c.added == nil || c.open == nil {
		return nil
	}
	for _, e := range entriesOf(record) {
		if u, ok := c.added(e); ok && !u.External {
			all = append(all, addedUpload{u, poolID(c.key, u), index, e.Time})
		}
	}
	return all
}

// CopyUploads copies newly uploaded files if this node archives the log, and if files is true or the latest full backup
// includes them. It opens the store only if there are any. Its caller is one goroutine, which need not be that of Archive.
func (a *Archiver) CopyUploads(ctx context.Context, open func() (backupstore.Store, error), files bool) (more bool, err error) {
	c := &a.uploads
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c.update(ctx, func() { c.stop = stop })

	status := a.Status()
	active := status.Timeline != "" && status.Head.Node == a.identity.NodeID && (files || status.Base.Files)
	batch, end, err := c.nextBatch(a.logs[controlLog], status, active)
	if err != nil {
		return false, err
	}

	if len(batch) > 0 {
		err = c.copyBatch(ctx, open, batch)
	}
	switch {
	case ctx.Err() != nil:
		return false, nil
	case err != nil:
		return false, err
	}

	c.update(ctx, func() { c.done, c.waiting = max(c.done, end), time.Time{} })
	return len(batch) >= uploadBatch, nil
}

// nextBatch returns the files to copy now, and the index of the last control log record that it has examined.
func (c *uploadCopier) nextBatch(control Log, status backupstore.LogStatus, active bool) (batch []addedUpload, end uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retryDue {
		c.retryDue = false
		batch = slices.Collect(maps.Values(c.failed)) // in random order
		batch = batch[:min(len(batch), uploadRetries)]
	}
	if !active { // the head says where to continue
		c.done, c.waiting = 0, time.Time{}
		clear(c.copied)
		return batch, 0, nil
	}

	end = max(c.done, status.Head.FilesCopied())
	err = control.ReadCommitted(end+1, control.Applied(), func(r replication.Record) bool {
		end, batch = r.Index, append(batch, c.addedBy(r.Index, r.Data)...)
		return len(batch) < uploadBatch
	})

	switch base := status.Base; {
	case !fault.Is(err, fault.Gone):
		return batch, end, err
	case base.Files && base.Cut[controlLog] > end:
		return batch, base.Cut[controlLog], nil
	}
	return nil, 0, fault.New(fault.Unavailable, "backup.files", "",
		"uploaded files are not archived, because this node's log no longer lists those that await their copy; run muster backup write")
}

// copyBatch first stores an index of the files, so that they do not expire before a segment names them. No segment owns
// that index, so it expires like that of an unfinished backup.
func (c *uploadCopier) copyBatch(ctx context.Context, open func() (backupstore.Store, error), batch []addedUpload) error {
	to, err := open()
	if err != nil {
		return err
	}
	defer to.Close()

	var ids []string
	c.update(ctx, func() {
		for _, u := range batch {
			if _, named := c.failed[u.id]; !named {
				ids = append(ids, u.id)
			}
		}
	})
	if len(ids) > 0 {
		if err := backupstore.WriteIndex(ctx, to, PoolOf(c.key).Index(fmt.Sprintf("early-%x", randomID())), ids); err != nil {
			return err
		}
	}

	for _, u := range batch {
		if slices.Contains(ids, u.id) {
			c.update(ctx, func() { c.waiting = u.time })
		}
		if err := c.copy(ctx, to, u); err != nil {
			return err
		}
	}
	return nil
}

// copy copies a file unless the store has it. If no node can supply the file or the store refuses it, it is retried later.
func (c *uploadCopier) copy(ctx context.Context, to backupstore.Store, u addedUpload) error {
	name := PoolOf(c.key).Object(u.id)
	r, size, err := to.Get(ctx, name)
	if err == nil {
		r.Close()
	}
	if fault.Is(err, fault.NotFound) || err == nil && size != sealedSize(u.Size) {
		err = backupstore.Write(ctx, to, name, sealedSize(u.Size), func(w io.Writer) error {
			return sealObject(w, c.key, u.id, func(w io.Writer) error {
				_, err := c.open.fetch(ctx, w, u.Upload)
				return err
			})
		})
	}
	if err != nil && !unreadable(err) && !fault.Is(err, fault.Gone) && outside.ClassOf(err) != outside.Refused {
		return err
	}

	c.update(ctx, func() {
		delete(c.failed, u.id)
		if err == nil {
			c.copied[u.id] = u.index
		} else if !fault.Is(err, fault.Gone) && len(c.failed) < maxFailedUploads {
			c.failed[u.id] = u
		}
	})
	return nil
}

// name lists the uploaded files in a segment that follows a head. It returns Head.Uncopied for the next head.
func (c *uploadCopier) name(s *segment, head backupstore.Head, files bool) (uncopied uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, index := range c.copied {
		if index <= s.End[controlLog] {
			s.Stored = append(s.Stored, id)
		}
	}
	slices.Sort(s.Stored)

	done := max(c.done, head.FilesCopied())
	pending := done < head.End[controlLog]
	for i, record := range s.records[controlLog] {
		for _, u := range c.addedBy(head.End[controlLog]+1+uint64(i), record) {
			if _, stored := c.copied[u.id]; !stored {
				s.Omitted = append(s.Omitted, u.id)
				pending = pending || u.index > done
			}
		}
	}

	if !files || !pending {
		return 0
	}
	return done + 1
}

// archived forgets the files that an archived segment lists as stored.
func (c *uploadCopier) archived(s *segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range s.Stored {
		delete(c.copied, id)
	}
}

// allowRetry lets the next CopyUploads retry some of the failed copies.
func (c *uploadCopier) allowRetry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retryDue = true
}
