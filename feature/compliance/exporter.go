package compliance

import (
	"archive/zip"
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/compliance/state"
	"muster/fsm"
	"muster/internal/blob"
	"muster/internal/fault"
	"muster/internal/fileid"
)

// Bounds of an export's memory.
const (
	exportPage   = 500
	exportBuffer = 64 << 10
	maxFiles     = 100_000 // different files that the records may refer to
)

// exporter streams one download of an export.
type exporter struct {
	control   fsm.Reader
	source    source
	request   state.Export
	query     state.Query
	by        string
	files     Files        // nil: none are included
	permitted func() error // fails once the request is withdrawn
	progress  *progress

	linked map[string]bool
}

// manifest describes an export. SHA256SUMS beside it has the checksum of every file, including this one.
type manifest struct {
	Export       uint64            `json:"export"`
	Format       string            `json:"format"`
	Criteria     criteria          `json:"criteria"`
	Reason       string            `json:"reason,omitempty"`
	Requester    string            `json:"requester"`
	Requested    time.Time         `json:"requested"`
	Approver     string            `json:"approver,omitempty"`
	Approved     time.Time         `json:"approved,omitzero"`
	DownloadedBy string            `json:"downloaded_by"`
	Downloaded   time.Time         `json:"downloaded"`
	Records      int64             `json:"records"`
	First        time.Time         `json:"first_record,omitzero"`
	Last         time.Time         `json:"last_record,omitzero"`
	Files        int               `json:"files"`
	MissingFiles map[string]string `json:"missing_files,omitempty"` // public ID → why
	Warning      string            `json:"warning,omitempty"`
	Gaps         []GapLine         `json:"gaps,omitempty"`
}

// write streams the archive. commit gets the checksum of SHA256SUMS before the archive is complete: without it there is no valid ZIP.
func (e *exporter) write(ctx context.Context, to io.Writer, commit func(checksum string) error) (checksum string, err error) {
	x, out := &e.request, bufio.NewWriterSize(to, exportBuffer)
	m := manifest{Export: x.ID, Format: x.Format, Criteria: criteriaOf(x), Reason: x.Reason, Requester: x.Requester, Requested: x.Time,
		Approver: x.Decider, Approved: x.Decided, DownloadedBy: e.by, Downloaded: time.Now().UTC().Truncate(time.Second)}
	b := &bundle{volume: newVolume(out, m.Downloaded)}
	for _, step := range []func(context.Context, *bundle, *manifest) error{e.writeRecords, e.writeFiles, writeManifest} {
		if err := step(ctx, b, &m); err != nil {
			return "", err
		}
	}
	checksum = b.checksum()
	if err = commit(checksum); err == nil {
		err = b.close()
	}
	if err != nil {
		return "", err
	}
	return checksum, out.Flush()
}

func (e *exporter) writeRecords(ctx context.Context, b *bundle, m *manifest) error {
	format, err := formats[e.request.Format](b)
	if err != nil {
		return err
	}
	q, err := e.source.withRooms(ctx, e.query)
	if err != nil {
		return err
	}
	var lost state.Gap
	q.Max, e.linked = exportPage, map[string]bool{}
	for more := true; more; {
		if err := e.permitted(); err != nil {
			return err
		}
		page, err := e.source.step(ctx, q)
		if err != nil {
			return err
		}
		lost = cmp.Or(lost, page.Lost)
		for i := range page.Records {
			r := &page.Records[i]
			if err := format.write(r); err != nil {
				return err
			}
			if m.Last = r.Time; m.First.IsZero() {
				m.First = r.Time
			}
			for j := 0; e.files != nil && j < len(r.Files); j++ {
				e.linked[r.Files[j]] = true
			}
		}
		if len(e.linked) > maxFiles {
			return fault.New(fault.TooLarge, "compliance.download", "", "the records refer to more than 100000 files; export a shorter time range")
		}
		m.Records = e.progress.records.Add(int64(len(page.Records)))
		if q.After, more = page.Next, !page.Next.IsZero(); more && !m.First.IsZero() {
			e.progress.percent.Store(min(int64(100*q.After.Time.Sub(m.First).Seconds()/q.End.Sub(m.First).Seconds()), 99))
		}
	}
	// After reading, because records may have expired meanwhile.
	if m.Gaps = gapsOf(e.control, e.source, lost).within(&e.query); e.source.partial() {
		m.Warning = textNoStore.Text()
	} else if len(m.Gaps) > 0 {
		m.Warning = textGaps.Text()
	}
	return format.end()
}

// writeFiles adds the linked files. One that no longer exists is listed as missing; one that is unavailable fails the export.
func (e *exporter) writeFiles(ctx context.Context, b *bundle, m *manifest) error {
	m.MissingFiles = map[string]string{}
	for _, id := range slices.Sorted(maps.Keys(e.linked)) {
		name, content, err := e.files.Evidence(ctx, id)
		if err != nil && !fault.CodeOf(err).Retryable() {
			m.MissingFiles[fileid.Public(id)] = fault.Public(err)
			continue
		} else if err != nil {
			return err
		}
		w, err := b.add("files/" + fileid.Public(id) + "-" + strings.Map(portable, blob.CleanName(name)))
		if err == nil {
			_, err = io.Copy(w, content)
		}
		if content.Close(); err != nil {
			return err
		}
		m.Files++
	}
	return b.endNested()
}

// portable replaces what a file name must not contain on Windows or in a checksum file.
func portable(r rune) rune {
	if r < ' ' || strings.ContainsRune(`/\:*?"<>|`, r) {
		return '_'
	}
	return r
}

func writeManifest(_ context.Context, b *bundle, m *manifest) error {
	w, err := b.create("manifest.json", zip.Deflate)
	if err != nil {
		return err
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(m)
}
