package cisco

import (
	"cmp"
	"context"
	"encoding/csv"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"muster/internal/migrate"
)

// lane sends batches of messages, one at a time.
type lane struct {
	batch   []*message
	bytes   int
	batches chan []*message
}

// importMessages sends a conversation's rows through one lane, so that they keep their order and the cluster sees their duplicates.
func (im *Import) importMessages(ctx context.Context) error {
	senders, ctx := errgroup.WithContext(ctx)
	var all [lanes]*lane
	for i := range all {
		all[i] = &lane{batches: make(chan []*message)}
		senders.Go(guarded(func() error {
			files := &fileReader{roots: im.Sources.roots}
			defer files.close()
			for batch := range all[i].batches {
				if err := im.sendMessages(ctx, files, batch); err != nil {
					return err
				}
			}
			return nil
		}))
	}
	err := im.scanMessages(ctx, func(m *message) {
		conversation := xxhash.Sum64String(m.to.Local)
		if m.nick == "" {
			conversation += xxhash.Sum64String(m.from.Local)
		}
		all[conversation%lanes].add(ctx, m)
	})
	for _, l := range all {
		l.flush(ctx)
		close(l.batches)
	}
	err = cmp.Or(context.Cause(ctx), err)
	return cmp.Or(senders.Wait(), err)
}

func (m *message) cells() []string {
	return []string{m.at.UTC().Format(time.RFC3339Nano), m.direction, m.from.String(), m.to.String(), m.nick, m.stanza, m.body, m.file.source()}
}

func (l *lane) add(ctx context.Context, m *message) {
	for _, cell := range m.cells() {
		l.bytes += len(cell) + 1
	}
	if l.batch = append(l.batch, m); l.bytes >= batchBytes {
		l.flush(ctx)
	}
}

func (l *lane) flush(ctx context.Context) {
	if len(l.batch) == 0 {
		return
	}
	select {
	case l.batches <- l.batch:
	case <-ctx.Done():
	}
	l.batch, l.bytes = nil, 0
}

// sendMessages imports a batch. The cluster returns the messages whose files it lacks, which are sent again after them.
func (im *Import) sendMessages(ctx context.Context, files *fileReader, batch []*message) error {
	out, err := im.sendBatch(ctx, batch)
	if err != nil {
		return err
	}
	im.add(out)
	var again []*message
	for _, wanted := range out.WantedFiles {
		m := batch[wanted.Row]
		if ok, err := im.importFile(ctx, files, m, wanted.Owner); err != nil {
			return err
		} else if !ok {
			m.file = nil
		}
		again = append(again, m)
	}
	if len(again) == 0 || im.readOnly() {
		return nil
	}
	if out, err = im.sendBatch(ctx, again); err != nil {
		return err
	}
	out.Kinds = slices.DeleteFunc(out.Kinds, func(t migrate.Tally) bool { return t.Kind == migrate.Files }) // importFile has counted them
	im.add(out)
	var rejected []*message
	for _, wanted := range out.WantedFiles {
		m := again[wanted.Row]
		im.warn(migrate.Files, m.file.name+" from "+m.label(), "the file was quarantined or deleted right after its import, so its message has no link")
		m.file, rejected = nil, append(rejected, m)
	}
	if len(rejected) == 0 {
		return nil
	}
	return im.sendMessages(ctx, files, rejected)
}

func (im *Import) sendBatch(ctx context.Context, batch []*message) (response, error) {
	var text strings.Builder
	rows := csv.NewWriter(&text)
	for _, m := range batch {
		_ = rows.Write(m.cells()) // a Builder never fails
	}
	rows.Flush()
	return im.call(ctx, operation, map[string]string{"messages": text.String(), "history": im.History})
}
