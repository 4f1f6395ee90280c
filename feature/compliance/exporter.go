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

	"muster/feature/records/state"
	"muster/fsm"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/storage/blob"
	"muster/internal/storage/fileid"
)

// Bounds of an export's memory.
const (
	exportPage   = 500
	exportBuffer = 64 << 10
	maxFiles     = 100_000 // different files that the records may refer to
)

var (
	textFilesMissing = phrase.New("compliance.files-missing", "Incomplete: linked files that are missing: %d (%s). manifest.json gives the reasons under missing_files; download the export again if one is temporary.")
	textFileCut      = phrase.New("compliance.file-cut", "the file is truncated, and the export's ZIP archive has only the first %d bytes: %s")
)

// namedFiles is the number of missing files that a warning names.
const namedFiles = 10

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

	linked  map[string]bool
	missing map[string]string // as in the manifest

	unreadable complianceapi.Unreadable
}

// manifest describes an export. SHA256SUMS beside it has the checksum of every file, including this one.
type manifest struct {
	Export       uint64                  `json:"export"`
	Format       string                  `json:"format"`
	Criteria     criteria                `json:"criteria"`
	Reason       string                  `json:"reason,omitempty"`
	Requester    string                  `json:"requester"`
	Requested    time.Time               `json:"requested"`
	Approver     string                  `json:"approver,omitempty"`
	Approved     time.Time               `json:"approved,omitzero"`
	DownloadedBy string                  `json:"downloaded_by"`
	Downloaded   time.Time               `json:"downloaded"`
	Records      int64                   `json:"records"`
	First        time.Time               `json:"first_record,omitzero"`
	Last         time.Time               `json:"last_record,omitzero"`
	Files        int                     `json:"files"`
	MissingFiles map[string]string       `json:"missing_files,omitempty"` // public ID → why
	HeldFiles    []heldFile              `json:"held_files,omitempty"`
	Warning      string                  `json:"warning,omitempty"`
	Gaps         []complianceapi.GapLine `json:"gaps,omitempty"`
	complianceapi.Unreadable
}

// heldFile is a deleted upload under a legal hold that no exported record links to.
type heldFile struct {
	ID       string    `json:"id"` // public
	Owner    string    `json:"owner"`
	Uploaded time.Time `json:"uploaded"`
}

// write streams the archive. commit gets the checksum of SHA256SUMS before the archive is complete: without it there is no valid ZIP.
func (e *exporter) write(ctx context.Context, to io.Writer, commit func(checksum string) error) (checksum string, err error) {
	x, out := &e.request, bufio.NewWriterSize(to, exportBuffer)
	m := manifest{Export: x.ID, Format: x.Format, Criteria: criteriaOf(x), Reason: x.Reason, Requester: x.Requester, Requested: x.Time,
		Approver: x.Decider, Approved: x.Decided, DownloadedBy: e.by, Downloaded: time.Now().UTC().Truncate(time.Second)}
	b := &bundle{volume: newVolume(out, m.Downloaded)}
	for _, step := range []func(context.Context, *bundle, *manifest) error{e.writeRecords, e.linkHeldFiles, e.writeFiles, writeManifest} {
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
	format, err := formats[e.request.Format](b, e.control)
	if err != nil {
		return err
	}
	q, err := e.source.withRooms(ctx, e.query)
	if err != nil {
		return err
	}
	var reported []state.Gap
	q.Max, e.linked = exportPage, map[string]bool{}
	for more := true; more; {
		if err := e.permitted(); err != nil {
			return err
		}
		page, err := e.source.step(ctx, q)
		if err != nil {
			return err
		}
		reported = joinGaps(reported, page.Gaps)
		e.unreadable.Encrypted += encryptedAmong(page.Records)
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
		q.moveTo(page.Next)
		if more = !page.Next.IsZero(); more && !m.First.IsZero() {
			e.progress.percent.Store(min(int64(100*q.After.Time.Sub(m.First).Seconds()/q.End.Sub(m.First).Seconds()), 99))
		}
	}
	// After reading, because records may have expired meanwhile.
	if m.Gaps = gapsOf(e.control, e.source, append(reported, q.unknown)...).within(&e.query); e.source.partial() {
		m.Warning = textNoStore.Text()
	} else if len(m.Gaps) > 0 {
		m.Warning = textGaps.Text()
	}

	if len(e.query.Words) > 0 {
		e.unreadable = e.source.unreadable(ctx, e.query, state.Position{}, exportCountTime)
	}
	m.Unreadable = e.unreadable
	return format.end()
}

func (e *exporter) linkHeldFiles(ctx context.Context, _ *bundle, m *manifest) error {
	if e.files == nil {
		return nil
	}

	for _, upload := range e.files.HeldUploads(ctx, &e.query) {
		if id := upload.Files[0]; !e.linked[id] {
			e.linked[id] = true
			m.HeldFiles = append(m.HeldFiles, heldFile{fileid.Public(id), upload.From, upload.Time.UTC()})
		}
	}
	return ctx.Err()
}

// writeFiles adds the linked files. One that cannot be read is listed as missing, with the reason and a warning.
func (e *exporter) writeFiles(ctx context.Context, b *bundle, m *manifest) error {
	e.missing = map[string]string{}
	for _, id := range slices.Sorted(maps.Keys(e.linked)) {
		reason, err := e.writeFile(ctx, b, id)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if reason != "" {
			e.missing[fileid.Public(id)] = reason
		} else {
			m.Files++
		}
	}
	m.MissingFiles, m.Warning = e.missing, strings.TrimSpace(m.Warning+" "+e.warning())
	return b.endNested()
}

// writeFile returns why a file is missing or incomplete; "" if it is whole. err is a failure to write the archive.
func (e *exporter) writeFile(ctx context.Context, b *bundle, id string) (reason string, err error) {
	name, content, err := e.files.Evidence(ctx, id)
	if err != nil {
		return fault.Public(err), nil
	}
	defer content.Close()
	source := &watchedReader{Reader: content}
	in := bufio.NewReader(source)
	if _, _ = in.Peek(1); source.err != nil {
		return fault.Public(source.err), nil
	}
	w, err := b.add("files/" + fileid.Public(id) + "-" + strings.Map(portable, blob.CleanName(name)))
	if err != nil {
		return "", err
	}
	n, err := io.Copy(w, in)
	if source.err != nil {
		return textFileCut.Text(n, fault.Public(source.err)), nil
	}
	return "", err
}

// watchedReader remembers a failure to read, which io.Copy does not distinguish from one to write.
type watchedReader struct {
	io.Reader
	err error
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

// warning says which files and how many records could not be read; "" if all could.
func (e *exporter) warning() string {
	return strings.TrimSpace(e.filesWarning() + " " + encryptionWarning(e.unreadable))
}

// filesWarning names the missing files; "" if there are none.
func (e *exporter) filesWarning() string {
	ids := slices.Sorted(maps.Keys(e.missing))
	if len(ids) == 0 {
		return ""
	}
	if len(ids) > namedFiles {
		ids = append(ids[:namedFiles], "…")
	}
	return textFilesMissing.Text(len(e.missing), strings.Join(ids, ", "))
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
