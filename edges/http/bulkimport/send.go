package bulkimport

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/panics"
)

const (
	batchAttempts = 20 // while the cluster elects a leader
	retryPause    = 500 * time.Millisecond
	batchTimeout  = 2 * time.Minute
)

// Target is the node that receives an import.
type Target struct{ operation.Runner }

// endpoint is a batch operation with its dry run.
type endpoint[T any] struct {
	write, check operation.Declaration[adminapi.Body[[]T], adminapi.Outcomes]
}

func (e endpoint[T]) send(ctx context.Context, o *Options, items []any, check bool) (out []adminapi.Outcome, err error) {
	body := make([]T, len(items))
	for i, item := range items {
		body[i] = *item.(*T)
	}
	op, in := e.write, adminapi.Body[[]T]{Body: body}
	if check {
		op = e.check
	}
	return op.Do(ctx, o.Target, in)
}

// Check validates every item on the node without writing. A later Run imports those that passed.
func (im *Import) Check(ctx context.Context) error { return im.pass(ctx, true) }

// Run imports the items.
func (im *Import) Run(ctx context.Context) error { return im.pass(ctx, false) }

func (im *Import) pass(ctx context.Context, check bool) error {
	im.mu.Lock()
	im.items = slices.DeleteFunc(im.items, func(it item) bool { return it.value == nil })
	im.status.Pending, im.status.Accepted = len(im.items), 0
	im.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	slots := make(chan struct{}, im.o.Workers)
	var senders sync.WaitGroup
	for batch := range slices.Chunk(im.items, im.kind.batch) {
		if slots <- struct{}{}; ctx.Err() != nil {
			break
		}
		senders.Go(func() {
			defer func() { <-slots }()
			defer panics.Recover(slog.Default(), "import_panicked", cancel)
			if err := im.sendBatch(ctx, batch, check); err != nil {
				cancel(err)
			}
		})
	}
	senders.Wait()
	return context.Cause(ctx)
}

func (im *Import) sendBatch(ctx context.Context, batch []item, check bool) error {
	values := make([]any, len(batch))
	for i, it := range batch {
		values[i] = it.value
	}
	got, err := im.kind.sendRetrying(ctx, &im.o, values, check)
	if err == nil {
		im.count(batch, got, check)
	}
	return err
}

// sendRetrying retries while the cluster is unavailable. Items that an unanswered attempt wrote then count as existing.
func (k *Kind) sendRetrying(ctx context.Context, o *Options, values []any, check bool) ([]adminapi.Outcome, error) {
	for attempt := 1; ; attempt++ {
		limited, cancel := context.WithTimeout(ctx, batchTimeout)
		got, err := k.send(limited, o, values, check)
		cancel()
		switch {
		case err == nil && len(got) != len(values):
			return nil, fault.New(fault.Internal, "import", "", fmt.Sprintf("the node returned results for %d of %d rows, so the import is incomplete; repeat it", len(got), len(values)))
		case err == nil:
			return got, nil
		case attempt == batchAttempts || !fault.CodeOf(err).Retryable():
			return nil, err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (im *Import) count(batch []item, outcomes []adminapi.Outcome, check bool) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.status.Pending -= len(batch)
	for i, o := range outcomes {
		switch o.Code {
		case "":
			im.status.Accepted++
		case fault.Conflict.String():
			im.status.Existed++
		default:
			p := Problem{batch[i].line, o.Subject, o.Text}
			im.status.reject(p)
			for _, row := range im.rows[batch[i].value] {
				im.Table.Refuse(row, p.String())
			}
		}
		if o.Code != "" || !check {
			batch[i].value = nil
		}
	}
}
