package backup

import (
	"context"
	"fmt"
	"io"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
)

const (
	maxFailedUploads = 10_000 // maximum failed file copies remembered for a retry; the next full backup stores any others
	uploadRetries    = 8      // maximum failed file copies retried per call of Archive
	earlyUploads     = 256    // one call of CopyUploads stops reading the log once it has found this many files
)

// uploadCopier finds newly uploaded files in the control log's records. It copies them to the pool, the directory of
// uploaded files that all backups share.
type uploadCopier struct {
	key    pki.Secret
	added  func(*log.Entry) (Upload, bool)
	open   OpenUpload
	seen   uint64            // index of the last control log record that CopyUploads has examined
	failed map[string]Upload // files that could not be copied and await a retry, keyed by poolID
}

func (c *uploadCopier) reset() {
	c.seen = 0
	clear(c.failed)
}

// appendAdded appends the uploaded files that a control log record adds to the given slice. It skips files that are
// stored in an S3 bucket.
func (c *uploadCopier) appendAdded(all []Upload, record []byte) []Upload {
	if c.added == nil || c.open == nil {
		return all
	}
	for _, e := range entriesOf(record) {
		if u, ok := c.added(e); ok && !u.External {
			all = append(all, u)
		}
	}
	return all
}

// CopyUploads backs up newly uploaded files right away, because they may be deleted before Archive next runs. It opens
// the backup store only if there are new files. After an error, the next call of Archive copies them.
func (a *Archiver) CopyUploads(ctx context.Context, open func() (backupstore.Store, error)) error {
	status, c, control := a.Status(), &a.uploads, a.logs[controlLog]
	if status.Timeline == "" || status.Head.Node != a.identity.NodeID {
		return nil
	}
	var added []Upload
	err := control.ReadCommitted(max(c.seen, status.Head.End[controlLog])+1, control.Applied(), func(r replication.Record) bool {
		c.seen, added = r.Index, c.appendAdded(added, r.Data)
		return len(added) < earlyUploads
	})
	if err != nil || len(added) == 0 {
		return err
	}
	to, err := open()
	if err != nil {
		return err
	}
	defer to.Close()
	return c.copyAll(ctx, to, fmt.Sprintf("early-%x", randomID()), added, &segment{}) // no segment owns this file list, so it expires like that of an unfinished backup
}

// attach lists in s the uploaded files that the segment's records add. If the files argument is true, it also copies
// them to the backup store.
func (c *uploadCopier) attach(ctx context.Context, to backupstore.Store, name backupstore.Segment, s *segment, files bool) error {
	var added []Upload
	for _, record := range s.records[controlLog] {
		added = c.appendAdded(added, record)
	}
	if files && len(added) > 0 {
		return c.copyAll(ctx, to, name.IndexName(), added, s)
	}
	for _, u := range added {
		s.Omitted = append(s.Omitted, poolID(c.key, u))
	}
	return nil
}

// copyAll copies uploaded files to the backup store, and lists each in s.Stored or s.Omitted. It first stores a list of
// their IDs (the index), so that the retention policy does not delete them as unreferenced.
func (c *uploadCopier) copyAll(ctx context.Context, to backupstore.Store, index string, all []Upload, s *segment) error {
	var ids []string
	for _, u := range all {
		ids = append(ids, poolID(c.key, u))
	}
	if err := backupstore.WriteIndex(ctx, to, PoolOf(c.key).Index(index), ids); err != nil {
		return err
	}
	for _, u := range all {
		switch stored, err := c.copy(ctx, to, u); {
		case err != nil:
			return err
		case stored:
			s.Stored = append(s.Stored, poolID(c.key, u))
		default:
			s.Omitted = append(s.Omitted, poolID(c.key, u))
		}
	}
	return nil
}

// copy copies an uploaded file to the backup store, unless it is already there. If no node can supply the file or the
// store refuses it, copy returns false without an error, so that log archiving continues.
func (c *uploadCopier) copy(ctx context.Context, to backupstore.Store, u Upload) (stored bool, err error) {
	id := poolID(c.key, u)
	name := PoolOf(c.key).Object(id)
	r, size, err := to.Get(ctx, name)
	if err == nil {
		r.Close()
	}
	if fault.Is(err, fault.NotFound) || err == nil && size != sealedSize(u.Size) {
		err = backupstore.Write(ctx, to, name, sealedSize(u.Size), func(w io.Writer) error {
			return sealObject(w, c.key, id, func(w io.Writer) error {
				_, err := c.open.fetch(ctx, w, u)
				return err
			})
		})
	}
	switch {
	case err == nil, fault.Is(err, fault.Gone):
		delete(c.failed, id)
	case ctx.Err() != nil, !unreadable(err) && outside.ClassOf(err) != outside.Refused:
		return false, err
	case len(c.failed) < maxFailedUploads:
		c.failed[id] = u
	}
	return err == nil, nil
}

// retry makes another attempt to back up uploaded files whose copy failed. It picks up to uploadRetries of them at
// random.
func (c *uploadCopier) retry(ctx context.Context, to backupstore.Store) error {
	tried := 0
	for _, u := range c.failed {
		if tried++; tried > uploadRetries {
			break
		}
		if _, err := c.copy(ctx, to, u); err != nil {
			return err
		}
	}
	return nil
}
