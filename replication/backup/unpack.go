package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/log"
	"muster/replication/pki"
	"muster/store"
)

// unpacked is a backup that is being verified or restored.
type unpacked struct {
	dirs  folders
	sink  *sink
	m     *sealedManifest
	key   pki.Secret // the cluster key
	meter *meter

	downloads  *workspace // nil during a verification
	noMessages bool       // leave the message log's state out

	chain    *chainReader // reads the archived log that follows the backup; nil if no log is replayed
	replayed *LogReport
	omitted  map[string]bool // IDs (see poolID) of the uploaded files that the log archive left out, and that may therefore be missing

	repeats     bool         // whether to collect revocations
	revocations []*log.Entry // repeat those that the archived log holds after the restored time
}

func (b *unpacked) restoring() bool { return b.downloads != nil }

func (b *unpacked) pooled() bool { return b.m.Uploads != nil && !b.m.embeds() }

func (b *unpacked) poolReader(in Input) poolReader {
	return poolReader{in.pool(), b.key, in.MarkDamage}
}

// unpack decrypts and authenticates a backup. It creates the directories in b.dirs, extracts the state checkpoints into
// them, and passes any embedded uploaded files to b.sink.
func (b *unpacked) unpack(ctx context.Context, in Input, passphrase pki.Secret, progress Progress) error {
	f, err := in.open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()
	var content io.Reader
	if content, b.m, b.key, err = in.decrypt(ctx, f, passphrase); err == nil {
		b.meter = &meter{ctx: ctx, total: b.m.Total(), progress: progress}
		err = b.readContent(content, in)
	}
	if err != nil {
		return readFault(in.Path, err)
	}
	return nil
}

func (b *unpacked) readContent(r io.Reader, in Input) error {
	m := b.m
	if err := b.planReplay(b.meter.ctx, in); err != nil {
		return err
	}

	var skipped *State
	if b.noMessages {
		skipped, m.Messages = m.Messages, nil
		b.meter.total = m.Total()
	}

	downloaded, err := b.downloads.retain(m.sstables(b.dirs))
	if err != nil {
		return err
	}
	need := m.Total() + in.Spare - downloaded
	if m.Uploads != nil && (b.sink.dir == "" || downloaded > 0) { // a resumed restore may have them; the sink checks for each
		need -= m.Uploads.Bytes
	}
	for i, dir := range b.dirs.of(&m.Manifest) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		if i == 0 {
			if err := checkFreeSpace(dir, need); err != nil {
				return err
			}
		}
		for _, file := range m.parts()[i].inline() {
			if err := copyOut(io.TeeReader(r, b.meter), filepath.Join(dir, file.Name), file.Size); err != nil {
				return b.offerRest(err, i == messageLog)
			}
		}
	}

	if skipped == nil {
		err = b.readEnd(r)
	} else if m.embeds() {
		err = b.readPast(r, skipped)
	}
	if err != nil {
		return err
	}
	return b.fetchSSTables(in)
}

// offerRest adds the way out to the error of a restore, if the damage is in the message log's state.
func (b *unpacked) offerRest(err error, inMessages bool) error {
	if !inMessages || !b.restoring() || Classify(err) != backupfile.Damaged {
		return err
	}
	return &fault.Error{Code: fault.CodeOf(err), Op: "backup.restore", Err: err,
		Text: fault.Explain(err) + ". As a last resort, muster restore --no-messages restores users, rosters, rooms and settings"}
}

// readPast skips a state to reach the embedded files. Those after any damage are lost, which the report shows.
func (b *unpacked) readPast(r io.Reader, skipped *State) error {
	_, err := io.CopyN(io.Discard, r, skipped.Size())
	if err == nil {
		err = b.readEnd(r)
	}
	if errors.Is(err, errCorrupt) {
		return nil
	}
	return err
}

// readEnd reads what follows the states in a backup file.
func (b *unpacked) readEnd(r io.Reader) error {
	for i := int64(0); b.m.embeds() && i < b.m.Uploads.Count; i++ {
		if err := b.sink.extract(r, b.meter); err != nil {
			return err
		}
	}
	if n, err := r.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		return truncationError(err)
	}
	return nil
}

// checkFreeSpace fails if the disk that holds dir has fewer free bytes than the given number.
func checkFreeSpace(dir string, need int64) error {
	use, err := vfs.Default.GetDiskUsage(dir)
	if err != nil || use.AvailBytes >= uint64(need) { // if the free space is unknown, try anyway
		return nil
	}
	return &fault.Error{Code: fault.Unavailable, Op: "backup.read", Subject: dir, Err: syscall.ENOSPC,
		Text: fmt.Sprintf("unpacking the backup needs %d MB in %s, but only %d MB are free; nothing was changed", need/1e6+1, dir, use.AvailBytes/1e6)}
}

func readFault(path string, err error) error {
	if _, explained := errors.AsType[*fault.Error](err); explained {
		return err
	}
	text := "the backup could not be unpacked"
	var file *os.PathError
	switch {
	case errors.Is(err, context.Canceled):
		text = "interrupted before the whole backup was read; nothing was restored"
	case store.Full(err) && errors.As(err, &file):
		text = "the backup could not be unpacked: the disk of " + filepath.Dir(file.Path) + " is full"
	}
	return &fault.Error{Code: fault.CodeOf(err), Op: "backup.read", Subject: path, Text: text, Err: err}
}

func copyOut(r io.Reader, path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	n, err := io.Copy(f, io.LimitReader(r, size))
	if err == nil && n != size {
		err = errCorrupt
	}
	if serr := f.Sync(); err == nil {
		err = serr
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// truncationError returns the error for a short read: errCorrupt at the end of the input, otherwise err.
func truncationError(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errCorrupt
	}
	return err
}
