package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"muster/fsm"
	"muster/internal/fault"
	"muster/replication/pki"
)

// Export writes a stored backup as one file with the same passphrase, which needs no pool: it contains the SSTables and
// any uploaded files. For the latter, the control log's state is unpacked in TMPDIR. After an error, what was written
// cannot be restored.
func Export(ctx context.Context, w io.Writer, in Input, passphrase pki.Secret, machines Machines, progress Progress) error {
	r, err := in.open(ctx)
	if err != nil {
		return err
	}
	defer r.Close()
	e, err := newExporter(ctx, r, in, passphrase)
	if err != nil {
		return readFault(in.Path, err)
	}
	if e.meter.progress = progress; e.m.Uploads != nil && !e.m.embeds() {
		return writeFault(e.writeWithUploads(w, in, machines))
	}
	return writeFault(e.write(w, nil))
}

// exporter merges a backup file with its pool.
type exporter struct {
	content    io.Reader // the rest of the decrypted backup file
	pool       poolReader
	pooled     [2]map[string]string // State.Pooled of the original
	m          *sealedManifest      // of the result
	passphrase pki.Secret
	meter      *meter
	control    string // directory of the control log's checkpoint, if it was unpacked
}

func newExporter(ctx context.Context, r io.Reader, in Input, passphrase pki.Secret) (*exporter, error) {
	content, m, key, err := in.decrypt(ctx, r, passphrase)
	if err != nil {
		return nil, err
	}
	e := &exporter{content: content, pool: poolReader{store: in.pool(), key: key}, m: m, passphrase: passphrase, meter: &meter{ctx: ctx, total: m.Total()}}
	for i, state := range m.parts() {
		e.pooled[i], state.Pooled = state.Pooled, nil
	}
	return e, nil
}

// read passes a checkpoint's file to fn. Files must be read in the manifest's order.
func (e *exporter) read(log int, f File, fn func(io.Reader) error) error {
	id := e.pooled[log][f.Name]
	if id == "" {
		return fn(e.content)
	}
	err := e.pool.read(e.meter.ctx, id, fn)
	if lostObject(err) {
		return lostSSTables(e.pool.key, id)
	}
	return err
}

func (e *exporter) copyFile(w io.Writer, log int, f File) error {
	if log == controlLog && e.control != "" {
		return copyIn(w, filepath.Join(e.control, f.Name), f.Size)
	}
	return e.read(log, f, func(r io.Reader) error {
		if _, err := io.CopyN(w, r, f.Size); err != nil {
			return truncationError(err)
		}
		return nil
	})
}

// write writes the result. If uploads is not nil, it appends the uploaded files.
func (e *exporter) write(to io.Writer, uploads func(io.Writer) error) error {
	w, err := e.m.begin(to, e.passphrase)
	if err != nil {
		return err
	}
	metered := io.MultiWriter(w, e.meter)
	for log, state := range e.m.parts() {
		for _, f := range state.Files {
			if err := e.copyFile(metered, log, f); err != nil {
				return err
			}
		}
	}
	if _, err = io.Copy(metered, e.content); err == nil && uploads != nil { // files that are embedded already
		err = uploads(w)
	}
	if err != nil {
		return err
	}
	return w.Close()
}

func (e *exporter) writeWithUploads(to io.Writer, in Input, machines Machines) (err error) {
	if e.pool.store == nil {
		return errNeedsPool
	}
	if e.control, err = os.MkdirTemp("", "muster-export-"); err != nil {
		return err
	}
	defer os.RemoveAll(e.control)
	for _, f := range e.m.Files {
		if err := e.read(controlLog, f, func(r io.Reader) error { return copyOut(r, filepath.Join(e.control, f.Name), f.Size) }); err != nil {
			return err
		}
	}
	original := *e.m.Uploads
	set := &UploadSet{Count: original.Count, Bytes: original.Bytes}
	e.m.Format, e.m.Uploads = formatUploads, set
	return e.write(to, func(w io.Writer) error {
		lost, omitted := 0, in.omissions(e.meter.ctx, &original)
		err := inspect(e.control, machines.Control, func(control *fsm.Machine) error {
			return machines.Uploads.each(control, func(u Upload) error {
				before := set.Omitted
				err := e.embed(w, u)
				if set.Omitted > before && !omitted.Excuse(poolID(e.pool.key, u)) {
					lost++
				}
				return err
			})
		})
		if err == nil && lost > 0 && !in.AllowMissing {
			return fault.New(fault.BadRequest, "backup.export", in.Path, fmt.Sprintf(
				"%d of %d uploaded files are missing or damaged in the directory %s; --allow-missing-files exports everything else", lost, set.Count, original.Pool))
		}
		return err
	})
}

// embed copies an uploaded file from the pool. It omits a lost one, but fails if the store does.
func (e *exporter) embed(w io.Writer, u Upload) error {
	return e.m.Uploads.embedFrom(w, e.meter, u, lostObject, func(w io.Writer) (n int64, err error) {
		err = e.pool.read(e.meter.ctx, poolID(e.pool.key, u), func(r io.Reader) (err error) {
			n, err = copyUpload(w, r, u)
			return err
		})
		return n, err
	})
}
