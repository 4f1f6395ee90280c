package backup

import (
	"context"
	"crypto/sha256"
	"io"
	"testing"

	"muster/internal/storage/backupstore"
	"muster/log"
)

// upload commits a record that adds an uploaded file, as the archivers see it, and returns the file's name in the store.
func (h *pooled) upload(archivers ...*Archiver) string {
	sum := sha256.Sum256([]byte(content))
	u := Upload{Name: "later.d", Size: int64(len(content)), Digest: sum[:]}
	for _, a := range archivers {
		a.uploads.open = h.src.OpenUpload
		a.uploads.added = func(e *log.Entry) (Upload, bool) { return u, e.Trace == "upload" }
	}

	h.commit(controlLog, &log.Entry{Kind: log.UserCreate, Trace: "upload"})
	h.commit(messageLog, &log.Entry{Kind: log.MessagePut})
	h.rows++
	h.tick()
	return PoolOf(h.id.ClusterKey).Object(poolID(h.id.ClusterKey, u))
}

func (h *pooled) copyUploads(ctx context.Context, a *Archiver) error {
	_, err := a.CopyUploads(ctx, func() (backupstore.Store, error) { return h.dir, nil }, false)
	return err
}

// archiveUpload archives a segment that adds an uploaded file, and returns the file's name in the store.
func (h *pooled) archiveUpload() string {
	file := h.upload(h.a)
	h.check(h.copyUploads(h.t.Context(), h.a))
	h.archive()
	return file
}

func TestSlowUploadHoldsUpNoSegment(t *testing.T) {
	h := newPooled(t)
	base := h.backup(2)
	h.grow()
	other := h.archiver(2)
	file := h.upload(h.a, other)

	began, ended := make(chan struct{}), make(chan error)
	h.a.uploads.open = func(ctx context.Context, _ string) (io.ReadCloser, error) {
		close(began)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	first := h.a
	go func() { ended <- h.copyUploads(t.Context(), first) }()
	<-began

	h.grow()
	h.grow()
	if head := h.a.Status().Head; head.End[controlLog] != h.logs[controlLog].Applied() || h.logs[controlLog].held >= head.Uncopied {
		t.Fatalf("during the copy, the head is %+v, and the log is retained from %d", head, h.logs[controlLog].held)
	}
	if found := h.inspectAll(); len(found.Damaged) > 0 {
		t.Errorf("an unfinished copy counts as damage: %+v", found.Damaged)
	}

	first.Release()
	h.check(<-ended)
	h.a, h.now = other, h.now.Add(testTakeover)
	h.grow()
	h.check(h.copyUploads(t.Context(), other))
	h.grow()
	if copied, err := backupstore.Exists(t.Context(), h.dir, file); !copied || other.Status().Head.Uncopied != 0 {
		t.Fatalf("the node that took over has not finished the copy: %v, %+v", err, other.Status().Head)
	}

	h.remove(file)
	if found := h.inspectAll(); found.Damaged[base].Problem == "" {
		t.Errorf("the loss of the file goes unnoticed: %+v", found)
	}
}

func (h *pooled) inspectAll() backupstore.Findings {
	survey, err := backupstore.NewSurvey(h.t.Context(), h.dir, backupstore.Owner{ID: h.id.ClusterID}, PoolOf(h.id.ClusterKey))
	h.check(err)
	return h.a.Inspect(h.t.Context(), h.dir, survey, string(pass))
}
