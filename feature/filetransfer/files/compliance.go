package files

import (
	"context"
	"fmt"
	"io"

	"muster/feature/filetransfer/files/state"
	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/storage/blob"
	"muster/log"
)

// UseRecorder has uploads and downloads recorded for compliance. Call it before Setup.
func (f *Feature) UseRecorder(r *capture.Recorder) { f.recorder = r }

// covered reports whether the transfers of these users are recorded.
func (f *Feature) covered(users ...string) bool {
	var all []jid.JID
	for _, u := range users {
		j, _ := jid.Parse(u) // "" is nobody
		all = append(all, j)
	}
	return f.recorder.Covers(all...)
}

// recordUpload records a file before its client is told that it has arrived.
func (f *Feature) recordUpload(ctx context.Context, file state.File, ip string) error {
	if !f.covered(file.Owner) {
		return nil
	}
	return capture.Write(ctx, f.r, compliance.EventEntry(f.r.State(), uploadRecord(file, ip), []byte("upload "+file.ID)))
}

func uploadRecord(file state.File, ip string) compliance.Record {
	return compliance.Record{Type: compliance.Upload, From: file.Owner, Files: []string{file.ID},
		Transfer: &compliance.Transfer{Name: file.Name, Size: file.Size, Digest: file.Digest, IP: ip}}
}

// recordDownloads records the downloads among the events. It can be repeated.
func (f *Feature) recordDownloads(ctx context.Context, events []state.Event) error {
	var entries []*log.Entry
	for _, e := range events {
		if e.What != state.Fetched || !f.covered(e.Owner, e.Who) {
			continue
		}
		file, _ := state.Get(f.r.State(), e.File)
		entries = append(entries, compliance.EventEntry(f.r.State(), compliance.Record{Type: compliance.Download, From: e.Owner, To: e.Who, Files: []string{e.File},
			Transfer: &compliance.Transfer{Name: e.Name, Size: e.Size, Digest: file.Digest, IP: e.From}}, fmt.Appendf(nil, "download %d %d", e.Time.UnixNano(), e.Mark)))
	}
	if len(entries) == 0 {
		return nil
	}
	return capture.Write(ctx, f.r, entries...)
}

// HeldUploads returns the uploads that match a query and are under a legal hold. A hold covers a file by its owner,
// so no stored record need link to it.
func (f *Feature) HeldUploads(ctx context.Context, q *compliance.Query) (all []compliance.Record) {
	held := compliance.Held(f.r.State())
	if !held.Any() {
		return nil
	}

	f.eachFile(ctx, "", func(file state.File) {
		if !held.Covers(file.Owner) {
			return
		}

		upload := uploadRecord(file, "")
		upload.From, upload.Time = user.OriginalJID(file.Owner), file.Time
		if q.Matches(&upload) {
			all = append(all, upload)
		}
	})
	return all
}

// Evidence opens a file for a compliance export, also a withdrawn one or that of a peer cluster. Faults: those of Find.
func (f *Feature) Evidence(ctx context.Context, id string) (name string, content io.ReadCloser, err error) {
	found, err := f.findEvidence(ctx, id)
	if err == nil {
		found.Stream()
	} else if fault.Is(err, fault.NotFound) && !f.ours(id) {
		found, err = f.findOnPeers(ctx, id, statEvidenceMethod, readEvidenceMethod)
	}
	if err != nil {
		return "", nil, err
	}
	return found.Name, found, nil
}

func (f *Feature) findEvidence(ctx context.Context, id string) (*blob.Content, error) {
	file, ok := state.Get(f.r.State(), id)
	if !ok {
		return nil, errNoFile(id)
	}
	return f.open(ctx, file, failFast)
}
